"""Tables that match a pattern come and go while the relay streams, or while it is down."""

import contextlib

import psycopg2
import pytest

from support.cleanup import wait_until
from support.proofs import PLUGINS
from support.rigs.footprint import COLUMNS, Installed, many_tables
from support.rigs.neighbours import outrider
from support.rigs.positions import stored_position
from support.rigs.relay import EXIT_FATAL
from support.rigs.tenants import Tenants

pytestmark = pytest.mark.usefixtures("reporting")

FAST = {"source": {"watch_interval_ms": 100}}
PLUGIN = pytest.mark.parametrize("plugin", PLUGINS)
TRIGGER = pytest.mark.parametrize("trigger", [True, False], ids=["trigger", "bare"])


@pytest.fixture
def tenants(make):
    return lambda **options: make(Tenants, over=FAST, **options)


def stop_with_checkpoint(r):
    r.wait_confirmed(60)
    wait_until(lambda: stored_position(r).get("catalog"), 60, "the first look to be stored")
    assert r.relay.stop() == 0


def wait_for_gap(r, what):
    def is_reported():
        return any(what in line and "repair --apply" in line for line in r.complaints())

    wait_until(is_reported, 30, f"a warning of {what}, with the command that sends the rows")


@PLUGIN
@TRIGGER
def test_tenants_come_and_go_without_a_stop_or_a_warning(tenants, plugin, trigger):
    r = tenants(plugin=plugin, trigger=trigger).start()
    r.sql(f"{r.creation('a')}; {r.event('a', 1)}")
    r.sql(f"{r.event('a', 2)}; DROP SCHEMA tenant_a CASCADE")
    r.sql(f"{r.creation('b')}; {r.event('b', 3)}; DROP SCHEMA tenant_b CASCADE")
    r.sql(r.creation("c"))
    r.expect([1, 2, 3])
    stop_with_checkpoint(r)
    r.sql(f"{r.event('c', 4)}; DROP SCHEMA tenant_c CASCADE")
    r.sql(f"{r.creation('a')}; {r.event('a', 5)}")
    r.start().sql(r.event("a", 6))
    r.expect(range(1, 7))
    r.wait_confirmed()
    assert r.complaints() == []


@PLUGIN
def test_a_new_tenant_may_have_partitions_or_children(tenants, plugin):
    r = tenants(plugin=plugin).start()
    r.sql(
        f"{r.creation('a')}; CREATE TABLE tenant_a.child () INHERITS (tenant_a.outbox);"
        "INSERT INTO tenant_a.child (payload) VALUES ('1')"
    )
    r.sql(
        f"{r.creation('b', COLUMNS + ' PARTITION BY LIST (part)')};"
        f"CREATE TABLE tenant_b.rest PARTITION OF tenant_b.outbox DEFAULT; {r.event('b', 2)};"
        "DROP SCHEMA tenant_b CASCADE"
    )
    r.expect([1, 2])
    assert not any("missing" in line for line in r.complaints())


def test_a_migration_may_publish_its_table_although_the_trigger_has(tenants):
    r = tenants().start()
    r.sql(f"{r.creation('a')}; {r.event('a', 1)}")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE tenant_a.outbox; {r.event('a', 2)}")
    r.expect([1, 2])
    assert r.complaints() == []


def test_another_sessions_alter_publication_neither_locks_nor_unpublishes_a_tenant(tenants):
    r = tenants()
    r.sql(f"{r.creation('a')}; CREATE PUBLICATION other")
    with contextlib.closing(r.cluster.connect(r.dbname)) as other:
        other.cursor().execute("BEGIN; ALTER PUBLICATION other SET (publish = 'insert')")
        assert r.sql("SELECT 1 FROM pg_locks WHERE relation = 'tenant_a.outbox'::regclass") == []


def test_a_tenant_whose_schema_is_newer_than_the_snapshot_is_published(tenants):
    r = tenants()
    r.sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    r.cluster.query("CREATE SCHEMA tenant_a", dbname=r.dbname)
    r.sql(f"CREATE TABLE tenant_a.outbox {COLUMNS}; {r.event('a', 1)}; COMMIT")
    r.start().expect([1])
    assert r.complaints() == []


def test_a_migration_that_cannot_get_the_publication_fails(tenants):
    r = tenants()
    with contextlib.closing(r.cluster.connect(r.dbname)) as other:
        other.cursor().execute(f"BEGIN; {r.creation('a')}")
        with pytest.raises(psycopg2.errors.QueryCanceled, match="Run this transaction again"):
            r.sql(f"SET LOCAL lock_timeout = '50ms'; {r.creation('b')}; {r.event('b', 1)}")


def test_without_the_trigger_wal2json_skips_no_partition_of_a_dropped_tenant(tenants):
    r = tenants(plugin="wal2json", trigger=False)
    r.sql(r.creation("a", f"{COLUMNS} PARTITION BY LIST (part)"))
    r.sql("CREATE TABLE tenant_a.rest PARTITION OF tenant_a.outbox DEFAULT")
    r.sql(f"CREATE SCHEMA template; CREATE TABLE template.outbox {COLUMNS}")
    r.start().sql(f"INSERT INTO template.outbox DEFAULT VALUES; {r.event('a', 1)}")
    stop_with_checkpoint(r)
    r.sql(f"{r.event('a', 2)}; DROP SCHEMA tenant_a CASCADE")
    assert r.start(wait_ready=False).relay.wait() == EXIT_FATAL
    assert "add tenant_a.rest to source.former_partitions" in r.relay.log_text()


def with_dropped_partition(tenants):
    r = tenants(plugin="wal2json")
    r.sql(r.creation("a", f"{COLUMNS} PARTITION BY LIST (part)"))
    r.sql("CREATE TABLE tenant_a.rest PARTITION OF tenant_a.outbox DEFAULT")
    r.sql(r.creation("b"))
    stop_with_checkpoint(r.start())
    r.sql(f"{r.event('a', 1)}; DROP SCHEMA tenant_a CASCADE")
    return r


def test_a_changed_pattern_keeps_the_backlog_of_a_dropped_partition(tenants):
    r = with_dropped_partition(tenants)
    r.pipeline["outbox"]["exclude_tables"] = ["tenant_x.outbox"]
    r.relay.write_config()
    admin = r.cluster.dsn(r.dbname)
    outrider("init", "-c", r.relay.config_path, "--apply", "--role", r.role, "--dsn", admin)
    r.start().expect([1])


def test_a_crash_that_empties_the_log_skips_no_dropped_partition(tenants):
    r = with_dropped_partition(tenants)
    r.cluster.restart("immediate")
    r.reconnect()
    assert r.start(wait_ready=False).relay.wait() == EXIT_FATAL
    assert "add tenant_a.rest to source.former_partitions" in r.relay.log_text()
    r.pipeline["source"]["former_partitions"] = ["tenant_a.rest"]
    r.relay.write_config()
    r.start().expect([1])


@TRIGGER
def test_a_matching_partition_of_another_table_is_named(tenants, trigger):
    r = tenants(trigger=trigger).start()
    r.sql(
        f"CREATE TABLE everyone {COLUMNS} PARTITION BY LIST (part); CREATE SCHEMA tenant_a;"
        f"CREATE TABLE tenant_a.outbox PARTITION OF everyone DEFAULT; {r.creation('b')}"
    )
    r.sql(r.event("b", 1))
    r.expect([1])
    wait_until(lambda: "tenant_a.outbox" in r.relay.get("/readyz")[1], 30, "the health to name it")
    told = outrider("doctor", "--json", "-c", r.relay.config_path, code=None).stdout
    assert "tenant_a.outbox is a partition" in told


def test_grants_follow_a_table_into_another_schema(tenants):
    r = tenants()
    r.sql(f"{r.creation('a')}; CREATE SCHEMA tenant_b")
    r.sql("ALTER TABLE tenant_a.outbox SET SCHEMA tenant_b")
    assert r.sql(f"SET LOCAL ROLE {r.role}; SELECT count(*) FROM tenant_b.outbox") == [(0,)]


def test_the_trigger_publishes_a_tenant_after_a_crash_has_emptied_its_tables(tenants):
    r = tenants()
    r.cluster.restart("immediate")
    r.reconnect()
    r.sql(f"{r.creation('a')}; {r.event('a', 1)}")
    r.start().expect([1])


@PLUGIN
@TRIGGER
def test_earlier_rows_of_a_table_that_comes_to_match_are_reported(tenants, plugin, trigger):
    r = tenants(plugin=plugin, trigger=trigger)
    r.sql(f"CREATE SCHEMA draft; CREATE TABLE draft.outbox {COLUMNS}")
    r.sql("INSERT INTO draft.outbox (payload) VALUES ('earlier')")
    stop_with_checkpoint(r.start())
    publish = "" if trigger else f"; ALTER PUBLICATION {r.slot} ADD TABLE tenant_a.outbox"
    r.sql(f"ALTER SCHEMA draft RENAME TO tenant_a{publish}")
    r.start().sql("INSERT INTO tenant_a.outbox (payload) VALUES ('1')")
    r.expect([1])
    wait_for_gap(r, "tenant_a.outbox")


@PLUGIN
def test_a_rename_within_the_pattern_is_no_gap(tenants, plugin):
    r = tenants(plugin=plugin).start()
    r.sql(f"{r.creation('m')}; CREATE TABLE tenant_m.child () INHERITS (tenant_m.outbox)")
    for number, (old, new) in enumerate(["mz", "za", "am"]):
        r.sql(f"INSERT INTO tenant_{old}.child (payload) VALUES ('{number}')")
        r.sql(f"ALTER SCHEMA tenant_{old} RENAME TO tenant_{new}")
    r.sql(r.event("m", 3))
    r.expect(range(4))
    stop_with_checkpoint(r)
    assert r.sql("SELECT gaps FROM outrider_ddl.log WHERE gaps <> '[]'") == []
    # wal2json's table filter is renewed for the child.
    assert [line for line in r.complaints() if "FILTER_OUTDATED" not in line] == []


@PLUGIN
def test_rows_written_outside_the_pattern_between_two_renames_arrive_or_are_reported(
    tenants, plugin
):
    r = tenants(plugin=plugin).start()
    r.sql(r.creation("a"))
    r.sql(
        "ALTER SCHEMA tenant_a RENAME TO away; INSERT INTO away.outbox (payload) VALUES ('away');"
        " ALTER SCHEMA away RENAME TO tenant_b"
    )
    r.wait_confirmed(60)
    if r.values() != ["away"]:
        wait_for_gap(r, "tenant_b.outbox")


def test_an_unpublished_tenant_is_named_and_holds_up_no_other(tenants):
    r = tenants(trigger=False).start()
    r.sql(f"CREATE SCHEMA tenant_a; CREATE TABLE tenant_a.outbox {COLUMNS}")
    r.sql("INSERT INTO tenant_a.outbox (payload) VALUES ('earlier')")
    r.sql(f"{r.creation('b')}; {r.event('b', 1)}")
    r.expect([1])
    remedy = f"ALTER PUBLICATION {r.slot} ADD TABLE tenant_a.outbox"
    wait_until(lambda: remedy in r.relay.get("/status")[1], 30, "the remedy in the status")
    assert r.relay.get("/readyz")[0] == 200
    r.sql(remedy)
    wait_for_gap(r, "tenant_a.outbox is relayed from now on")
    assert "tenant_a" not in r.relay.get("/readyz")[1]


@PLUGIN
def test_rows_of_a_tenant_with_other_columns_become_dead_letters(tenants, plugin):
    r = tenants(plugin=plugin).start()
    r.sql(f"{r.creation('a', '(id int, body text)')}; INSERT INTO tenant_a.outbox VALUES (7, 'x')")
    r.sql(f"{r.creation('b')}; {r.event('b', 1)}")
    r.expect([1])
    r.wait_confirmed()
    assert r.sql("SELECT table_name FROM outrider.outbox_dead_letters") == [("tenant_a.outbox",)]
    named = "tenant_a.outbox become dead letters"
    wait_until(lambda: named in r.relay.get("/readyz")[1], 30, "the table in the health")


@pytest.mark.parametrize(
    "plugin, published, trigger",
    [("wal2json", False, False), ("pgoutput", True, False), ("pgoutput", True, True)],
    ids=["wal2json", "published_before", "init_before"],
)
def test_rows_from_before_a_table_was_listed_are_reported(
    cluster, kafka, plugin, published, trigger
):
    layout, names = many_tables(2)
    tables = names if published else names[:1]
    made = Installed(cluster, kafka, layout, tables, plugin=plugin, trigger=trigger, over=FAST)
    with contextlib.closing(made) as r:
        r.pipeline["outbox"]["tables"] = names[:1]
        r.relay.write_config()
        r.start().sql("INSERT INTO outbox_1 (payload) VALUES ('earlier')")
        stop_with_checkpoint(r)
        r.pipeline["outbox"]["tables"] = names
        r.relay.write_config()
        r.start().sql("INSERT INTO outbox_1 (payload) VALUES ('1')")
        r.expect([1])
        wait_for_gap(r, "public.outbox_1 is relayed from now on")
