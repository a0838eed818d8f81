"""Rows due next week cost a poll nothing, due rows leave on time, and cancelled ones never.

The cost of an idle poll is the server's time to plan and run it, beside that for an empty table.
"""

import contextlib
import random
import time

import pytest

from support.cleanup import wait_until
from support.proofs import say
from support.rigs.polled_by_init import NUMBERED, PATIENCE_S, InitRig
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

INTERVAL_MS = 100
#: Events are cancelled in short rounds, so that a slow client does not fall behind for good.
ROUND = 100
TABLE = f"{NUMBERED}; ALTER TABLE outbox ADD due_at timestamptz NOT NULL"
DUE = {"source": {"polling": {"due_column": "due_at", "interval_ms": INTERVAL_MS}}}
SETTINGS = {
    "shared_preload_libraries": "pg_stat_statements",
    "pg_stat_statements.track_planning": "on",
}
SCHEDULE = """INSERT INTO outbox (aggregate_id, payload, due_at)
SELECT n %% 1000, %s || n, now() + %s::interval + n * interval '2 ms'
FROM generate_series(1, %s) n"""
RETURNING = " RETURNING id::text, payload, date_part('epoch', due_at)"
CANCELLATIONS = ("DELETE FROM outbox", "UPDATE outbox SET due_at = now() + interval '7 days'")


@pytest.mark.full
def prove(short):
    later, polls, events = (20_000, 10, 500) if short else (1_000_000, 100, 10_000)
    with (
        PostgresCluster(settings=SETTINGS) as cluster,
        KafkaBroker(log_append_time=True) as kafka,
        contextlib.closing(InitRig(cluster, kafka, TABLE, over=DUE)) as r,
    ):
        say(f"… writing {later:,} rows that are due next week")
        r.sql(SCHEDULE, ("later-", "7 days", later))
        r.sql("VACUUM ANALYZE outbox")
        with contextlib.closing(InitRig(cluster, kafka, TABLE, over=DUE)) as empty:
            ratio = _idle_cost(r.start(), empty.start(), polls)
        with r.another_relay() as other:
            other.start()
            _cancel_at_the_due_moment(r, events)
            assert other.stop() == 0
        late_ms = _lateness(r, events // 2)
        assert short or (ratio <= 2 and late_ms <= INTERVAL_MS + 100)


def _idle_cost(r, empty, polls):
    def looks(rig):
        return r.sql(
            "SELECT coalesce(sum(calls), 0), sum(total_plan_time + total_exec_time) / sum(calls)"
            " FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid"
            " WHERE datname = %s AND query ~ %s AND calls > 0",
            (rig.dbname, "AS work"),
        )[0]

    r.sql("CREATE EXTENSION pg_stat_statements; SELECT pg_stat_statements_reset()")
    wait_until(lambda: min(looks(r)[0], looks(empty)[0]) >= polls, PATIENCE_S, "the idle polls")
    cost, base = looks(r)[1], looks(empty)[1]
    say(f"an idle poll takes {cost:.2f} ms, and {base:.2f} ms on an empty table")
    return cost / base


def _drain(r):
    r.drained(waiting="processed_at IS NULL AND due_at < now() + interval '1 day'")


def _race(r, number):
    """Returns the payloads whose cancellation reported no row."""
    rows = r.sql(SCHEDULE + RETURNING, (f"race-{number}-", "50 ms", ROUND))
    chance = random.Random(number)
    aims = sorted((due + chance.uniform(-0.01, 0.03), key, payload) for key, payload, due in rows)
    too_late = []
    for moment, key, payload in aims:
        time.sleep(max(0, moment - time.time()))
        cancel = chance.choice(CANCELLATIONS)
        if not r.sql(f"{cancel} WHERE id = %s AND processed_at IS NULL RETURNING 1", (key,)):
            too_late.append(payload)
    return too_late


def _cancel_at_the_due_moment(r, count):
    too_late = [payload for number in range(count // ROUND) for payload in _race(r, number)]
    _drain(r)
    assert sorted(r.values(len(too_late))) == sorted(too_late)
    assert 0 < len(too_late) < count, "the cancellations did not race with the relays"
    say(
        f"two relays: {count - len(too_late):,} of {count:,} cancellations reported a row, and"
        " exactly the other events arrived"
    )


def _lateness(r, count):
    rows = r.sql(SCHEDULE + RETURNING, ("timed-", "1 s", count))
    _drain(r)
    stored = {record.value.decode(): record.timestamp_ms for record in r.records()}
    delays = sorted(stored[payload] - int(1000 * due) for _key, payload, due in rows)
    assert delays[0] >= 0, "an event left early"
    late_ms = delays[count * 99 // 100]
    say(f"from the due time to the broker, polling every {INTERVAL_MS} ms: p99 {late_ms} ms")
    return late_ms
