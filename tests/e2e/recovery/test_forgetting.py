"""A command keeps unsent events in an open gap, and refuses only to erase their last record."""

import pytest

from support.rigs.control import obeyed
from support.rigs.neighbours import outrider
from support.rigs.receipts import ACCEPTING, PLAIN, payloads, rows_sql
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.sending import REPORTING
from support.servers.newest_postgres import skip_without


def run(r, *words, code=0):
    return outrider(*words, "-c", r.relay.config_path, code=code)


def forget(r):
    """Returns the warning."""
    warning = run(r, "forget-position").stderr
    assert "stay in an open gap" in warning
    return warning


def test_the_rows_of_a_lost_slot_outlast_its_checkpoint_and_stop_a_teardown(sending):
    r = sending().lose(rows_sql(10))
    teardown = ("teardown", "--yes", "--dsn", r.cluster.dsn(r.dbname))
    for _again in range(2):
        refusal = run(r, *teardown, code=EXIT_CONFIGURATION).stderr
        assert "10 row(s) of public.outbox" in refusal and "outrider repair --apply" in refusal
        assert "10 row(s) of public.outbox" in forget(r)
    run(r, "repair", "--apply")
    assert r.read() == ["before", *payloads(10)]


def test_an_open_gap_is_forgotten_only_by_giving_it_up(sending):
    r = sending(REPORTING)
    r.hide(rows_sql(3))
    r.wait_missing(3)
    r.stop()
    assert "3 rows are missing" in forget(r)
    assert 3 in [gap["rows"] for gap in r.start().gaps()]
    r.stop()
    forget(r)
    assert "3 rows are missing" in run(r, "forget-position", "--accept-loss").stderr
    assert r.start().read_all() == ["before"]
    assert (r.count_missing(), r.gaps()) == (0, [])


def test_a_kept_gap_that_is_accepted_does_not_return(sending):
    r = sending({"source": {"create_slot": True}}).lose()
    r.sql("DELETE FROM outbox")
    assert "somebody deletes rows" in forget(r)
    (gap,) = r.start().gaps()
    assert gap["rows_may_be_gone"]
    run(r, "gaps", "accept", "--number", str(gap["number"]))
    r.stop()
    assert r.start().gaps() == []


def test_without_receipts_a_gap_stays_as_long_as_there_is_a_slot(init_rig):
    r = init_rig(PLAIN, receipts=False).init().start()
    r.stop()
    r.write("missed")
    r.drop_slot()
    (gap,) = obeyed(r.configure(ACCEPTING).start().relay, "status")["pipelines"][0]["gaps"]
    r.stop()
    r.sql("SELECT pg_switch_wal(), txid_current()")
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    forget(r)
    r.configure({"delivery": {"on_slot_lost": "stop"}}).start()
    kept, skipped = obeyed(r.relay, "status")["pipelines"][0]["gaps"]
    assert kept == gap and "was advanced" in skipped["cause"]
    r.stop()
    r.drop_slot()
    assert "--accept-loss" in run(r, "forget-position", code=EXIT_CONFIGURATION).stderr


@pytest.mark.parametrize("backlog", [0, pytest.param(5, marks=pytest.mark.full)])
def test_a_slot_that_is_lost_after_a_change_of_broker_is_recovered(sending, backlog):
    r = sending()
    r.stop()
    r.sql(rows_sql(backlog))
    run(r, "forget-position")
    r.write("missed")
    r.drop_slot()
    assert r.start().read_all() == ["before", *payloads(backlog), "missed"]


def test_a_change_of_plugin_does_not_forget_the_rows_that_the_slot_has_skipped(sending):
    skip_without("wal2json")
    r = sending(REPORTING)
    r.stop()
    r.sql(rows_sql(3))
    r.advance_slot()
    take_over = ("take-over", "--apply", "--settle", "0", "--set", "source.plugin=wal2json")
    assert "3 row(s) of public.outbox" in run(r, *take_over).stderr
    r.configure({"source": {"plugin": "wal2json"}}).assert_stops("outrider repair --apply")
    run(r, "repair", "--apply")
    assert r.start().read_all() == ["before", *payloads(3)]


@pytest.mark.parametrize(
    "change", ["", "; ALTER TABLE outbox ALTER created_at TYPE timestamptz(3)"]
)
def test_a_change_to_polling_after_a_lost_slot_leaves_the_missed_rows_to_polling(sending, change):
    r = sending(REPORTING).lose(rows_sql(3) + change)
    r.sql(f"GRANT UPDATE ON outbox TO {r.slot}")
    told = run(r, "change-over", "--to", "polling").stdout
    assert change or "1 rows with a receipt are marked" in told
    assert r.left(where="processed_at IS NULL") == ["before"] * bool(change) + payloads(3)


def test_a_change_to_polling_keeps_the_only_evidence_of_lost_rows(sending):
    r = sending(REPORTING).lose(f"{rows_sql(2)}; TRUNCATE outbox")
    r.sql(f"GRANT UPDATE ON outbox TO {r.slot}")
    change_over = ("change-over", "--to", "polling")
    assert "was truncated" in run(r, *change_over, code=EXIT_CONFIGURATION).stderr
    forget(r)
    assert "cannot fill gap" in run(r, *change_over, code=EXIT_CONFIGURATION).stderr


def test_a_change_to_polling_after_a_repair_leaves_no_sent_row_waiting(sending):
    r = sending(REPORTING).lose()
    r.sql(f"GRANT UPDATE ON outbox TO {r.slot}")
    run(r, "repair", "--apply")
    run(r, "change-over", "--to", "polling", "--gap-is-filled")
    assert (r.read(), r.left(where="processed_at IS NULL")) == (["before", "missed"], [])


def test_a_change_to_polling_keeps_a_gap_that_polling_cannot_fill(sending):
    r = sending().lose(f"{rows_sql(2)}; TRUNCATE outbox")
    r.sql(f"GRANT UPDATE ON outbox TO {r.slot}")
    run(r, "repair", "--apply", code=3)
    refusal = run(r, "change-over", "--to", "polling", code=EXIT_CONFIGURATION).stderr
    assert "was truncated" in refusal and r.slot_state()
    assert "given up" not in run(r, "change-over", "--to", "polling", "--gap-is-filled").stderr
    assert r.slot_state() is None


def test_the_rows_of_a_renamed_table_are_not_forgotten(sending):
    r = sending(REPORTING).lose(f"{rows_sql(3)}; ALTER TABLE outbox RENAME TO events")
    r.configure({"outbox": {"tables": ["public.events"]}}).relay.write_config()
    assert "may have unsent rows" in forget(r)
    run(r, "repair", "--apply", code=3)
    assert r.read() == ["before", *payloads(3)]


@pytest.mark.parametrize(
    "change",
    [
        "ALTER created_at TYPE timestamptz(3)",
        "RENAME created_at TO at",
        "ENABLE ROW LEVEL SECURITY",
        "RENAME TO archive",
    ],
)
def test_rows_that_cannot_be_counted_are_not_forgotten(sending, change):
    r = sending().lose(f"{rows_sql(3)}; ALTER TABLE outbox {change}")
    assert "may have unsent rows" in forget(r)
    teardown = ("teardown", "--yes", "--dsn", r.cluster.dsn(r.dbname))
    assert "is open" in run(r, *teardown, code=EXIT_CONFIGURATION).stderr


def test_rows_with_a_converted_time_keep_their_receipts(sending):
    r = sending().lose(f"{rows_sql(3)}; ALTER TABLE outbox ALTER created_at TYPE timestamptz(3)")
    teardown = ("teardown", "--yes", "--dsn", r.cluster.dsn(r.dbname))
    assert "may have unsent rows" in run(r, *teardown, code=EXIT_CONFIGURATION).stderr
