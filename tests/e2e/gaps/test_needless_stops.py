"""Without receipts, the relay does not stop for a change that has hidden nothing."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.footprint import COLUMNS
from support.rigs.open_gaps import open_gaps, wait_gaps
from support.rigs.positions import stored_position
from support.rigs.relay import EXIT_FATAL, EXIT_OK
from support.rigs.rig import first_appearances

HISTORY = (
    f"CREATE TABLE outbox {COLUMNS} PARTITION BY LIST (part);"
    " CREATE TABLE usual PARTITION OF outbox FOR VALUES IN (0); CREATE TABLE history (LIKE outbox)"
)


def stored_check(r):
    catalog = stored_position(r)["catalog"]
    return catalog["identity"], catalog["check"]["traces"]


def test_a_hand_over_soon_after_a_harmless_change_of_the_publication(watched):
    r = watched(trigger=False).begin()
    with r.another_relay() as other:
        other.start()
        checked = stored_check(r)
        r.sql(f"{r.unpublish}; {r.publish}")
        with contextlib.closing(r.cluster.connect(r.dbname)) as migration:
            migration.cursor().execute("BEGIN; LOCK TABLE outbox")
            wait_until(lambda: stored_check(r) != checked, 30, "a check")
            r.relay.freeze()
        r.sql("SELECT pg_terminate_backend(%s)", (r.slot_state()["active_pid"],))
        r.insert("by-other")
        r.wait_confirmed(60)
        r.relay.thaw()
        wait_until(lambda: r.relay.role() == "standby", 30, "the first relay to stand by")
        assert other.stop() == EXIT_OK
    r.insert("last")
    r.expect(["first", "by-other", "last"])
    assert [gap["kind"] for gap in wait_gaps(r.relay)] == ["possible"]


def test_a_backfill_between_drop_table_and_add_table(watched):
    r = watched(trigger=False)
    r.insert("old")
    r.start().expect(["old"])
    assert r.relay.stop() == EXIT_OK
    r.begin().sql(f"{r.unpublish}; UPDATE outbox SET aggregate_type = 'filled'; {r.publish}")
    assert [gap["kind"] for gap in wait_gaps(r.relay)] == ["possible"]
    r.insert("last")
    r.expect(["old", "first", "last"])


@pytest.mark.parametrize("was_partition", [False, True], ids=["history", "detached"])
def test_a_crash_empties_the_triggers_log_beside_a_table_like_the_outbox(watched, was_partition):
    """Only a table that may have been a partition is worth a stop."""
    r = watched(HISTORY, plugin="wal2json").begin()
    assert r.relay.stop() == EXIT_OK
    if was_partition:
        r.sql("ALTER TABLE outbox ATTACH PARTITION history FOR VALUES IN (1)")
        r.sql("INSERT INTO outbox (payload, part) VALUES ('event', 1)")
        r.sql("ALTER TABLE outbox DETACH PARTITION history")
    else:
        r.sql("INSERT INTO history TABLE outbox")
    r.cluster.restart("immediate")
    r.reconnect()
    r.start(wait_ready=False).insert("last")
    if was_partition:
        assert r.relay.wait() == EXIT_FATAL
    else:
        r.wait_confirmed(60)
        assert first_appearances(r.values()) == ["first", "last"] and open_gaps(r.relay) == []
