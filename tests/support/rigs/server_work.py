"""Work of a server that a waiting relay could hold up. Each function returns its seconds."""

import time
from concurrent.futures import ThreadPoolExecutor

from support.cleanup import wait_until
from support.rigs.waiting import PATIENCE_S

_BOUNDED = f"SET statement_timeout = '{PATIENCE_S}s'; "


def timed(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def pass_wal_limit(source, primary):
    """The next checkpoint of `source` has to invalidate the slot."""
    source.set("max_slot_wal_keep_size", "32MB")
    for _segment in range(4):
        primary.query("SELECT pg_logical_emit_message(true, 'test', '')")
        primary.query("SELECT pg_switch_wal()")


def checkpoint(cluster):
    seconds = timed(lambda: cluster.query(_BOUNDED + "CHECKPOINT"))
    assert cluster.log_contains("invalidating"), "the slot was within the limit"
    return seconds


def fast_shutdown(cluster):
    seconds = timed(lambda: cluster.stop("fast", PATIENCE_S))
    cluster.start()
    return seconds


def insert_behind(relays, statement="ALTER TABLE outbox ADD COLUMN note text"):
    """Runs DDL on the outbox, and an insert that queues behind it."""
    waiting = "SELECT 1 FROM pg_locks WHERE relation = 'outbox'::regclass AND NOT granted"

    def work():
        with ThreadPoolExecutor() as pool:
            changed = pool.submit(relays.sql, _BOUNDED + statement)
            wait_until(lambda: changed.done() or relays.sql(waiting), PATIENCE_S, "the DDL")
            relays.write(1)
            changed.result()

    return timed(work)


def replay_conflict(relays, primary, standby):
    """The primary removes catalog rows that the standby's slot needs."""
    standby.set("hot_standby_feedback", "off")
    held = "SELECT 1 FROM pg_replication_slots WHERE coalesce(xmin, catalog_xmin) IS NOT NULL"
    wait_until(lambda: not primary.query(held), PATIENCE_S, "the feedback to end")
    relays.sql("CREATE TABLE passing ()")
    relays.sql("DROP TABLE passing")
    relays.sql("VACUUM pg_class")
    primary.query("SELECT pg_logical_emit_message(true, 'test', '')")
    seconds = timed(lambda: standby.wait_replayed(PATIENCE_S))
    assert standby.log_contains("invalidating"), "the slot had no conflict"
    return seconds


def promotion(standby):
    seconds = timed(standby.promote)
    assert not standby.scalar("SELECT pg_is_in_recovery()")
    return seconds
