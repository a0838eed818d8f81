"""A table in doubt is examined: an alarm means a missing row, and holds back only that table."""

import pytest

from support.cleanup import wait_until
from support.rigs.footprint import COLUMNS
from support.rigs.log_messages import GAP_FOUND, GAP_POSSIBLE
from support.rigs.migrating_tenants import HARMFUL, MigratingTenants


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
    wait_until(lambda: r.reported(GAP_FOUND) == set(kinds), 30, "an alarm for each table")
    r.wait_emptied(["good"])
    assert {name: r.left(name) for name in kinds} == r.unsent()


@pytest.mark.parametrize("trigger", [True, False], ids=["trigger", "bare"])
def test_harmless_migrations_raise_nothing_and_are_cleaned_up(tenants, trigger):
    r = tenants(trigger=trigger)
    kinds = ["sign up with an event", "publish next", "overlapping sign-ups"]
    for number, kind in enumerate(kinds):
        r.migrate(kind, str(number))
        r.write(str(number))
    r.wait_emptied(r.names)
    r.write("0")
    r.migrate("column type", "0")
    r.write("0")
    r.wait_emptied(r.names)
    assert r.complaints() == [] and r.unsent() == {}


def test_a_hidden_row_that_is_deleted_at_once_is_not_ruled_out(tenants):
    r = tenants(trigger=False)
    r.sql(
        f"CREATE SCHEMA tenant_a; CREATE TABLE tenant_a.outbox {COLUMNS}; {r.event('a', 1)};"
        f" {r.publishing('a')}"
    )
    r.sql("SELECT pg_stat_force_next_flush()")
    wait_until(lambda: r.reported(GAP_POSSIBLE) == {"a"}, 30, "the table to be named")
    assert r.reported(GAP_FOUND) == set()


def test_a_doubt_that_is_open_at_a_crash_is_raised_again(tenants):
    r = tenants(trigger=False)
    r.relay.freeze()
    r.migrate("seed", "a", HARMFUL)
    with r.locked("a"):
        r.relay.thaw()
        r.wait_confirmed(60)
        r.relay.kill()
    r.start()
    wait_until(lambda: r.reported(GAP_FOUND) | r.reported(GAP_POSSIBLE), 30, "a report")
    r.migrate("sign up with an event", "b")
    r.wait_emptied(["b"])
    assert r.unsent() == {"a": r.left("a")}


def test_a_lock_on_one_new_table_holds_up_no_other(tenants):
    r = tenants(trigger=False, plugin="wal2json")
    r.relay.freeze()
    r.migrate("aside, empty", "locked")
    with r.locked("locked"):
        r.migrate("sign up with an event", "free")
        r.relay.thaw()
        assert r.values(1, timeout_s=10) == list(r.written)
    r.write("locked")
    r.wait_emptied(r.names)
    assert r.complaints() == []
