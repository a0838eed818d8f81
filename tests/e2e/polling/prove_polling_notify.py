"""Polling: a commit reaches the consumer within 50 ms (p99) at 500 events a second.

A trigger notifies the relay. When the session that listens is killed, the relay connects again and
misses nothing. An idle relay polls every five seconds, and makes no other check more often.
"""

import re
import time

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Tail
from support.servers.kafka_broker import shared_broker
from support.rigs.polled import PolledRig, latencies
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import say, sleep_with_progress, stop_cleanly

P99_MS = 50
# Beside other tests the machine itself takes longer than that.
SHORT_P99_MS = 2_000
# The searches for rows that were deleted at once and for placeholders, and the connections' share.
OTHER_CHECKS = ("pg_stat_get_tuples_deleted", "is_placeholder", "usable_connections")


@pytest.mark.full
def prove(short):
    settings = {"log_statement": "all", "log_line_prefix": "[%a] "}
    with PostgresCluster(settings=settings) as cluster, shared_broker() as kafka:
        r = PolledRig(cluster, kafka, partitions=6)
        try:
            r.start()
            r.singles(100)  # Topic, partitions and plans are known then.
            r.consumer.wait_for(r.topic, 100)
            delays = latencies(r, 500, 2 if short else 20)
            middle, late = (delays[len(delays) * share // 100] for share in (50, 99))
            say(f"{len(delays):,} events at 500/s: p50 {middle:.1f} ms, p99 {late:.1f} ms, "
                f"longest {delays[-1]:.1f} ms")
            assert late <= (SHORT_P99_MS if short else P99_MS), "that is too slow"
            _cut(r)
            _idle(r, 6 if short else 60)
            stop_cleanly(r.relay)
        finally:
            r.close()


def _cut(r):
    """Kill the session under load, and once while nothing happens."""
    with Tail(r.kafka.bootstrap_servers, r.topic) as tail:
        time.sleep(1)
        began = time.monotonic()
        for number in range(300):
            if number % 100 == 50:
                _kill_session(r)
            r.insert(f"cut-{number}")
        _kill_session(r)
        time.sleep(1)
        woken = time.monotonic()
        r.insert("after")
        wait_until(lambda: any(record.value == b"after" for record, _at in tail.arrivals()), 20,
                   "the last row")
        arrivals = [(record.value.decode(), at) for record, at in tail.arrivals()]
    seen = list(dict.fromkeys(value for value, _at in arrivals))
    assert seen == [f"cut-{number}" for number in range(300)] + ["after"], seen[-5:]
    say(f"session killed 4 times within {woken - began:.1f} s: nothing missed, in order; the first "
        f"row after that came after {1000 * (arrivals[-1][1] - woken):.0f} ms")
    assert arrivals[-1][1] - woken < 2, "the relay does not listen any more"


def _kill_session(r):
    wait_until(lambda: r.sql(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
        " WHERE application_name = 'outrider_polling' AND datname = %s", (r.dbname,)) == [(True,)],
               5, "a session to kill", 0.01)


def _idle(r, seconds):
    wait_until(lambda: r.pending() == 0, 10, "all rows to be marked")
    time.sleep(1)
    before = len(r.cluster.log_text())
    sleep_with_progress(seconds, "idle")
    asked = re.findall(r"^\[outrider_polling\] LOG:  statement: (.*(?:\n\t.*)*)",
                       r.cluster.log_text()[before:], flags=re.M)
    say(f"idle for {seconds} s: {len(asked)} statements")
    snapshot_checks = sum("outrider.passed" in statement for statement in asked)
    assert snapshot_checks <= 1, "only one check for an old snapshot may follow the load"
    checks = [sum(mark in statement for statement in asked) for mark in OTHER_CHECKS]
    polls = len(asked) - snapshot_checks - sum(checks)
    assert polls >= 1 and max(polls, *checks) <= seconds // 5 + 1, asked
