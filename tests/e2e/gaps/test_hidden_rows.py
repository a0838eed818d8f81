"""Without receipts, hidden rows are neither deleted nor explained away."""

import contextlib
import itertools

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.footprint import COLUMNS
from support.rigs.open_gaps import CLEANING, WatchedOutbox, open_gaps, wait_gaps
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_OK
from support.servers.postgres_majors import ALL, INSTALLED, MajorCluster, each

pytestmark = pytest.mark.usefixtures("reporting")

HIDDEN = "INSERT INTO outbox (payload) VALUES ('hidden')"
TRIGGER = pytest.mark.parametrize("trigger", [False, True], ids=["bare", "trigger"])


@contextlib.contextmanager
def cleaned_outbox(major, kafka, **options):
    with (
        MajorCluster(major, dead_letters=False) as cluster,
        contextlib.closing(WatchedOutbox(cluster, kafka, over=CLEANING, **options)) as r,
    ):
        r.begin()
        yield r


def assert_stops_and_keeps_the_row(r, repair):
    wait_until(lambda: not r.relay.running() or "hidden" not in r.left(), 30, "an outcome")
    assert "hidden" in r.left(), "the clean-up has deleted a row that was never sent"
    assert r.relay.wait() == EXIT_FATAL
    assert r.start(wait_ready=False).relay.wait() == EXIT_CONFIGURATION
    r.sql(repair)
    assert_reports_and_keeps_the_row(r.start())


def assert_reports_and_keeps_the_row(r):
    wait_gaps(r.relay)
    r.wait_judged()
    assert "hidden" in r.left() and "hidden" not in r.values()
    assert [gap["table"] for gap in open_gaps(r.relay)] == ["public.outbox"]


def test_ddl_that_skips_the_event_trigger_costs_no_row(kafka):
    with cleaned_outbox(17, kafka) as r:
        r.sql("CREATE TABLE other (); SET event_triggers = off")
        r.sql(f"ALTER PUBLICATION {r.slot} SET TABLE other; {HIDDEN}")
        assert_stops_and_keeps_the_row(r, r.publish)


@pytest.mark.parametrize("change", ["membership", pytest.param("publish", marks=pytest.mark.full)])
def test_a_tenant_that_is_hidden_and_back_behind_the_trigger_keeps_its_row(kafka, change):
    with cleaned_outbox(17, kafka, tables=["pub*.outbox"]) as r:
        r.sql("SET event_triggers = off")
        if change == "membership":
            r.hide()
        else:
            alter = f"ALTER PUBLICATION {r.slot} SET"
            r.sql(f"{alter} (publish = 'update'); {HIDDEN}; {alter} (publish = 'insert')")
        assert_reports_and_keeps_the_row(r)


@pytest.mark.full
@pytest.mark.parametrize(
    "trigger, undone",
    [(False, False), (True, False), (True, True)],
    ids=["bare", "trigger", "undone"],
)
def test_a_table_that_postgresql_19_excepts_costs_no_row(kafka, trigger, undone):
    """An EXCEPT that is undone leaves no trace in the catalog, so only the trigger sees it."""
    with cleaned_outbox(19, kafka, trigger=trigger) as r:
        all_tables = f"ALTER PUBLICATION {r.slot} SET ALL TABLES"
        r.sql(
            f"DROP PUBLICATION {r.slot};"
            f" CREATE PUBLICATION {r.slot} FOR ALL TABLES WITH (publish = 'insert')"
        )
        r.insert("checked")
        r.wait_confirmed(60)
        r.wait_judged()
        if open_gaps(r.relay):
            obeyed(r.relay, "gaps", "accept", "--all")
        hide = f"{all_tables} EXCEPT (TABLE outbox); {HIDDEN}"
        if undone:
            r.sql(f"{hide}; {all_tables}")
            assert_reports_and_keeps_the_row(r)
        else:
            r.sql(hide)
            assert_stops_and_keeps_the_row(r, all_tables)


@TRIGGER
@pytest.mark.parametrize("counters", ["unreported", "reset"])
def test_counters_do_not_acquit_the_loss_of_rows_that_were_deleted_at_once(
    watched, trigger, counters
):
    r = watched(trigger=trigger).begin()
    if counters == "reset":
        assert r.relay.stop() == EXIT_OK
        r.hide(deleted=True)
        r.sql("SELECT pg_stat_force_next_flush()")
        r.sql("SELECT pg_stat_reset()")
        r.start()
    else:
        # A session reports its counters only while it is outside a transaction.
        r.sql("SELECT pg_stat_force_next_flush()")
        r.sql(f"BEGIN; {r.unpublish}; {HIDDEN}; DELETE FROM outbox; {r.publish}; COMMIT AND CHAIN")
    acquittal = "no row was missed"
    wait_until(lambda: open_gaps(r.relay) or acquittal in r.relay.log_text(), 30, "a verdict", 0.1)
    assert acquittal not in r.relay.log_text() and r.values() == ["first"]


#: What a sign-up may do between CREATE TABLE and ALTER PUBLICATION, and whether that hides a row.
SIGN_UP_STEPS = {
    "SELECT 1": False,
    "CREATE INDEX ON outbox (created_at); COMMENT ON TABLE outbox IS 'events'": False,
    "CREATE TABLE orders (id serial PRIMARY KEY, note text CHECK (note <> ''))": False,
    HIDDEN: True,
    f"CREATE SEQUENCE numbers; {HIDDEN}": True,
    f"CREATE INDEX ON outbox USING brin (created_at); {HIDDEN}": True,
    f"ALTER TABLE outbox CLUSTER ON outbox_pkey; {HIDDEN}": True,
    f"CREATE TABLE orders (id int PRIMARY KEY) PARTITION BY HASH (id); {HIDDEN}": True,
    f"{HIDDEN}; DELETE FROM outbox; CREATE INDEX ON outbox (created_at)": True,
    f"DO $$ BEGIN {HIDDEN}; EXCEPTION WHEN OTHERS THEN NULL; END $$": True,
}


@pytest.mark.parametrize("major", each(ALL, usual=(INSTALLED, 18)))
def test_a_sign_up_without_the_trigger_has_a_gap_only_after_an_early_insert(kafka, major):
    with (
        MajorCluster(major, dead_letters=False) as cluster,
        contextlib.closing(WatchedOutbox(cluster, kafka, tables=["*.outbox"], trigger=False)) as r,
    ):
        assert r.begin().relay.stop() == EXIT_OK
        cases = itertools.product([COLUMNS, "(LIKE public.outbox INCLUDING ALL)"], SIGN_UP_STEPS)
        harmed = set()
        for number, (columns, step) in enumerate(cases):
            r.sql(
                f"CREATE SCHEMA t{number}; SET LOCAL search_path = t{number};"
                f" CREATE TABLE outbox {columns}; {step}; {r.publish};"
                f" GRANT SELECT, DELETE ON outbox TO {r.role};"
                " INSERT INTO outbox (payload) VALUES ('sent'); DELETE FROM outbox"
            )
            if SIGN_UP_STEPS[step]:
                harmed.add(f"t{number}.outbox")
        assert {gap["table"] for gap in wait_gaps(r.start().relay)} == harmed
        r.expect(["first"] + ["sent"] * 2 * len(SIGN_UP_STEPS))


def test_the_triggers_grant_on_a_new_schema_is_not_taken_for_a_rename(kafka):
    tenants = {"tables": ["public.outbox", "t*.outbox"], "plugin": "wal2json"}
    with (
        MajorCluster(INSTALLED, dead_letters=False) as cluster,
        contextlib.closing(WatchedOutbox(cluster, kafka, over=CLEANING, **tenants)) as r,
    ):
        assert r.begin().relay.stop() == EXIT_OK
        create = (
            f"CREATE SCHEMA {{0}}; SET LOCAL search_path = {{0}}; CREATE TABLE outbox {COLUMNS}"
        )
        r.sql(f"{create.format('t1')}; INSERT INTO outbox (payload) VALUES ('sent')")
        r.sql(f"{create.format('aside')}; {HIDDEN}; ALTER SCHEMA aside RENAME TO t2")
        r.sql(
            f"{create.format('t3')}; ALTER SCHEMA t3 RENAME TO away; SET LOCAL search_path = away;"
            f" {HIDDEN}; ALTER SCHEMA away RENAME TO t3"
        )
        r.sql("SELECT nextval('outrider_ddl.unrecorded')")  # As after overlapping migrations.
        assert {gap["table"] for gap in wait_gaps(r.start().relay)} == {"t2.outbox", "t3.outbox"}
        r.expect(["first", "sent"])
