"""The event trigger acts on outboxes alone, and nobody without rights on one can mislead it."""

import contextlib
import subprocess

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.footprint import (
    COLUMNS,
    Installed,
    added_by_trigger,
    counting_cluster,
    many_partitions,
    many_tables,
    many_tenants,
)
from support.rigs.log_messages import GAP_POSSIBLE
from support.servers.postgres_cluster import PostgresCluster

INHERITED = f"CREATE TABLE outbox {COLUMNS}"
ISOLATION = pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
FAST = {"source": {"watch_interval_ms": 100}}
TRIGGER_STATE = """SELECT (SELECT array_agg(id ORDER BY id) FROM outrider_ddl.log),
  (SELECT last_value FROM outrider_ddl.log_id_seq), outrider_ddl.epoch(),
  (SELECT array_agg(oid ORDER BY oid) FROM pg_publication_rel WHERE prrelid = 'child'::regclass)"""


@pytest.fixture(scope="module")
def cluster():
    with counting_cluster() as made:
        made.query("CREATE ROLE guest LOGIN")
        yield made


@pytest.fixture
def installed(cluster, kafka):
    with contextlib.ExitStack() as stack:

        def make(layout=INHERITED, tables=("public.outbox",), **options):
            r = Installed(cluster, kafka, layout, tables, over=FAST, **options)
            return stack.enter_context(contextlib.closing(r))

        yield make


def with_child(r):
    r.sql("CREATE TABLE child () INHERITS (outbox)")
    return r


def session(r, user=None):
    return contextlib.closing(r.cluster.connect(r.dbname, user))


@pytest.mark.parametrize(
    "make, count",
    [(many_tables, 1), (many_tables, 200), (many_partitions, 1_000), (many_tenants, 20)],
    ids=["1_table", "200_tables", "1000_partitions", "pattern"],
)
def test_other_ddl_costs_few_buffers_and_locks_no_outbox(installed, make, count):
    added = added_by_trigger(installed(*make(count)))
    print("buffers added:", *(f"{count:4} {ddl}" for ddl, count in added.items()), sep="\n")
    assert max(added.values()) <= 50


@ISOLATION
def test_a_role_without_rights_can_neither_move_nor_silence_the_trigger(installed, level):
    r = with_child(installed()).start()
    r.sql(f"GRANT CREATE ON DATABASE {r.dbname} TO guest")
    before = r.sql(TRIGGER_STATE)
    with session(r, "guest") as guest, session(r, "guest") as second:
        run = guest.cursor().execute
        run("CREATE SCHEMA mine; CREATE PUBLICATION mine")
        run(f"BEGIN ISOLATION LEVEL {level}; SELECT 1")
        second.cursor().execute("CREATE TABLE mine.newer (a int)")
        run("SET outrider_ddl.nested = ''; SET outrider_ddl.released = 'on'")
        run("CREATE TEMP TABLE t (a int); ALTER TABLE t ADD b int -- set unlogged")
        run("ALTER TABLE mine.newer SET UNLOGGED; ALTER PUBLICATION mine SET (publish = 'insert')")
        run("COMMIT")
    assert r.sql(TRIGGER_STATE) == before
    r.sql("INSERT INTO child (payload) VALUES ('1')")
    r.expect([1])
    assert r.complaints() == []


def test_set_unlogged_of_another_table_locks_no_child(installed):
    r = with_child(installed())
    r.sql("CREATE TABLE staging (a int)")
    r.sql("BEGIN; ALTER TABLE staging SET UNLOGGED")
    assert r.sql("SELECT mode FROM pg_locks WHERE relation = 'child'::regclass") == []


@pytest.mark.parametrize(
    "disguise",
    [
        "DO $$ BEGIN ALTER TABLE outbox /* outrider_ddl.add_children( */ SET {}; END $$",
        "SET outrider_ddl.nested = 'on'; ALTER TABLE outbox SET {}",
    ],
    ids=["comment", "setting"],
)
def test_no_disguise_hides_rows_from_the_log(installed, disguise):
    r = installed(plugin="wal2json")
    r.sql(f"DROP PUBLICATION {r.slot}; GRANT SELECT ON outbox TO {r.role}")
    r.start().insert("1")
    r.expect([1])
    hide, undo = disguise.format("UNLOGGED"), disguise.format("LOGGED")
    r.sql(f"{hide}; INSERT INTO outbox (payload) VALUES ('hidden'); {undo}")
    r.relay.wait_for_log(GAP_POSSIBLE)
    assert "public.outbox was unlogged" in r.relay.log_text()


@ISOLATION
def test_harmless_ddl_raises_no_alarm_at_any_isolation_level(installed, level):
    r = installed().start()
    r.sql(f"SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL {level}")
    publication = f"ALTER PUBLICATION {r.slot}"
    r.sql(f"{publication} DROP TABLE outbox; {publication} ADD TABLE outbox")
    r.sql("CREATE TABLE child () INHERITS (outbox); INSERT INTO child (payload) VALUES ('1')")
    r.sql(f"{publication} ADD TABLE child; INSERT INTO child (payload) VALUES ('2')")
    r.expect([1, 2])
    assert r.complaints() == []


@ISOLATION
def test_ddl_on_a_child_that_is_newer_than_the_snapshot_is_noticed(installed, level):
    r = installed(plugin="wal2json")
    r.sql(f"DROP PUBLICATION {r.slot}")
    r.start().insert("1")
    r.expect([1])
    with session(r) as old:
        run = old.cursor().execute
        run(f"BEGIN ISOLATION LEVEL {level}; SELECT 1")
        with_child(r).sql("INSERT INTO child (payload) VALUES ('2')")
        r.expect([1, 2])
        run("ALTER TABLE child SET UNLOGGED; INSERT INTO child (payload) VALUES ('hidden')")
        run("ALTER TABLE child SET LOGGED; COMMIT")
    r.relay.wait_for_log("unlogged")


@ISOLATION
def test_overlapping_changes_of_other_publications_leave_a_child_published(installed, level):
    r = with_child(installed()).start()
    r.sql("CREATE PUBLICATION first; CREATE PUBLICATION second")
    with session(r) as old:
        old.cursor().execute(f"BEGIN ISOLATION LEVEL {level}; SELECT 1")
        r.sql("ALTER PUBLICATION first SET (publish = 'insert')")
        old.cursor().execute("ALTER PUBLICATION second SET (publish = 'insert'); COMMIT")
    r.sql("INSERT INTO child (payload) VALUES ('1')")
    r.expect([1])
    assert r.complaints() == []


def test_an_owners_other_ddl_in_a_snapshot_leaves_the_log_complete(installed):
    r = installed()
    before = r.sql("SELECT outrider_ddl.epoch()")
    r.sql("SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    r.sql("CREATE TABLE empty (); CREATE TABLE other (a int)")
    r.sql("BEGIN; ALTER TABLE other ALTER a SET NOT NULL; ROLLBACK")
    r.sql("ALTER TABLE other ADD b int")
    assert r.sql("SELECT outrider_ddl.epoch()") == before


def test_overlapping_serializable_migrations_both_commit(installed):
    r = installed(*many_tables(2)).start()
    with session(r) as first, session(r) as second:
        for connection, table in ((first, "outbox"), (second, "outbox_1")):
            connection.cursor().execute(
                f"BEGIN ISOLATION LEVEL SERIALIZABLE; ALTER TABLE {table} OWNER TO guest"
            )
        for connection in (first, second):
            connection.cursor().execute("COMMIT")
    r.insert("1")
    r.expect([1])
    assert r.complaints() == []


def test_a_published_child_cannot_be_made_unlogged(installed):
    with pytest.raises(psycopg2.errors.ObjectNotInPrerequisiteState):
        with_child(installed()).sql("ALTER TABLE child SET UNLOGGED")


def test_init_forgets_a_table_that_was_unlisted_and_dropped(installed):
    r = installed(*many_tables(2))
    r.sql("DROP TABLE outbox_1")
    r.pipeline["outbox"]["tables"] = ["public.outbox"]
    r.init()
    assert r.sql("SELECT table_name FROM outrider_ddl.watched") == [("outbox",)]


def test_a_dump_restored_into_a_younger_cluster_raises_no_alarm(installed, cluster, kafka):
    for _ in range(3):
        cluster.query("SELECT pg_logical_emit_message(false, 'age', ''), pg_switch_wal()")
    old = installed()
    burn = "DO $$ BEGIN FOR i IN 1..{} LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$"
    old.sql(burn.format(2_000))
    for action in ("DROP", "ADD"):
        old.sql(f"ALTER PUBLICATION {old.slot} {action} TABLE outbox")
    ((last_xid,),) = old.sql("SELECT pg_current_xact_id()::text::int")
    dump = [cluster._tool("pg_dump"), cluster.dsn(old.dbname)]
    script = subprocess.run(dump, capture_output=True, text=True, check=True).stdout
    with PostgresCluster(dead_letters=False) as young:
        young.query(f"CREATE ROLE {old.role} LOGIN REPLICATION")
        young.psql(script)
        old.pipeline["source"]["dsn"] = young.dsn("postgres", old.role)
        old.relay.write_config()
        old.start()
        young.query("INSERT INTO outbox (payload) VALUES ('1')")
        old.expect([1])
        is_its_own = "SELECT position <= pg_current_wal_lsn() FROM outrider.receipt_pipelines"
        wait_until(lambda: young.query(is_its_own) == [(True,)], 30, "a position of this server")
        young.query(burn.format(last_xid))
        young.query("ALTER TABLE outbox OWNER TO pg_monitor")
        wait_until(
            lambda: not old.relay.running() or "hid no row" in old.relay.log_text(), 30, "a look"
        )
        assert old.relay.stop() == 0 and old.complaints() == []
