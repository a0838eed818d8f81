"""`change-over --to polling` marks only rows that have a receipt."""

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, partitioned, plain
from support.rigs.relay import EXIT_CONFIGURATION

FULL = pytest.mark.full
POLLING = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}
UNPROCESSED = "processed_at IS NULL"


def change_over(r, *flags, code=0):
    """With the grants that `init` gives for polling; returns the output."""
    r.configure(POLLING).init()
    done = outrider("change-over", "--to", "polling", "-c", r.relay.config_path, *flags, code=code)
    return done.stdout + done.stderr


def polled(r):
    """What has arrived once a relay has polled all rows."""
    r.start()
    wait_until(lambda: r.left(where=UNPROCESSED) == [], 30, "all rows to be polled")
    return r.arrived()


@pytest.mark.parametrize(
    ("layout", "over", "meanwhile"),
    [
        (plain(), {}, "SELECT"),
        (plain(), {"cleanup": {"retention_ms": 3_600_000}}, "SELECT"),
        (plain(), {}, "ALTER TABLE outbox ADD rewritten serial"),
        pytest.param(plain(), {}, "UPDATE outbox SET event_type = event_type", marks=FULL),
        pytest.param(partitioned(), {}, "SELECT", marks=FULL),
        pytest.param(plain(), {"delivery": {"guarantee": "exactly_once"}}, "SELECT", marks=FULL),
    ],
    ids=["plain", "clean_up", "rewritten", "updated", "partitioned", "exactly_once"],
)
def test_rows_from_before_the_slot_are_left_to_the_poller(init_rig, layout, over, meanwhile):
    r = init_rig(layout, over=over)
    r.write("old-1", "old-2")
    r.init().start()
    if "cleanup" in over:
        r.wait_first_round()
    r.write("streamed")
    r.stop()
    r.sql(meanwhile)
    r.write("backlog")

    r.configure({"delivery": {"guarantee": "at_least_once"}})
    assert "--poll-unknown" in change_over(r, code=EXIT_CONFIGURATION)
    told = change_over(r, "--poll-unknown")
    assert r.left(where=UNPROCESSED) == ["old-1", "old-2"]
    assert "2 rows are not known to be published" in told and "sends them first" in told
    assert "2 rows that came from the log" in told
    assert polled(r) == ["streamed", "backlog", "old-1", "old-2"]


def test_rows_of_a_snapshot_are_marked(init_rig):
    r = init_rig(plain(), over={"source": {"snapshot": "initial", "create_slot": True}})
    r.write("old")
    r.init().start().expect(["old"])
    r.stop()
    change_over(r.configure({"source": {"snapshot": "never"}}))
    assert r.left(where=UNPROCESSED) == []


def test_a_new_dead_letter_stays_visible_and_can_be_retried(init_rig):
    over = {"dead_letters": {"max_attempts": 1}}
    r = init_rig(plain(), over=over).init().start()
    r.stop()
    r.write("x" * 2_000_000, aggregate_id="'other'")
    r.write("fine")
    told = change_over(r)
    assert r.left(where=UNPROCESSED) == ["x" * 40]
    assert "1 rows are dead letters" in told

    r.start()
    ((event_id,),) = r.sql(f"SELECT id::text FROM outbox WHERE {UNPROCESSED}")
    wait_until(lambda: event_id in str(command(r.relay, "dead-letters", "list")[1]), 30, "the list")
    r.sql(f"UPDATE outbox SET payload = 'mended' WHERE {UNPROCESSED}")
    obeyed(r.relay, "dead-letters", "retry", "--all")
    r.expect(["fine", "mended"])


@pytest.mark.parametrize(
    ("over", "while_down"),
    [
        (
            {"source": {"allow_row_filter": True}},
            "ALTER PUBLICATION {slot} SET TABLE outbox WHERE (false);"
            " INSERT INTO outbox (payload) VALUES ('hidden');"
            " ALTER PUBLICATION {slot} SET TABLE outbox",
        ),
        pytest.param({}, "ALTER TABLE outbox DROP created_at", marks=FULL),
    ],
    ids=["row_filter", "no_time"],
)
def test_where_rows_cannot_be_told_apart_the_user_decides(init_rig, over, while_down):
    r = init_rig(plain(), over=over)
    r.write("old")
    r.init().start().write("streamed")
    r.stop()
    r.sql(while_down.format(slot=r.slot))
    rows = r.left()

    told = change_over(r, code=EXIT_CONFIGURATION)
    assert f"{len(rows)} rows are not known to be published" in told and "--poll-unknown" in told
    assert r.left(where=UNPROCESSED) == rows and r.slot_state() is not None
    change_over(r, "--poll-unknown")
    assert sorted(polled(r)) == sorted([*rows, "streamed"])


def test_the_clean_up_after_it_removes_no_row_that_was_not_polled(init_rig):
    r = init_rig(plain(), over=CLEANING)
    r.write("old", created_at="now() - interval '1 day'")
    r.init().start().wait_cleaned()
    r.stop()
    change_over(r, "--poll-unknown")
    r.start()
    wait_until(lambda: r.left() == [], 30, "the row to be removed")
    assert r.arrived() == ["old"]
