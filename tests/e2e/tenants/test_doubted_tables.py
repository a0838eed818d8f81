"""A doubt is a possible gap, which holds back only its table. A sign-up as documented has none."""

import pytest

from support.cleanup import wait_until
from support.rigs.footprint import COLUMNS
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.migrating_tenants import HARMFUL, MigratingTenants
from support.rigs.positions import stored_position
from support.rigs.relay import EXIT_FATAL

pytestmark = pytest.mark.usefixtures("reporting")

AWAY = {"away": ["ALTER TABLE {table} RENAME TO away", "INSERT INTO {schema}.away {row}"]}
BACK = "ALTER TABLE tenant_a.away RENAME TO outbox"
SKIPPED = "looks like the outbox"


@pytest.fixture
def tenants(make):
    return lambda **options: make(MigratingTenants, **options).start_cleaning()


def test_rows_from_before_alter_publication_are_an_alarm_and_hold_back_no_other_table(tenants):
    r = tenants(trigger=False)
    r.migrate("sign up", "good")
    r.migrate("sign up", "rebuild")
    r.write("rebuild")
    r.wait_emptied(["rebuild"])
    kinds = {"seed": "seed", "copy": "create table as", "aside": "aside", "rebuild": "rebuild"}
    for name, kind in kinds.items():
        r.write("good")
        r.migrate(kind, name, HARMFUL)
    wait_until(lambda: r.reported(GAP_POSSIBLE) == set(kinds), 30, "an alarm for each table")
    r.wait_emptied(["good"])
    assert {name: r.left(name) for name in kinds} == r.unsent()


@pytest.mark.parametrize("trigger", [True, False], ids=["trigger", "bare"])
def test_harmless_migrations_raise_nothing_and_are_cleaned_up(tenants, trigger):
    r = tenants(trigger=trigger)
    kinds = ["sign up with an event", "publish next", "overlapping sign-ups"]
    for number, kind in enumerate(kinds):
        r.migrate(kind, str(number))
        if kind == "publish next" and not trigger:
            r.wait_relayed(str(number))  # Only an empty table shows that no row came in between.
        r.write(str(number))
    r.wait_emptied(r.names)
    r.write("0")
    r.migrate("column type", "0")
    r.write("0")
    r.wait_emptied(r.names)
    assert r.reported(GAP_POSSIBLE) == set() and r.unsent() == {}
    assert [line for line in r.complaints() if "tenant_1.outbox is not in" not in line] == []


def test_a_hidden_row_that_is_deleted_at_once_is_not_ruled_out(tenants):
    r = tenants(trigger=False)
    r.sql(
        f"CREATE SCHEMA tenant_a; CREATE TABLE tenant_a.outbox {COLUMNS}; {r.event('a', 1)};"
        f" {r.publishing('a')}"
    )
    wait_until(lambda: r.reported(GAP_POSSIBLE) == {"a"}, 30, "the table to be named")


def test_a_doubt_that_is_open_at_a_crash_stays_open(tenants):
    r = tenants(trigger=False)
    r.relay.freeze()
    r.migrate("seed", "a", HARMFUL)
    with r.locked("a"):
        r.relay.thaw()
        r.wait_confirmed(60)
        r.relay.kill()
    r.start()
    wait_until(lambda: r.relay.metric("outbox_gaps"), 30, "the gap")
    r.migrate("sign up with an event", "b")
    r.wait_emptied(["b"])
    assert r.unsent() == {"a": r.left("a")}


def test_a_lock_on_one_new_table_holds_up_no_other(tenants):
    r = tenants(trigger=False, plugin="wal2json")
    r.relay.freeze()
    r.migrate("sign up", "locked")
    with r.locked("locked"):
        r.migrate("sign up with an event", "free")
        r.relay.thaw()
        assert r.values(1, timeout_s=10) == list(r.written)
    r.write("locked")
    r.wait_emptied(r.names)
    assert r.complaints() == []


def expect_sent_or_kept(r):
    """The rows of tenant a arrive, or are reported and outlive a clean-up of another table."""
    if "a" in (unsent := r.unsent()):
        wait_until(lambda: "a" in r.reported(GAP_POSSIBLE), 30, "a report")
        r.migrate("sign up with an event", "later")
        r.wait_emptied(["later"])
        assert unsent["a"] <= r.left("a")


def with_tenant_a(r):
    r.migrate("sign up with an event", "a")
    r.wait_emptied(["a"])
    return r


def test_the_slot_passes_no_skipped_row_before_the_checkpoint_knows_that_its_table_left(
    tenants, kafka
):
    r = with_tenant_a(tenants(trigger=False, over={"source": {"status_interval_ms": 50}}))
    kafka.freeze()
    try:
        r.migrate("away", "a", AWAY)
        ((end,),) = r.sql("SELECT pg_current_wal_lsn()::text")
        slot = "FROM pg_replication_slots, pg_stat_replication WHERE pid = active_pid"
        passed = f"SELECT confirmed_flush_lsn >= %s {slot} AND slot_name = %s AND write_lsn >= %s"
        assert wait_until(lambda: r.sql(passed, (end, r.slot, end)), 30, "a status") == [(False,)]
        r.relay.kill()
    finally:
        kafka.thaw()
    r.sql(BACK)
    expect_sent_or_kept(r.start())


def test_the_doubt_about_one_table_does_not_hide_that_another_was_away(tenants):
    r = with_tenant_a(tenants(trigger=False))
    r.relay.freeze()
    r.migrate("seed", "locked", HARMFUL)
    with r.locked("locked"):
        r.relay.thaw()
        wait_until(lambda: "tenant_locked" in str(stored_position(r)["catalog"]), 30, "its gap")
        r.migrate("away", "a", AWAY)
        r.relay.wait_for_log(SKIPPED)
        r.wait_confirmed(60)
        r.relay.kill()
    r.sql(BACK)
    expect_sent_or_kept(r.start())


@pytest.mark.parametrize("running", [True, False], ids=["running", "stopped"])
def test_under_wal2json_a_tenant_with_another_name_stops_no_other(tenants, running):
    r = with_tenant_a(tenants(trigger=False, plugin="wal2json"))
    if not running:
        assert r.relay.stop() == 0
    r.migrate("away", "a", AWAY)
    r.sql(BACK)
    expect_sent_or_kept(r if running else r.start())


def test_under_wal2json_a_tenant_that_is_filled_and_renamed_at_birth_is_in_doubt(tenants):
    r = tenants(trigger=False, plugin="wal2json")
    born = (
        "CREATE SCHEMA aside; CREATE TABLE aside.outbox {columns}; INSERT INTO aside.outbox {row};"
        " ALTER SCHEMA aside RENAME TO {schema}; {publish}"
    )
    r.migrate("born", "a", {"born": [born]})
    expect_sent_or_kept(r)


def test_a_plain_successor_does_not_excuse_the_rows_of_a_dropped_partition(tenants):
    r = tenants(trigger=False, plugin="wal2json")
    r.sql(
        f"{r.creation('a', COLUMNS + ' PARTITION BY LIST (part)')};"
        "CREATE TABLE tenant_a.rest PARTITION OF tenant_a.outbox DEFAULT"
    )
    r.write("a")
    r.wait_emptied(["a"])
    assert r.relay.stop() == 0
    r.write("a")
    r.sql(f"DROP SCHEMA tenant_a CASCADE; {r.creation('a')}")
    for _ in range(2):
        assert r.start(wait_ready=False).relay.wait() == EXIT_FATAL


def test_a_partitioned_table_is_whole_at_the_first_start_and_after_a_restart(make):
    layout = (
        f"CREATE SCHEMA tenant_a; CREATE TABLE tenant_a.outbox {COLUMNS} PARTITION BY LIST (part);"
        " CREATE TABLE tenant_a.rest PARTITION OF tenant_a.outbox DEFAULT"
    )
    r = make(MigratingTenants, layout=layout, trigger=False, plugin="wal2json")
    r.migrate("grant", "a")
    r.start_cleaning().relay.wait_for_log("no row was missed")
    assert r.relay.stop() == 0
    r.migrate("grant", "a")
    r.start()
    wait_until(lambda: r.relay.log_text().count("no row was missed") == 2, 30, "a second verdict")
    assert r.complaints() == []
