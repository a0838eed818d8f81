"""500 workloads of large transactions on PostgreSQL 14 to 19: the same records with streaming.

Two relays read one database, one with source.streaming and one without. Both must give exactly the
events that the workload committed, in its order. TEST_SEED chooses other workloads.
"""

import collections
import contextlib
import os
import re

from support.proofs import say, stop_cleanly, wait_caught_up
from support.rigs import large_transactions
from support.rigs.published import InitRig
from support.rigs.relay import Relay
from support.rigs.rig import difference, first_appearances, merged
from support.servers import postgres_majors
from support.servers.kafka_broker import shared_broker

SEED = int(os.environ.get("TEST_SEED", "0"))
OPTIONS = {
    "source": {"streaming_bytes_max": 120_000, "slot_poll_interval_ms": 20},
    "outbox": {
        "tables": [f"public.{table}" for table in large_transactions.OUTBOXES],
        "messages": {"prefixes": ["outrider"]},
    },
}


def prove(short):
    majors, count = ({postgres_majors.INSTALLED, 18}, 8) if short else (postgres_majors.ALL, 100)
    with shared_broker() as kafka:
        for major in sorted(majors):
            first = SEED * 10_000 + major * 100
            with (
                postgres_majors.MajorCluster(major, settings=large_transactions.SETTINGS) as server,
                contextlib.closing(
                    InitRig(server, kafka, large_transactions.TABLES, over=OPTIONS)
                ) as rig,
            ):
                say(f"PostgreSQL {major}: {_compare(rig.init(), range(first, first + count))}")


def _compare(rig, seeds):
    def kill():
        rig.relay.kill()
        rig.start()

    plain_topic = f"{rig.topic}-plain"
    rig.kafka.create_topics(plain_topic, partitions=1)
    rig.sql(f"SELECT pg_copy_logical_replication_slot('{rig.slot}', 'plain')")
    plain = {"source": {"slot": "plain", "streaming": False}, "route": {"topic": plain_topic}}
    workloads = large_transactions.Workloads(rig.cluster, rig.dbname)
    with Relay(merged(rig.pipeline, plain)) as other:
        other.start()
        rig.start()
        for seed in seeds:
            workloads.run(seed, kill)
            rig.sql("TRUNCATE bulk; CHECKPOINT")
            rig.wait_confirmed(120)
            if not rig.relay.metric("outbox_streaming_enabled"):
                kill()  # A new process streams again at once.
        wait_caught_up(rig.cluster, "plain", relay=other)
        stop_cleanly(other)
    rig.stop()

    expected = [_content(record) for record in rig.consumer.read(plain_topic)]
    payloads = [value.strip().decode() for value, *_rest in expected]
    assert payloads == workloads.expected, difference(payloads, workloads.expected)
    seen = first_appearances(_content(record) for record in rig.records())
    assert seen == expected, difference(seen, expected)
    streamed = dict(rig.sql("SELECT slot_name, stream_txns FROM pg_stat_replication_slots"))
    assert streamed[rig.slot] >= len(seeds) and streamed["plain"] == 0
    log = rig.relay.log_text()
    assert "does not fit the protocol" not in log and "missing" not in log
    again = collections.Counter(re.findall(r'large transaction.* why="([^"]+)', log))
    return (
        f"{len(seeds)} workloads, {len(seen):,} equal records, {streamed[rig.slot]} transactions "
        f"streamed; read again: {dict(again)}"
    )


def _content(record):
    return record.value, record.key, record.headers_raw, record.timestamp_ms
