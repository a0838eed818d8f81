"""Maintenance and migrations that hide no row never stop the relay; changes that do stay loud."""

import functools

import pytest

from support.cleanup import free_port, wait_until
from support.clients.pg_repack import repack
from support.rigs.changing_outbox import CREATE_PUBLICATION, PARTITIONED, PLAIN
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.positions import stored_position
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL
from support.rigs.shipped_sql import run_file

pytestmark = pytest.mark.usefixtures("reporting")

PLUGINS = pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
TRIGGER = pytest.mark.parametrize("trigger", [False, True], ids=["bare", "trigger"])
SWAP = f"ALTER TABLE outbox RENAME TO old; {PLAIN}"
PUBLISH = "ALTER PUBLICATION {slot} ADD TABLE outbox"
USED_COLUMNS = "id, aggregate_type, aggregate_id, event_type, payload"


@pytest.fixture
def outbox(outbox):
    over = {"cleanup": {"retention_ms": 0}, "source": {"watch_interval_ms": 30}}
    return functools.partial(outbox, over=over)


def checked(r):
    """Waits until the relay has checked the catalog as it is now: by a probe, then by a look."""
    starts = set()
    since = r.sql("SELECT clock_timestamp()")[0][0]

    def a_third_check_began():
        assert r.relay.running(), r.relay.log_text()[-3000:]
        starts.update(
            r.cluster.observe(
                "SELECT query_start FROM pg_stat_activity WHERE datname = %s AND query_start > %s"
                " AND application_name = 'outrider_control'"
                " AND query ~ 'SELECT w.lsn|outrider_probe'",
                (r.dbname, since),
            )
        )
        return len(starts) >= 3

    wait_until(a_third_check_began, 30, "three checks of the catalog", 0.005)
    return r


def assert_all_arrive(r, *earlier, may_doubt=False):
    r.write("last")
    checked(r).wait_confirmed(60)
    assert r.arrived() == [*earlier, "last"]
    assert may_doubt or GAP_POSSIBLE not in r.relay.log_text()


def create_slot(r, name, plugin):
    r.sql("SELECT pg_create_logical_replication_slot(%s, %s)", (name, plugin))


@pytest.mark.parametrize(
    "plugin, members, trigger",
    [
        ("wal2json", "TABLE outbox", False),
        ("wal2json", "TABLE outbox", True),
        ("pgoutput", "ALL TABLES", True),
    ],
)
def test_pg_repack_of_a_partition(outbox, plugin, members, trigger):
    r = outbox(PARTITIONED, trigger, plugin=plugin, members=members)
    checked(r.start()).write("first")
    repack(r.cluster, r.dbname, "--table", "app.child")
    assert_all_arrive(r, "first", may_doubt=not trigger)


def test_a_copy_named_as_pg_squeeze_names_it_is_no_partition(outbox):
    r = checked(outbox(PARTITIONED, plugin="wal2json").start())
    r.write("first")
    ((oid,),) = r.sql("SELECT 'child'::regclass::oid")
    r.sql(f"CREATE TABLE tmp_{oid} AS TABLE child; DROP TABLE tmp_{oid}")
    assert_all_arrive(r, "first")


@TRIGGER
@pytest.mark.parametrize(
    "migration",
    [
        f"BEGIN; {SWAP}; SAVEPOINT s; {PUBLISH}; RELEASE s; COMMIT",
        "DROP PUBLICATION {slot}; " + CREATE_PUBLICATION.replace("{members}", "TABLE outbox"),
    ],
    ids=["savepoint", "publication"],
)
def test_an_atomic_migration_does_not_stop_the_relay(outbox, migration, trigger):
    r = checked(outbox(trigger=trigger).start())
    r.write("first")
    r.sql(migration.format(slot=r.slot))
    assert_all_arrive(r, "first", may_doubt=not trigger)


def test_a_swap_for_a_table_that_was_published_beforehand(outbox):
    r = checked(outbox().start())
    r.sql("CREATE TABLE next (LIKE outbox INCLUDING ALL)")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE next")
    r.sql("ALTER TABLE outbox RENAME TO old; ALTER TABLE next RENAME TO outbox")
    assert_all_arrive(r)
    assert r.gaps() == []


@PLUGINS
def test_another_owner_and_back_without_the_trigger(outbox, plugin):
    r = checked(outbox(plugin=plugin).start())
    r.sql("ALTER TABLE outbox OWNER TO pg_monitor")
    checked(r).sql("ALTER TABLE outbox OWNER TO postgres; ALTER TABLE outbox OWNER TO pg_monitor")
    checked(r).wait_confirmed(60)
    wait_until(lambda: stored_position(r).get("catalog"), 60, "a stored checkpoint")
    assert r.relay.stop() == 0
    r.sql("ALTER TABLE outbox OWNER TO postgres")
    assert_all_arrive(r.start(), may_doubt=plugin == "wal2json")


@PLUGINS
def test_what_the_trigger_cannot_record_does_not_break_its_log(outbox, plugin):
    r = checked(outbox(trigger=True, plugin=plugin).start())
    r.sql(f"CREATE ROLE {r.slot} SUPERUSER; ALTER TABLE outbox OWNER TO {r.slot}")
    r.sql(f"ALTER PUBLICATION {r.slot} OWNER TO {r.slot}; ALTER SCHEMA app OWNER TO {r.slot}")
    r.sql(f"REASSIGN OWNED BY {r.slot} TO postgres; DROP ROLE {r.slot}")
    r.sql("BEGIN ISOLATION LEVEL SERIALIZABLE; ALTER TABLE outbox ADD more int")
    r.sql("ALTER TABLE outbox ALTER more TYPE bigint; COMMIT")
    assert_all_arrive(r)
    assert r.gaps() == []
    assert r.sql("SELECT count(DISTINCT complete_since) FROM outrider_ddl.log") == [(1,)]


def test_a_column_list_stops_the_relay_only_if_it_omits_a_used_column(outbox):
    r = checked(outbox(trigger=True).start())
    publish = f"ALTER PUBLICATION {r.slot} SET TABLE outbox"
    r.sql(f"{publish} ({USED_COLUMNS})")
    assert_all_arrive(r)
    assert r.gaps() == []
    r.sql(f"{publish} ({USED_COLUMNS.replace(', event_type', '')})")
    assert r.relay.wait() == EXIT_FATAL
    assert "left out column event_type" in r.relay.log_text()


@PLUGINS
def test_a_failed_first_start_beside_an_older_slot_raises_no_alarm(outbox, victim_postgres, plugin):
    victim_postgres.query("SELECT pg_create_logical_replication_slot('older', 'pgoutput')")
    r = outbox(plugin=plugin)
    create_slot(r, r.slot, plugin)
    r.write("first")
    brokers = r.pipeline["kafka"]["bootstrap_servers"]
    r.pipeline["kafka"]["bootstrap_servers"] = f"127.0.0.1:{free_port()}"
    r.relay.write_config()
    r.start(wait_ready=False)
    decoded = "SELECT FROM pg_stat_replication_slots WHERE slot_name = %s AND total_txns > 0"
    wait_until(lambda: r.cluster.observe(decoded, (r.slot,)), 30, "the slot to be read")
    r.relay.kill()
    r.pipeline["kafka"]["bootstrap_servers"] = brokers
    r.relay.write_config()
    assert_all_arrive(r.start(), "first")
    assert r.gaps() == []


@pytest.mark.parametrize(
    "plugin, hide, table, undo",
    [
        ("pgoutput", "ALTER PUBLICATION {slot} DROP TABLE outbox", "outbox", PUBLISH),
        (
            "wal2json",
            "ALTER TABLE outbox RENAME TO away",
            "away",
            "ALTER TABLE away RENAME TO outbox",
        ),
    ],
    ids=["unpublished", "renamed"],
)
def test_rows_hidden_before_the_very_first_start_are_reported(outbox, plugin, hide, table, undo):
    r = outbox(plugin=plugin)
    create_slot(r, r.slot, plugin)
    r.sql(hide.format(slot=r.slot))
    row = r.write("hidden", table)
    r.sql(undo.format(slot=r.slot))
    r.start().relay.wait_for_log(GAP_POSSIBLE)
    assert any(gap.covers(row) for gap in r.gaps())


def test_without_checkpoints_another_slot_does_not_excuse_a_recreated_publication(outbox):
    r = outbox()
    create_slot(r, "other", "pgoutput")
    create_slot(r, r.slot, "pgoutput")
    r.pipeline["delivery"] = {"witness": False}
    r.relay.write_config()
    r.start().write("first")
    r.wait_confirmed()
    r.relay.stop()
    after = len(r.relay.log_text())
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    row = r.write("hidden")
    create = CREATE_PUBLICATION.format(slot=r.slot, members="TABLE outbox")
    r.sql(f"DROP PUBLICATION {r.slot}; {create}")
    r.start().relay.wait_for_log(GAP_POSSIBLE, after=after)
    assert any(gap.covers(row) for gap in r.gaps())


def change_while_disconnected(r, statement):
    r.relay.freeze()
    r.sql(
        "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity"
        " WHERE datname = current_database() AND application_name LIKE 'outrider%'"
    )
    r.sql(statement)
    r.relay.thaw()


@pytest.mark.parametrize(
    "statement",
    ["ALTER TABLE child SET UNLOGGED", "ALTER PUBLICATION {slot} SET (publish = 'update')"],
    ids=["unlogged", "publish"],
)
def test_a_reconnect_does_not_wait_out_a_change_that_hides_rows(outbox, statement):
    r = checked(outbox(PARTITIONED).start())
    change_while_disconnected(r, statement.format(slot=r.slot))
    assert r.relay.wait() == EXIT_CONFIGURATION
    assert "rows written since may never arrive" in r.relay.log_text()


@TRIGGER
def test_a_reconnect_waits_for_a_missing_table_and_then_accounts_for_its_rows(outbox, trigger):
    r = checked(outbox(trigger=trigger, plugin="wal2json").start())
    change_while_disconnected(r, "ALTER TABLE outbox RENAME TO away")
    wait_until(lambda: "does not exist" in r.relay.get("/readyz")[1], 30, "the cause")
    row = r.write("meanwhile", "away")
    r.sql("ALTER TABLE away RENAME TO outbox")
    if trigger:
        assert_all_arrive(r, "meanwhile")
    else:
        r.relay.wait_for_log(GAP_POSSIBLE)
        assert any(gap.covers(row) for gap in r.gaps())


def test_revoked_monitoring_functions_are_done_without(outbox):
    r = outbox()
    role = r.slot
    r.sql(f"CREATE ROLE {role} LOGIN REPLICATION")
    r.cluster.install_dead_letters(r.dbname, role)
    r.sql("REVOKE EXECUTE ON FUNCTION pg_walfile_name, pg_control_system FROM PUBLIC")
    r.pipeline["source"]["dsn"] = r.cluster.dsn(r.dbname, role)
    r.relay.write_config()
    assert_all_arrive(r.start())
    r.sql("REVOKE SELECT ON pg_stat_replication FROM PUBLIC")
    r.sql("REVOKE EXECUTE ON FUNCTION pg_stat_get_wal_senders FROM PUBLIC")
    r.relay.wait_for_log("without asking for the walsender's state")
    assert_all_arrive(r, "last")
    assert r.relay.metric("outbox_source_losses_total") == 0
    r.relay.stop()
    r.sql(f"DROP OWNED BY {role}; DROP ROLE {role}")


def test_the_relay_leaves_while_it_counts_as_a_synchronous_standby(outbox):
    r = checked(outbox().start())
    r.sql("SET synchronous_commit = local")
    r.cluster.set("synchronous_standby_names", "*")
    wait_until(lambda: "synchronous" in r.relay.get("/readyz")[1], 30, "the cause")
    wait_until(lambda: not r.cluster.walsender_pids(), 30, "the walsender to end")
    r.write("meanwhile")
    r.cluster.set("synchronous_standby_names", None)
    assert_all_arrive(r, "meanwhile")
    assert "never arrive" not in r.relay.log_text()


@PLUGINS
def test_the_documented_rename_raises_no_alarm_with_the_trigger(outbox, plugin):
    r = checked(outbox(trigger=True, plugin=plugin).start())
    r.write("before")
    r.wait_confirmed(60)
    assert r.relay.stop() == 0
    r.sql("ALTER TABLE outbox RENAME TO events")
    r.write("meanwhile", "events")
    names = {"slot": r.slot, "publication": r.slot, "schema": "app", "table": "events"}
    run_file(r.cluster, r.dbname, "event_trigger.sql", **names)
    r.relay.close()
    r.pipeline["outbox"]["tables"] = ["app.events"]
    r.relay = r.another_relay()
    checked(r.start()).wait_confirmed(60)
    assert r.arrived() == ["before", "meanwhile"]
    assert "missing" not in r.relay.log_text()


@TRIGGER
def test_no_statement_is_offered_for_the_rows_of_an_attached_table(outbox, trigger):
    r = outbox(PARTITIONED, trigger=trigger, plugin="pgoutput")
    r.sql("CREATE TABLE loaded (LIKE outbox INCLUDING ALL); INSERT INTO loaded (part) VALUES (1)")
    checked(r.start())
    r.sql("ALTER TABLE outbox ATTACH PARTITION loaded FOR VALUES IN (1)")
    r.relay.wait_for_log("cannot rule out missing rows")
    assert "age(xmin)" not in r.relay.log_text()


# The built-in age(), except that a look which has called it waits for an advisory lock.
PAUSING_AGE = """
ALTER FUNCTION pg_catalog.age(xid) RENAME TO built_in_age;
CREATE FUNCTION pg_catalog.age(xid) RETURNS int STABLE STRICT LANGUAGE plpgsql AS $$
DECLARE
  answer int := pg_catalog.built_in_age($1);
BEGIN
  IF current_query() ~ 'SELECT w.lsn' THEN PERFORM pg_advisory_xact_lock_shared(1); END IF;
  RETURN answer;
END $$"""
PAUSED = """SELECT FROM pg_locks JOIN pg_database d ON d.oid = database
WHERE datname = current_database() AND locktype = 'advisory' AND objid = 1 AND NOT granted"""


def test_a_table_that_is_attached_just_after_a_look_first_calls_age_is_noticed(outbox):
    """age() counts from its first call, which the planner can make before the snapshot is taken."""
    r = outbox(PARTITIONED, trigger=False, plugin="pgoutput")
    r.sql("CREATE TABLE loaded (LIKE outbox INCLUDING ALL); INSERT INTO loaded (part) VALUES (1)")
    r.sql(PAUSING_AGE)
    checked(r.start())
    r.sql("SELECT pg_advisory_lock(1)")
    wait_until(lambda: r.sql(PAUSED), 30, "a look that has called age()", 0.005)
    r.sql("SELECT pg_current_xact_id()")  # From here on, transactions have a negative age.
    r.sql("ALTER TABLE outbox ATTACH PARTITION loaded FOR VALUES IN (1)")
    r.sql("SELECT pg_advisory_unlock(1)")
    r.relay.wait_for_log("partitions of outbox table")
    r.relay.wait_for_log(GAP_POSSIBLE, 3)


@pytest.mark.parametrize(
    "removal", [f"DROP TABLE outbox; {PLAIN}", "TRUNCATE outbox"], ids=["drop", "truncate"]
)
@pytest.mark.parametrize("committed", [False, True], ids=["open", "committed"])
def test_a_table_that_is_emptied_meanwhile_does_not_pass_for_whole(outbox, removal, committed):
    r = checked(outbox(trigger=True, members="ALL TABLES").start())
    r.relay.freeze()
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish = 'truncate')")
    r.write("hidden")
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish = 'insert')")
    r.sql(removal if committed else f"BEGIN; {removal}")
    r.relay.thaw()
    r.relay.wait_for_log(GAP_POSSIBLE)
