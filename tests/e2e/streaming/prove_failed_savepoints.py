"""300 workloads of failing savepoints and DDL on PostgreSQL 14, 15 and 18: streaming loses nothing.

Two relays read one database, one with source.streaming and one without. Both must give the same
records, and exactly the events that were committed, in order. The streaming relay starts after a
workload, runs beside it, or is killed in its middle. TEST_SEED chooses other workloads.
"""

import collections
import contextlib
import os
import re

from support.proofs import say, stop_cleanly, wait_caught_up
from support.rigs import failing_savepoints, large_transactions
from support.rigs.published import InitRig
from support.rigs.relay import Relay
from support.rigs.rig import difference, merged
from support.servers import postgres_majors
from support.servers.kafka_broker import shared_broker

SEED = int(os.environ.get("TEST_SEED", "0"))
OPTIONS = {"source": {"slot_poll_interval_ms": 20, "watch_interval_ms": 1_000}}


def prove(short):
    majors, count = ({postgres_majors.INSTALLED, 18}, 8) if short else ({14, 15, 18}, 100)
    failed = []
    with shared_broker() as kafka:
        for major in sorted(majors):
            first = SEED * 10_000 + major * 100
            with (
                postgres_majors.MajorCluster(major, settings=large_transactions.SETTINGS) as server,
                contextlib.closing(
                    InitRig(server, kafka, failing_savepoints.TABLES, over=OPTIONS)
                ) as rig,
            ):
                failed += _compare(rig.init(), range(first, first + count))
    assert not failed, f"streaming changed the records of seeds {failed}"


def _compare(rig, seeds):
    """Returns the seeds whose records differ."""
    plain_topic = f"{rig.topic}-plain"
    rig.kafka.create_topics(plain_topic, partitions=1)
    rig.sql(f"SELECT pg_copy_logical_replication_slot('{rig.slot}', 'plain')")
    plain = {"source": {"slot": "plain", "streaming": False}, "route": {"topic": plain_topic}}
    workloads = failing_savepoints.Workloads(rig.cluster, rig.dbname)
    with Relay(merged(rig.pipeline, plain)) as other:
        other.start()
        for seed in seeds:
            _run(rig, workloads, seed)
        wait_caught_up(rig.cluster, "plain", relay=other)
        stop_cleanly(other)

    expected, seen = rig.consumer.read(plain_topic), rig.records()
    payloads = [record.value.decode() for record in expected]
    assert payloads == workloads.expected, difference(payloads, workloads.expected)
    failed = [seed for seed in seeds if _of_seed(seen, seed) != _of_seed(expected, seed)]
    assert failed or [record.value for record in seen] == [record.value for record in expected]
    streamed = dict(rig.sql("SELECT slot_name, stream_txns FROM pg_stat_replication_slots"))
    assert streamed[rig.slot] >= len(seeds) / 2 and streamed["plain"] == 0
    log = rig.relay.log_text()
    assert "does not fit the protocol" not in log
    again = collections.Counter(re.findall(r'large transaction.* why="([^"]+)', log))
    say(
        f"PostgreSQL {rig.cluster.major}: {len(seeds)} workloads, {len(failed)} differ, "
        f"{len(seen):,} of {len(expected):,} records, {streamed[rig.slot]} transactions streamed; "
        f"read again: {dict(again)}"
    )
    return failed


def _run(rig, workloads, seed):
    """A new process for each workload, because it streams at once."""

    def kill():
        rig.wait_confirmed(120)
        rig.relay.kill()

    beside, interrupted = seed % 4 == 0, seed % 4 == 1
    if beside or interrupted:
        rig.start(wait_ready=beside)
    workloads.run(seed, kill if interrupted else lambda: None)
    rig.sql("TRUNCATE bulk; CHECKPOINT")
    if not beside:
        rig.start(wait_ready=False)
    kill()


def _of_seed(records, seed):
    return [
        (record.value, record.key, record.headers_raw, record.timestamp_ms)
        for record in records
        if record.value.startswith(b"%d." % seed)
    ]
