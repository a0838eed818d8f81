"""DDL on the outbox, with and without the event trigger: rows arrive, or are reported and kept."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.changing_outbox import (
    CREATE_PUBLICATION,
    INHERITED,
    PARTITIONED,
    PLAIN,
)
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.polled import PolledRig
from support.rigs.positions import store_position, stored_position
from support.rigs.relay import EXIT_FATAL, binary, environment
from support.rigs.shipped_sql import run_file

pytestmark = pytest.mark.usefixtures("reporting")

PLUGINS = pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
NO_CLEANUP = {"cleanup": {"retention_ms": 0}}
#: No periodic look comes to the rescue.
NO_LOOKS = {**NO_CLEANUP, "source": {"watch_interval_ms": 60_000}}


def command(r, *arguments):
    done = subprocess.run(
        [binary(), *arguments, "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
        env=environment(),
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def relayed(r):
    """What a consumer finds once the slot has passed everything written."""
    r.wait_confirmed(60)
    return r.arrived()


def stop_after_cleaning(r):
    r.start().wait_cleaned()
    # A relay that sends a leftover marker cannot tell whether older rows were hidden or sent.
    r.wait_confirmed(60)
    assert r.relay.stop() == 0


def write_under_another_schema_name(r):
    r.sql("ALTER SCHEMA app RENAME TO moved")
    row = r.write("between", "moved.outbox")
    r.sql("ALTER SCHEMA moved RENAME TO app")
    return row


def assert_reported_and_kept(r, row):
    r.start().wait_cleaned()
    assert row.payload not in r.arrived()
    assert row.payload in r.left(), "the only copy was deleted"
    assert any(gap.covers(row) for gap in r.gaps())


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_swap_for_a_partitioned_table_reopens_the_wal2json_stream(outbox, guarantee):
    r = outbox(plugin="wal2json", over={**NO_LOOKS, "delivery": {"guarantee": guarantee}}).start()
    r.write("0")
    r.sql(f"LOCK TABLE outbox; ALTER TABLE outbox RENAME TO old; {PARTITIONED}")
    r.singles(10)
    assert relayed(r) == [str(number) for number in range(11)]


@pytest.mark.parametrize(
    "plugin, trigger, router",
    [("pgoutput", False, "native"), ("pgoutput", False, "debezium"), ("wal2json", True, "native")],
)
def test_rows_arrive_although_the_schema_had_another_name(outbox, plugin, trigger, router):
    r = outbox(plugin=plugin, trigger=trigger, over=NO_CLEANUP)
    if router == "debezium":
        r.pipeline["route"] = {"router": router}
        r.pipeline["debezium"] = {
            "properties": {
                "topic.prefix": "app",
                "key.converter": "org.apache.kafka.connect.storage.StringConverter",
                "value.converter": "org.apache.kafka.connect.storage.StringConverter",
                "transforms": "outbox",
                "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
                "transforms.outbox.table.field.event.key": "aggregate_id",
                "transforms.outbox.route.by.field": "aggregate_type",
                "transforms.outbox.route.topic.replacement": r.topic,
            }
        }
        r.relay.write_config()
    r.start().wait_confirmed(60)
    # Without a stored look, an older slot on the server makes the new publication look altered.
    wait_until(lambda: stored_position(r).get("catalog"), 60, "the first look to be stored")
    assert r.relay.stop() == 0
    write_under_another_schema_name(r)
    r.start().write("after")
    assert relayed(r) == ["between", "after"]
    assert r.gaps() == []


def test_a_renamed_schema_holds_back_the_cleanup_under_wal2json(outbox):
    r = outbox(plugin="wal2json")
    stop_after_cleaning(r)
    assert_reported_and_kept(r, write_under_another_schema_name(r))


@PLUGINS
def test_inheritance_children_are_snapshotted_relayed_and_cleaned(outbox, plugin):
    r = outbox(INHERITED, plugin=plugin, over={"source": {"snapshot": "initial"}})
    r.sql("""CREATE FUNCTION route() RETURNS trigger LANGUAGE plpgsql AS $$
             BEGIN INSERT INTO child VALUES (NEW.*); RETURN NULL; END $$;
             CREATE TRIGGER route BEFORE INSERT ON outbox FOR EACH ROW
             WHEN (NEW.payload <> 'marker') EXECUTE FUNCTION route()""")
    r.insert("older")
    r.start().wait_cleaned()
    r.insert("newer")
    assert relayed(r) == ["older", "newer"]
    wait_until(lambda: r.left() == set(), 60, "the child to be cleaned")


def test_a_child_that_is_listed_too_is_snapshotted_once(outbox):
    tables = {"tables": ["app.outbox", "app.child"]}
    r = outbox(INHERITED, over={**NO_CLEANUP, "source": {"snapshot": "initial"}, "outbox": tables})
    r.sql("ALTER TABLE child ADD PRIMARY KEY (id)")
    r.write("older", "child")
    r.start().write("newer", "child")
    assert relayed(r) == ["older", "newer"]


@pytest.mark.parametrize("plugin, trigger", [("wal2json", False), ("pgoutput", True)])
def test_a_child_created_in_the_middle_of_a_transaction_is_followed(outbox, plugin, trigger):
    r = outbox(plugin=plugin, trigger=trigger, over=NO_LOOKS).start()
    r.sql("BEGIN")
    r.write("1")
    r.sql("CREATE TABLE child () INHERITS (outbox)")
    r.write("2", "child")
    r.write("3")
    r.sql("COMMIT")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE child")  # Although the trigger has done that.
    r.write("4", "child")
    assert relayed(r) == ["1", "2", "3", "4"]
    assert r.gaps() == []


def test_an_unpublished_child_stops_the_relay_until_init_adds_it(outbox):
    r = outbox().start()
    r.wait_cleaned()
    r.sql("CREATE TABLE child () INHERITS (outbox)")
    row = r.write("hidden", "child")
    assert r.relay.wait() == EXIT_FATAL
    assert "ADD TABLE ONLY app.child" in r.relay.log_text()
    command(r, "init", "--apply", "--role", "", "--no-event-trigger")
    assert_reported_and_kept(r, row)


def test_polling_follows_children_with_grants_on_the_parent_only(victim_postgres, victim_kafka):
    r = PolledRig(victim_postgres, victim_kafka, over={"cleanup": {"retention_ms": 1_000}})
    try:
        r.sql(f"CREATE ROLE {r.slot} LOGIN; GRANT SELECT, UPDATE, DELETE ON outbox TO {r.slot}")
        r.pipeline["source"]["dsn"] = r.cluster.dsn(r.dbname, user=r.slot)
        r.relay.write_config()
        r.start().sql("""CREATE TABLE child () INHERITS (outbox);
            INSERT INTO child (aggregate_id, payload, number) VALUES ('k', '1', 0);
            INSERT INTO outbox (aggregate_id, payload) VALUES ('k', '2')""")
        r.expect([1, 2])
        wait_until(lambda: not r.sql("SELECT id FROM outbox"), 60, "both tables to be cleaned")
    finally:
        r.close()
        victim_postgres.query(f"DROP ROLE IF EXISTS {r.slot}")


@pytest.mark.parametrize(
    "plugin, trigger", [("pgoutput", False), ("wal2json", False), ("pgoutput", True)]
)
def test_rows_written_while_unlogged_are_reported_and_kept(outbox, plugin, trigger):
    layout, table = (PARTITIONED, "child") if plugin == "pgoutput" else (PLAIN, "outbox")
    r = outbox(layout, trigger, plugin=plugin, members="TABLES IN SCHEMA app")
    stop_after_cleaning(r)
    r.sql(f"ALTER TABLE {table} SET UNLOGGED")
    row = r.write("hidden")
    r.sql(f"ALTER TABLE {table} SET LOGGED")
    assert_reported_and_kept(r, row)


def test_hidden_rows_that_leave_with_their_partition_are_reported(outbox):
    r = outbox(PARTITIONED, trigger=True, over=NO_CLEANUP).start()
    r.write("first")
    r.wait_confirmed(60)
    r.sql("BEGIN; ALTER TABLE child SET UNLOGGED")
    row = r.write("hidden")
    r.sql("ALTER TABLE outbox DETACH PARTITION child; COMMIT")
    wait_until(lambda: any(gap.covers(row) for gap in r.gaps()), 30, "a report")


def test_a_hidden_row_with_a_reused_id_is_reported_and_kept(outbox):
    r = outbox(PLAIN.replace("uuid NOT NULL DEFAULT gen_random_uuid()", "bigserial")).start()
    r.write("first")
    r.wait_confirmed(60)
    r.sql("BEGIN; TRUNCATE outbox RESTART IDENTITY; COMMIT; BEGIN")
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    row = r.write("hidden")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox; COMMIT; SELECT pg_stat_force_next_flush()")
    wait_until(lambda: any(gap.covers(row) for gap in r.gaps()), 30, "a report")
    r.wait_cleaned()
    assert "hidden" in r.left()


ATTACH = {
    "partition": (PARTITIONED, "ALTER TABLE outbox ATTACH PARTITION loaded FOR VALUES IN (1)"),
    "child": (INHERITED, "ALTER TABLE loaded INHERIT outbox"),
}
CREATE_LOADED = "CREATE TABLE loaded (LIKE outbox INCLUDING ALL)"


@pytest.mark.parametrize(
    "kind, writer, running",
    [
        ("partition", "savepoint", True),
        ("partition", "another session", False),
        ("child", "savepoint", False),
    ],
)
def test_rows_of_an_attached_table_are_kept_although_their_xid_is_newer(
    outbox, kind, writer, running
):
    layout, attach = ATTACH[kind]
    r = outbox(layout)
    r.start().wait_cleaned()
    if not running:
        assert r.relay.stop() == 0
    insert = "INSERT INTO app.loaded (payload, part) VALUES ('hidden', 1)"
    if writer == "savepoint":
        r.sql(f"BEGIN; {CREATE_LOADED}; SAVEPOINT s; {insert}; RELEASE s")
    else:
        r.sql(CREATE_LOADED)
        r.sql("BEGIN; SELECT pg_current_xact_id()")
        r.cluster.query(insert, dbname=r.dbname)
    r.sql(attach)
    if kind == "child":
        r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE loaded")
    r.sql("COMMIT")
    (r if running else r.start()).wait_cleaned()
    assert r.left() == {"hidden"} and r.arrived() == []
    assert any("a table was attached" in line for line in r.complaints())


@pytest.mark.parametrize("trigger", [False, True])
def test_a_row_written_before_its_child_is_published_is_reported_and_kept(outbox, trigger):
    """The trigger does not publish a child without a key where deletes are published."""
    r = outbox(trigger=trigger)
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish = 'insert, delete')")
    stop_after_cleaning(r)
    r.sql("BEGIN ISOLATION LEVEL SERIALIZABLE")
    r.sql("CREATE TABLE child () INHERITS (outbox); SAVEPOINT s")
    row = r.write("hidden", "child")
    r.sql("RELEASE s; ALTER TABLE child REPLICA IDENTITY FULL")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE child; COMMIT")
    assert_reported_and_kept(r, row)


@PLUGINS
def test_rows_of_a_child_that_one_transaction_creates_and_drops_arrive(outbox, plugin):
    r = outbox(plugin=plugin, trigger=True, over=NO_CLEANUP).start()
    r.sql("BEGIN; CREATE TABLE child () INHERITS (outbox)")
    r.write("1", "child")
    r.sql("DROP TABLE child; COMMIT")
    r.write("2")
    assert relayed(r) == ["1", "2"]
    assert r.gaps() == []


def test_a_relay_that_starts_during_ddl_does_not_take_it_for_unrecorded(outbox):
    r = outbox(trigger=True)
    migrations = r.cluster.connect(r.dbname)
    owners = "ALTER TABLE app.outbox OWNER TO pg_monitor; ALTER TABLE app.outbox OWNER TO postgres"
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(lambda: [migrations.cursor().execute(owners) for _ in range(100)])
        while not running.done():
            r.sql("SELECT outrider_ddl.resume(%s)", (r.slot,))
        running.result()
    migrations.close()
    assert r.sql("SELECT count(DISTINCT complete_since) FROM outrider_ddl.log") == [(1,)]


def test_partitions_that_join_empty_raise_no_doubt_and_are_cleaned(outbox):
    r = outbox(PARTITIONED).start()
    r.wait_cleaned()
    r.sql(f"{CREATE_LOADED}; {ATTACH['partition'][1]}")
    r.wait_cleaned()
    assert r.relay.stop() == 0
    r.sql("CREATE TABLE born PARTITION OF outbox FOR VALUES IN (2)")
    r.sql("INSERT INTO outbox (payload, part) VALUES ('attached', 1), ('born', 2)")
    r.start().wait_cleaned()
    assert r.left() == set() and r.arrived() == ["attached", "born"]
    assert r.gaps() == []


def test_a_hidden_row_that_commits_after_the_repair_is_reported_and_kept(outbox):
    """Its xid is above every finished one, so no snapshot lists it as running."""
    r = outbox()
    r.start().wait_cleaned()
    # A later DELETE would renew the server's cache of the publication, and the row would arrive.
    wait_until(lambda: not r.sql("SELECT FROM outbox"), 60, "the last marker to go", 0.2)
    r.wait_confirmed(60)
    assert r.relay.stop() == 0
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    repair = r.cluster.connect(r.dbname, autocommit=False)
    repair.cursor().execute(f"ALTER PUBLICATION {r.slot} ADD TABLE app.outbox")
    r.sql("BEGIN")
    row = r.write("hidden")
    repair.commit()
    repair.close()
    r.start().wait_confirmed(60)
    r.sql("COMMIT")
    r.relay.wait_for_log(GAP_POSSIBLE)
    r.wait_cleaned()
    assert r.left() == {"hidden"} and r.arrived() == []
    assert any(gap.covers(row) for gap in r.gaps())


def test_a_gap_is_reported_although_a_relay_passed_it_before_storing_its_first_look(outbox):
    r = outbox(trigger=True, over=NO_LOOKS).start()
    first = wait_until(lambda: stored_position(r), 60, "the first checkpoint")
    wait_until(lambda: stored_position(r).get("catalog"), 60, "the first look")
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish = 'delete')")
    row = r.write("hidden")
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish = 'insert')")
    after = r.cluster.current_lsn()

    def slot_has_passed():
        r.sql("CHECKPOINT")
        r.wait_confirmed(60)
        passed = "SELECT restart_lsn > %s FROM pg_replication_slots WHERE slot_name = %s"
        return r.sql(passed, (after, r.slot))[0][0]

    wait_until(slot_has_passed, 60, "the slot to pass the log's entries")
    r.relay.kill()
    # A kill within the first second left this record 1, whose margin covers the slot.
    witness = {name: first[name] for name in ("kind", "system_id", "timeline", "writer")}
    witness |= {"v": 1, "flushed_lsn": first["lsn"], "lsn": r.cluster.current_lsn()}
    store_position(r, witness)
    r.start().relay.wait_for_log(GAP_POSSIBLE)
    assert any(gap.covers(row) for gap in r.gaps())


def test_maintenance_raises_no_doubt_without_the_trigger(outbox):
    r = outbox(plugin="wal2json", over=NO_CLEANUP).start()
    for statement in ("ANALYZE outbox", "TRUNCATE outbox", "VACUUM FULL outbox"):
        r.sql(statement)
        r.wait_confirmed(60)
    assert r.gaps() == []


def test_harmless_ddl_raises_no_alarm_with_the_trigger(outbox):
    r = outbox(trigger=True, over=NO_CLEANUP).start()
    publish = CREATE_PUBLICATION.format(slot=r.slot, members="TABLE outbox")
    migrations = [
        "ALTER TABLE outbox OWNER TO pg_monitor",
        f"DROP PUBLICATION {r.slot}; {publish}",
        f"BEGIN; ALTER TABLE outbox RENAME TO old; {PLAIN}; SAVEPOINT s;"
        f" ALTER PUBLICATION {r.slot} ADD TABLE outbox; RELEASE s; COMMIT",
    ]
    for number, migration in enumerate(migrations):
        r.sql(migration)
        r.write(str(number))
    r.write("retired", "old")
    assert relayed(r) == ["0", "1", "2"]
    assert r.gaps() == []


def test_the_log_starts_again_after_a_crash_has_emptied_it(outbox):
    r = outbox(trigger=True).start()
    r.wait_cleaned()
    r.cluster.restart("immediate")
    r.reconnect()
    r.sql("SET search_path = app")
    wait_until(lambda: r.sql("SELECT id FROM outrider_ddl.log"), 60, "the log to resume")
    r.wait_cleaned()
    r.sql("ALTER TABLE outbox OWNER TO pg_monitor")
    r.wait_cleaned()
    assert r.gaps() == []


@pytest.mark.parametrize(
    "obstacle, settings",
    [
        ("BEGIN; LOCK TABLE outrider_ddl.log", ""),
        ("DROP TABLE outrider_ddl.log CASCADE; DROP SEQUENCE outrider_ddl.unrecorded", ""),
        ("SELECT", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"),
    ],
    ids=["locked", "broken", "serializable"],
)
def test_ddl_that_cannot_be_recorded_succeeds_and_is_still_noticed(outbox, obstacle, settings):
    r = outbox(trigger=True, over=NO_CLEANUP).start()
    r.write("first")
    assert relayed(r) == ["first"] and r.relay.stop() == 0
    other = r.cluster.connect(r.dbname)
    other.cursor().execute(obstacle)
    r.sql(f"BEGIN; {settings}; ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    row = r.write("hidden")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox; COMMIT")
    other.close()
    r.sql("ALTER TABLE outbox OWNER TO pg_monitor")
    r.start().relay.wait_for_log(GAP_POSSIBLE)
    assert any(gap.covers(row) for gap in r.gaps())


def test_the_trigger_is_installed_checked_and_removed_with_its_last_slot(outbox):
    r = outbox(over=NO_CLEANUP)

    def check():
        checks = json.loads(command(r, "doctor", "--json"))["checks"]
        return next(each for each in checks if each["number"] == 44)

    assert "Undetectable" in check()["found"]
    command(r, "init", "--apply", "--role", "")
    r.sql("ALTER EVENT TRIGGER outrider_ddl_end DISABLE")
    assert check()["verdict"] == "warn"
    command(r, "init", "--apply", "--role", "")
    assert check()["verdict"] == "pass"
    run_file(r.cluster, r.dbname, "event_trigger.sql", slot="other")
    command(r, "teardown", "--yes")
    assert r.sql("SELECT slot FROM outrider_ddl.watched") == [("other",)]
    run_file(r.cluster, r.dbname, "uninstall.sql", slot="other", role="nobody")
    assert r.sql("SELECT evtname FROM pg_event_trigger") == []


def test_init_goes_on_where_it_may_not_install_the_trigger(outbox):
    r = outbox(over=NO_CLEANUP)
    r.sql(f"CREATE ROLE {r.slot} LOGIN REPLICATION; GRANT ALL ON DATABASE {r.dbname} TO {r.slot}")
    try:
        told = command(r, "init", "--apply", "--role", "", "--dsn", r.cluster.dsn(r.dbname, r.slot))
        assert "skipped: this role may not" in told and r.slot_state()
        assert r.sql("SELECT to_regnamespace('outrider_ddl')") == [(None,)]
    finally:
        r.sql(f"DROP OWNED BY {r.slot}; DROP ROLE {r.slot}")
