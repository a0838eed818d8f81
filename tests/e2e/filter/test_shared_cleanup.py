"""The clean-up of a shared outbox removes a row only if every pipeline that wants it has had it."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, forget_position, obeyed
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, plain
from support.rigs.relay import EXIT_OK
from support.rigs.shared_outbox import SharedOutbox

pytestmark = pytest.mark.usefixtures("reporting")

BILLS = {"filter": {"include": ["Bill*"]}}


@pytest.fixture
def shared(victim_postgres, victim_kafka):
    with contextlib.ExitStack() as stack:

        def make(*arguments, **options):
            made = SharedOutbox(victim_postgres, victim_kafka, *arguments, **options)
            return stack.enter_context(contextlib.closing(made))

        yield make


def dry_run(r):
    return outrider("cleanup", "--dry-run", "-c", r.relay.config_path, "--pipeline", "test").stdout


def make_slot(r, name, dbname=None):
    create = "SELECT pg_create_logical_replication_slot(%s, 'pgoutput')"
    r.cluster.query(create, (r.slot_of(name),), dbname=dbname or r.dbname)


def advance(r, name):
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot_of(name),))


def test_rows_wait_for_each_pipeline_and_those_of_no_filter_stay(shared):
    r = shared().add("bills", BILLS).init().start()
    obeyed(r.relay, "pause", "--pipeline", "bills")
    r.emit("OrderPaid", "BillSent", "Typo")
    r.expect(["OrderPaid"])
    r.wait_held("has not reached")
    assert r.left() == ["BillSent", "OrderPaid", "Typo"]
    ((bill,),) = r.sql("SELECT id::text FROM outbox WHERE payload = 'BillSent'")
    answers = command(r.relay, "trace", bill)[1]
    assert {x["pipeline"]: x["state"] for x in answers} == {"test": "filtered", "bills": "waiting"}

    obeyed(r.relay, "resume", "--pipeline", "bills")
    assert r.sent_by("bills", 1) == ["BillSent"]
    r.wait_left("Typo")
    assert "at least 1 rows" in r.wait_blocked("unselected")["unselected"]
    assert r.relay.metric("outbox_cleanup_kept_rows") == 1
    assert "no known filter selects" in dry_run(r)

    # The mended filter selects the old row, but never sent it.
    r.add("bills", {"filter": {"include": ["Bill*", "Typo"]}})
    obeyed(r.relay, "reload")
    r.wait_cleaned(event_type="'Typo'")
    assert r.left() == ["Typo"]


def test_a_filter_that_changed_between_two_runs_keeps_the_rows_that_it_left_out(shared):
    r = shared().init().start()
    r.emit("OrderPaid", "BillSent", "Noise")
    r.wait_left("BillSent", "Noise")
    r.stop()
    r.configure({"cleanup": {"other_types": ["No*"]}}).start().wait_left("BillSent")
    r.relay.kill()
    r.configure({"filter": {"include": []}}).start().wait_cleaned()
    assert r.left() == ["BillSent"]
    r.wait_blocked("not_known_published")


@pytest.mark.parametrize("fault", ["recreated", pytest.param("advanced", marks=pytest.mark.full)])
def test_rows_that_another_files_pipeline_has_missed_stay(shared, fault):
    r = shared(over={"filter": {"include": []}}).name_slots("bills").init()
    bills = r.relay_apart(r.another("bills", BILLS))
    outrider(
        "init",
        "--apply",
        "-c",
        bills.config_path,
        "--role",
        r.slot,
        "--dsn",
        r.cluster.dsn(r.dbname),
    )
    bills.start()
    r.start().wait_cleaned()
    r.stop()
    assert bills.stop() == EXIT_OK
    r.wait_free("bills")

    r.emit("BillMissed")
    if fault == "recreated":
        r.sql("SELECT pg_drop_replication_slot(%s)", (r.slot_of("bills"),))
        make_slot(r, "bills")
    advance(r, "bills")
    r.start()
    assert forget_position(bills, "--accept-loss").returncode == EXIT_OK
    bills.start()
    r.wait_cleaned()
    assert r.left() == ["BillMissed"]


@pytest.mark.full
def test_rows_that_the_files_filter_selects_stay_while_the_relay_has_another(shared):
    r = shared().add("bills", BILLS).init()
    r.relay_apart(r.another("bills", {"filter": {"include": ["Other"]}})).start()
    r.start().emit("BillSent")
    r.wait_blocked("not_known_published")
    assert r.left() == ["BillSent"]


def test_a_missing_slot_or_a_lagging_one_of_another_program_holds_it_back(shared):
    r = shared().name_slots("foreign").init()
    make_slot(r, "foreign", dbname="postgres")
    try:
        r.start().emit("OrderEarly")
        r.wait_held("does not exist in this database")
        assert "does not exist" in outrider("doctor", "-c", r.relay.config_path).stdout
    finally:
        r.sql("SELECT pg_drop_replication_slot(%s)", (r.slot_of("foreign"),))
    make_slot(r, "foreign")

    def lags():
        r.sql("SELECT txid_current()")  # A new slot is behind only once some WAL follows it.
        return "has not reached" in r.obstacles().get("other_slot", "")

    wait_until(lags, 40, "the new slot to hold it back", 0.2)
    r.emit("OrderLate")
    r.wait_held("has not reached")
    assert "OrderLate" in r.left()

    def passed():
        advance(r, "foreign")
        return r.left() == []

    wait_until(passed, 40, "the rows to be removed", 0.3)


def test_a_listed_relay_of_another_file_needs_receipts(shared):
    r = shared(over={"filter": {"include": []}}).name_slots("bills").init()
    make_slot(r, "bills")
    r.relay_apart(r.another("bills", BILLS)).start()
    r.start().emit("BillSent")
    assert "keeps no receipts" in r.wait_blocked("not_known_published")["not_known_published"]
    assert r.left() == ["BillSent"]


@pytest.mark.full
def test_an_invalidated_slot_holds_it_back(shared):
    r = shared().name_slots("foreign").init()
    make_slot(r, "foreign")
    r.start().emit("OrderPaid")
    r.cluster.query("ALTER SYSTEM SET max_slot_wal_keep_size = '64MB'")
    r.cluster.reload()

    def invalidated():
        r.sql("SELECT pg_current_xact_id(), pg_switch_wal()")
        r.sql("CHECKPOINT")
        r.wait_confirmed(60)
        return r.sql("SELECT 1 FROM pg_replication_slots WHERE wal_status = 'lost'")

    wait_until(invalidated, 120, "the slot to be invalidated")
    r.wait_held("was invalidated")
    assert r.left() == ["OrderPaid"]


def test_partitions_are_made_while_it_is_held_and_dropped_only_if_all_is_selected(shared):
    table = plain().replace("PRIMARY KEY (id, part)", "PRIMARY KEY (id, created_at)")
    days = f"""{table} PARTITION BY RANGE (created_at);
    CREATE TABLE first PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2020-01-02');
    CREATE TABLE second PARTITION OF outbox FOR VALUES FROM ('2020-01-02') TO ('2020-01-03')"""
    r = shared(days, over={"cleanup": {"method": "drop_partitions", "days_ahead": 1}})
    r.add("bills", BILLS).init()
    holder = r.relay_apart(r.others["bills"]).start()
    obeyed(holder, "pause")
    r.sql("SELECT pg_logical_emit_message(true, 'test', 'ahead of the paused slot')")
    r.start().wait_held("has not reached")
    partitions = (
        "SELECT inhrelid::regclass::text FROM pg_inherits WHERE inhparent = 'outbox'::regclass"
    )
    wait_until(lambda: len(r.sql(partitions)) == 4, 30, "two new partitions")
    r.write("bill", event_type="'BillSent'", created_at="'2020-01-01 12:00'")
    r.write("typo", event_type="'Typo'", created_at="'2020-01-02 12:00'")
    obeyed(holder, "resume")
    wait_until(lambda: ("first",) not in r.sql(partitions), 40, "the first day to be dropped")
    assert "at least 1 rows" in r.wait_blocked("unselected")["unselected"]
    assert r.left() == ["typo"] and r.sent_by("bills", 1) == ["bill"]


def test_a_released_configuration_beside_another_slot_gets_a_warning(init_rig):
    r = init_rig(plain(), over=CLEANING).init()
    r.sql(f"SELECT pg_create_logical_replication_slot('{r.slot}_other', 'pgoutput')")
    try:
        r.start().wait_cleaned()
        assert r.relay.log_text().count("does not wait for slot") == 1
        assert "does not wait for slot" in outrider("doctor", "-c", r.relay.config_path).stdout
    finally:
        r.sql(f"SELECT pg_drop_replication_slot('{r.slot}_other')")
