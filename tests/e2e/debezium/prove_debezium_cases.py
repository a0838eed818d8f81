"""What the real Debezium connector made of real rows, from the same connector file.

Each case's table and rows on a real PostgreSQL, its connector options given to `outrider run
--debezium`, and the records in a real Kafka compared with those recorded from Debezium 3.8.0:
topic, partition, key, value, headers in order and timestamp, byte for byte but for what the case
marks as variable, or the failure with its cause. What differs is listed exactly, with its reasons,
in tests/debezium/differences.json, and nothing else may.
"""

import os
import threading
import time

from support.debezium import debezium_cases as cases
from support.debezium.debezium_judge import amended, judge
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import Progress, say

LANES = 3
SHORT = """
    payload-jsonb-jsonOff key-bigint-jsonOn envelope-On partition-int timestamp-timestamp3
    types-numbers-envelope-On types-time-envelope-On envelope-default-null-On
    route-illegal-space types-binary-hex-envelope-On op-update-default op-update-fatal
    placement-missing-header type-num-arr-noscale-header schema-name-avro field-name-avro
    field-name-pattern field-name-own propagate-source-type expand-misfits-On
    expand-empty-arrays-nested default-with-quotes time-edges-adaptive expand-merged-members
    array-enum-null array-defaults varbit-of-one
""".split()


def prove(short):
    wanted = [case for case in cases.load() if not short or case["id"] in SHORT]
    only = os.environ.get("DEBEZIUM_CASES", "").split()
    if only:
        wanted = [case for case in wanted if any(part in case["id"] for part in only)]
    allowed, _reasons = cases.differences()
    found = run(wanted, allowed, 1 if short else LANES)
    wrong = sorted(name for name, text in found.items() if text)
    for name in wrong:
        say(f"DIFFERS: {name}: {found[name]}")
    listed = sum(name in allowed and not text for name, text in found.items())
    say(f"{len(found)} cases: {len(found) - listed - len(wrong)} equal, {listed} differ as listed, "
        f"{len(wrong)} otherwise")
    assert not wrong, f"{len(wrong)} cases differ: {' '.join(wrong)}"


def faults_of(case, edits, outcome):
    if edits is None:
        return judge(case, outcome)
    if not judge(case, outcome):
        return ["listed as different, and equal"]
    return judge(amended(case, edits), outcome)


def run(wanted, allowed, lanes):
    """{case id: what differs} of all cases, several at a time."""
    began = time.monotonic()
    left, found, lock = list(reversed(wanted)), {}, threading.Lock()
    progress = Progress("cases", len(wanted))
    settings = {"max_replication_slots": 20, "max_wal_senders": 20}

    def work(lane):
        while True:
            with lock:
                if not left:
                    return
                case = left.pop()
                progress(len(found))
            try:
                text = "; ".join(faults_of(case, allowed.get(case["id"]), lane.run(case)))
            except Exception as error:  # The other cases still count.
                text = f"{type(error).__name__}: {error}"
            found[case["id"]] = text

    with PostgresCluster(settings=settings) as cluster:
        brokers = [KafkaBroker(auto_create=True) for _ in range(lanes)]
        all_lanes = [cases.Lane(cluster, kafka, f"lane{i}") for i, kafka in enumerate(brokers)]
        threads = [threading.Thread(target=work, args=(lane,)) for lane in all_lanes]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        for lane, kafka in zip(all_lanes, brokers):
            lane.close()
            kafka.close()
    say(f"{len(found)} cases in {time.monotonic() - began:.0f} s, {lanes} at a time")
    return found
