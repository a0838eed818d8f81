"""`repair` reads a table once, tells of the recent rows first, and makes the slot before that."""

import contextlib
import signal
import subprocess

import psycopg2
import pytest

from support.cleanup import wait_until
from support.clients.keyboard import Keyboard
from support.rigs.failovers import refused_start
from support.rigs.filled_outbox import fill_delivered
from support.rigs.neighbours import outrider
from support.rigs.receipts import payloads, rows_sql
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import binary, environment
from support.rigs.sending import REPORTING

pytestmark = pytest.mark.usefixtures("reporting")

NEEDS_APPLY, DECISION = 2, 3
ROWS = 160_000  # More than three slices.
KEY = "concat(id, chr(31), part)"
BACKDATED = rows_sql(1, "backdated", "now() - interval '3 days'")


def repair(r, *flags, code=0):
    return outrider("repair", "-c", r.relay.config_path, *flags, code=code).stdout


def rows_read(r):
    """From the outbox so far. A session hands its counts in when it ends."""
    sessions = f"SELECT FROM pg_stat_activity WHERE usename = '{r.slot}'"
    wait_until(lambda: not r.sql(sessions), PATIENCE_S, "the sessions to end", 0.1)
    counts = """SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes i
        WHERE i.relid = t.relid) FROM pg_stat_user_tables t WHERE relname = 'outbox'"""
    return int(r.sql(counts)[0][0])


def lose_among_delivered(r):
    r.lose(f"{BACKDATED}; {rows_sql(100)}")
    fill_delivered(r.sql, r.slot, ROWS, key=KEY)
    return r


def test_the_plan_and_the_repair_each_read_the_table_once_and_find_a_backdated_row(sending):
    r = lose_among_delivered(sending(REPORTING))
    before = rows_read(r)
    plan = repair(r, code=NEEDS_APPLY)
    planned = rows_read(r)
    repair(r, "--apply")
    applied = rows_read(r)
    assert r.read() == ["before", *payloads(100), "backdated1"]
    assert ROWS <= planned - before < 1.2 * ROWS
    assert ROWS <= applied - planned < 1.2 * ROWS
    assert "to send    100 row(s)" in plan and "older      1 row(s)" in plan


@pytest.mark.full
def test_a_running_relay_is_asked_for_one_comparison(sending):
    r = lose_among_delivered(sending(REPORTING))
    r.configure({"delivery": {"on_slot_lost": "recreate"}}).start()
    r.wait_missing(101)
    # An audit of the relay's own would be counted too.
    r.stop()
    r.sql("UPDATE outrider.receipt_tables SET audit_after = now() + interval '1 day'")
    before = rows_read(r)
    repair(r.start(), "--apply")
    r.stop()
    assert r.read() == ["before", "backdated1", *payloads(100)]
    # Until its first sweep, a relay knows only the ends of the gap, which spans half of the table.
    assert rows_read(r) - before < 2.3 * ROWS


@pytest.mark.parametrize(
    ("receipts", "end", "code"),
    [(True, signal.SIGKILL, 0), (False, signal.SIGINT, DECISION)],
    ids=["receipts", "no receipts"],
)
def test_a_repair_that_ends_after_its_new_slot_leaves_the_gap_loud_and_the_order_kept(
    sending, receipts, end, code
):
    r = sending(REPORTING, receipts=receipts)
    # The new slot inherits the catalog_xmin of this one, which is older than the missed rows.
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (f"{r.slot}_idle",))
    outrider("pause", "--keep", "-c", r.relay.config_path)  # So the signal is never too late.
    assert r.relay.stop() == 0
    r.drop_slot()
    r.sql(rows_sql(5))
    words = [binary(), "repair", "--apply", "-c", r.relay.config_path]
    with subprocess.Popen(words, env=environment(), stdout=subprocess.PIPE, text=True) as first:
        labels = [first.stdout.readline().split()[0] for _line in range(3)]
        first.send_signal(end)
        first.communicate()
    assert labels == ["pipeline", "found", "made"] and r.slot_state()
    r.sql(rows_sql(3, "newer"))
    assert "may be missing" in refused_start(r.relay)
    repair(r, "--apply", "--resume", code=code)
    assert r.start().read_all() == ["before", *payloads(5), *payloads(3, "newer")]
    r.sql("SELECT pg_drop_replication_slot(%s)", (f"{r.slot}_idle",))


def test_a_terminal_is_told_what_a_slow_search_does(sending):
    r = sending(REPORTING).lose()
    words = [binary(), "repair", "-c", r.relay.config_path]
    with contextlib.closing(psycopg2.connect(r.cluster.dsn(r.dbname))) as locker:
        locker.cursor().execute("LOCK TABLE outbox")
        with Keyboard(words, env=environment()) as terminal:
            terminal.expect("was lost.*comparing the recent rows with their receipts")
            locker.rollback()
            assert terminal.exit_code() == NEEDS_APPLY, terminal.screen
