"""`outrider take-over` with a stand-in for the connector; prove_take_over.py has the real one."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.debezium.take_over import StandIn, TakeOver, allow_decoderbufs
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, Relay, binary, environment
from support.rigs.shipped_sql import run_file
from support.rigs.verify import Verification
from support.servers import postgres_majors
from support.servers.postgres_majors import MajorCluster, Standby

EVENT = "INSERT INTO outbox (payload) VALUES ('event-{}'); DELETE FROM outbox"


@pytest.fixture
def foreign(rig):
    """Makes a rig whose slot has another plugin, and the stand-in that reads it."""
    readers = []

    def make(old="test_decoding", **options):
        r = rig(**options)
        if old == "decoderbufs":
            allow_decoderbufs(r.cluster)
        r.sql("SELECT pg_create_logical_replication_slot(%s, %s)", (r.slot, old))
        readers.append((r, StandIn(r)))
        return readers[-1]

    yield make
    for r, reader in readers:
        reader.close()
        r.sql(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
            " WHERE database = current_database() AND slot_name <> %s AND NOT active",
            (r.slot,),
        )


def slots(r):
    return dict(
        r.sql(
            "SELECT slot_name::text, plugin::text FROM pg_replication_slots"
            " WHERE database = current_database()"
        )
    )


def opened(r, sql):
    connection = r.cluster.connect(r.dbname, autocommit=False)
    connection.cursor().execute(sql)
    return connection


def commit(connection, sql):
    connection.cursor().execute(sql)
    connection.commit()
    connection.close()


def prepared(r, reader):
    """Leaves the stand-in stopped behind the point, with one unsent event."""
    reader.start()
    preparing = TakeOver(r.relay, "--prepare").says("KEEP THE CONNECTOR RUNNING")
    reader.confirm("event-past")
    assert "prepared" in preparing.ends()
    reader.stop()
    r.sql(EVENT.format("unsent"))


def outrider(r, command, *flags):
    return subprocess.run(
        [binary(), command, "-c", r.relay.config_path, *flags],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        env=environment(),
    )


def test_a_decoderbufs_slot_with_long_transactions_and_a_kill_at_each_wait(foreign):
    r, reader = foreign("decoderbufs")
    reader.start()
    r.sql("CREATE TABLE orders (id int)")
    for command, code in (("run", EXIT_CONFIGURATION), ("doctor", 1)):
        told = outrider(r, command)
        assert told.returncode == code
        text = " ".join((told.stdout + told.stderr).split())
        assert "outrider take-over" in text and not re.search("pg_drop|pg_terminate", text)
    assert "changes from decoderbufs to pgoutput" in TakeOver(r.relay).ends()
    assert r.sql("SELECT 1 FROM pg_publication") == []

    writer = opened(r, EVENT.format("writer"))
    elsewhere = opened(r, "INSERT INTO orders VALUES (1)")
    waiting = TakeOver(r.relay, "--apply", "--lock-timeout", "50").says("writers of the outbox")
    assert r.sql("SELECT 1 FROM pg_locks WHERE relation = 'outbox'::regclass AND NOT granted") == []
    waiting.kill()
    commit(writer, "SELECT 1")
    TakeOver(r.relay, "--apply").says("before the publication").kill()
    reader.confirm("event-early")  # Past the publication, and not past the open transaction.
    commit(elsewhere, EVENT.format("late"))
    TakeOver(r.relay, "--apply").says("KEEP THE CONNECTOR RUNNING").kill()
    reader.confirm("event-past")
    across = opened(r, EVENT.format("across"))
    r.sql("INSERT INTO outbox (payload) VALUES ('event-unsent')")

    last = TakeOver(r.relay, "--apply", "--settle", "3600").says("STOP THE CONNECTOR NOW")
    reader.stop()
    last.says("in case the connector only restarts")
    reader.start()
    last.says("STOP THE CONNECTOR NOW", times=2).kill()
    reader.stop()
    assert slots(r) == {r.slot: "decoderbufs"}
    assert "done" in TakeOver(r.relay, "--apply").ends()
    assert slots(r) == {r.slot: "pgoutput"}
    r.start()
    commit(across, "SELECT 1")
    r.expect(["event-unsent", "event-across"])
    assert reader.published == ["event-writer", "event-early", "event-late", "event-past"]
    assert "missing" not in r.relay.log_text()
    assert "reads slot" in TakeOver(r.relay, "--apply").ends()


@pytest.mark.usefixtures("reporting")
def test_a_quick_return_after_a_take_over_raises_no_doubt(foreign):
    r, reader = foreign()
    prepared(r, reader)
    assert "done" in TakeOver(r.relay, "--apply").ends()
    # The connector reads the new slot for a while, and leaves its catalog_xmin where it was.
    r.sql("INSERT INTO outbox (payload) VALUES ('event-of-the-connector')")
    options = f"'proto_version', '1', 'publication_names', '{r.slot}'"
    peek = f"SELECT max(lsn) FROM pg_logical_slot_peek_binary_changes(%s, NULL, NULL, {options})"
    r.sql("SELECT pg_replication_slot_advance(%s, %s)", (r.slot, r.sql(peek, (r.slot,))[0][0]))
    r.start().insert("event-after")
    r.expect(["event-after"])
    r.wait_confirmed()
    assert r.relay.stop() == 0
    assert "missing" not in r.relay.log_text()


def test_a_stopped_connector_is_not_passed_over_and_its_file_runs_afterwards(foreign):
    r, reader = foreign()
    r.sql(
        "ALTER TABLE outbox RENAME aggregate_id TO aggregateid;"
        "ALTER TABLE outbox RENAME aggregate_type TO aggregatetype"
    )
    r.sql(EVENT.format("old"))
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": r.cluster.host,
        "database.port": str(r.cluster.port),
        "database.user": r.cluster.superuser,
        "database.dbname": r.dbname,
        "topic.prefix": "shop",
        "slot.name": r.slot,
        "table.include.list": "public.outbox",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.outbox.route.topic.replacement": r.topic,
        # The slot exists, so no snapshot is due that this statement would filter.
        "snapshot.select.statement.overrides": "public.outbox",
        "snapshot.select.statement.overrides.public.outbox": "SELECT * FROM outbox WHERE false",
    }
    kafka = ["--bootstrap-servers", r.kafka.bootstrap_servers]
    with Relay(connector=connector, arguments=kafka) as relay:
        told = TakeOver(relay, *kafka, "--apply", "--timeout", "1").ends(EXIT_FATAL)
        assert told.index("key.converter") < told.index("START THE CONNECTOR AGAIN")
        assert slots(r) == {r.slot: "test_decoding"}
        reader.start().confirm("event-past")
        reader.stop()
        r.sql(EVENT.format("unsent"))
        TakeOver(relay, *kafka, "--apply").ends()
        relay.start()
        r.expect(["event-unsent"])
        assert reader.published == ["event-old", "event-past"]
    with Relay(connector=connector | {"slot.name": "absent"}, arguments=kafka) as relay:
        assert relay.start(wait_ready=False).wait() == EXIT_CONFIGURATION
        assert "may filter or change rows" in relay.log_text()


def test_wal2json_reads_what_was_written_without_a_publication(rig):
    r = rig().start()
    assert r.relay.stop() == 0
    r.sql(f"DROP PUBLICATION {r.slot}")
    r.sql(EVENT.format("unsent"))
    assert "wal2json" in TakeOver(r.relay, "--apply").ends(EXIT_CONFIGURATION)
    r.pipeline["source"]["plugin"] = "wal2json"
    r.relay.write_config()
    TakeOver(r.relay, "--apply").ends()
    r.start().expect(["event-unsent"])


def test_a_running_relay_hands_its_wal2json_slot_to_pgoutput(rig):
    r = rig(plugin="wal2json").start()
    r.insert("1")
    r.pipeline["source"]["plugin"] = "pgoutput"
    r.relay.write_config()
    converting = TakeOver(r.relay, "--apply").says("STOP THE CONNECTOR NOW")
    assert r.relay.stop() == 0
    r.insert("2")
    converting.ends()
    r.start().expect([1, 2])


@pytest.mark.parametrize(
    "left", ["both", "remade", "spare", pytest.param("copied back", marks=pytest.mark.full)]
)
@pytest.mark.usefixtures("reporting")
def test_a_replacement_that_was_cut_short_stops_the_relay_and_is_finished(foreign, left):
    r, reader = foreign()
    prepared(r, reader)
    # A whole run tells the spare slot's name; then the state of a killed one is rebuilt.
    copy = "SELECT pg_copy_logical_replication_slot(%s, %s, false, %s)"
    drop = "SELECT pg_drop_replication_slot(%s)"
    spare = re.search(r"outrider_take_over_\d+", TakeOver(r.relay, "--apply").ends()).group()
    r.sql(copy, (r.slot, spare, "pgoutput"))
    if left != "copied back":
        r.sql(drop, (r.slot,))
    if left == "both":
        r.sql(copy, (spare, r.slot, "test_decoding"))
    if left == "remade":
        r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    before = slots(r)
    for command in (["run"], ["init", "--apply", "--role", ""]):
        refused = outrider(r, *command)
        assert refused.returncode == EXIT_CONFIGURATION and "is unfinished" in refused.stderr
    assert slots(r) == before
    TakeOver(r.relay, "--apply").ends()
    assert slots(r) == {r.slot: "pgoutput"}
    r.start().expect(["event-unsent"])


def test_a_new_name_that_is_taken_is_refused_and_the_old_slot_goes_only_when_passed(foreign):
    r, reader = foreign()
    prepared(r, reader)
    taken, new = f"{r.slot}_taken", f"{r.slot}_new"
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (taken,))
    assert "is no copy" in TakeOver(r.relay, "--apply", "--new-slot", taken).ends(78)
    TakeOver(r.relay, "--apply", "--new-slot", new).ends()
    told = TakeOver(r.relay, "--apply", "--new-slot", new).ends()
    removal = re.search(r"SELECT pg_drop.*", told).group()
    assert r.sql(removal) == []
    r.slot = r.pipeline["source"]["slot"] = new
    r.relay.write_config()
    r.start().expect(["event-unsent"])
    r.wait_confirmed(60)
    r.sql(removal)
    assert set(slots(r)) == {taken, new}


def test_nothing_is_changed_for_a_relay_that_could_not_start(foreign):
    r, _reader = foreign()
    r.sql("DROP SCHEMA outrider CASCADE")
    assert "check 50" in TakeOver(r.relay, "--apply").ends(EXIT_CONFIGURATION)
    assert r.sql("SELECT 1 FROM pg_publication") == []
    TakeOver(r.relay, "--ignore-check", "50").ends()


def test_a_two_phase_slot_is_converted_with_its_prepared_transaction(rig):
    r = rig()
    r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox WITH (publish = 'insert')")
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput', false, true)", (r.slot,))
    r.sql(f"BEGIN; {EVENT.format('prepared')}; PREPARE TRANSACTION 'taken over'")
    try:
        r.sql(
            "SELECT 1 FROM pg_logical_slot_get_binary_changes(%s, NULL, NULL,"
            " 'proto_version', '3', 'publication_names', %s)",
            (r.slot, r.slot),
        )
        TakeOver(r.relay, "--apply").ends()
    finally:
        r.sql("COMMIT PREPARED 'taken over'")
    r.start().expect(["event-prepared"])


@pytest.mark.parametrize("major", postgres_majors.each([17, 18], usual=[17]))
def test_a_failover_slot_stays_one(rig, major):
    with MajorCluster(major) as cluster:
        r = rig(cluster=cluster)
        r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox")
        r.sql(
            "SELECT pg_create_logical_replication_slot(%s, 'pgoutput', false, true, true)",
            (r.slot,),
        )
        TakeOver(r.relay, "--apply").ends()
        assert r.sql("SELECT failover, two_phase FROM pg_replication_slots") == [(True, False)]


@pytest.mark.parametrize("trigger", [False, True], ids=["catalogue", "event trigger"])
def test_a_row_filter_is_accepted_by_choice(rig, trigger):
    r = rig()
    r.sql(
        f"CREATE PUBLICATION {r.slot} FOR TABLE outbox WHERE (aggregate_id <> 'hidden')"
        " WITH (publish = 'insert')"
    )
    if trigger:
        run_file(r.cluster, r.dbname, "event_trigger.sql", slot=r.slot, publication=r.slot)
    refused = outrider(r, "run")
    assert refused.returncode == EXIT_CONFIGURATION and "allow_row_filter" in refused.stderr
    r.pipeline["source"]["allow_row_filter"] = True
    r.relay.write_config()
    r.start()
    r.insert("1", key="hidden")
    r.insert("2")
    r.expect([2])
    r.wait_confirmed(60)
    Verification(r.relay, 0)
    assert "never arrive" not in r.relay.log_text()
    cleaning = outrider(r, "check-config", "--set", "pipelines.0.cleanup.retention_ms=86400000")
    assert cleaning.returncode == EXIT_CONFIGURATION and "row filter" in cleaning.stderr


@pytest.mark.full
def test_a_slot_on_a_standby_gets_its_publication_from_the_primary(rig):
    with MajorCluster(17) as primary:
        r = rig(cluster=primary)
        with Standby(primary) as standby, ThreadPoolExecutor() as pool:
            creation = "SELECT pg_create_logical_replication_slot(%s, 'test_decoding')"
            made = pool.submit(standby.query, creation, (r.slot,), r.dbname)
            wait_until(
                lambda: primary.query("SELECT pg_log_standby_snapshot()") and made.done(),
                60,
                "the slot",
                0.2,
            )
            made.result()
            r.reconnect()
            r.pipeline["source"]["dsn"] = standby.dsn(r.dbname)
            r.pipeline["dead_letters"] = {"on_poison": "stop"}
            r.relay.write_config()
            assert "its primary" in TakeOver(r.relay, "--apply").ends(EXIT_CONFIGURATION)
            flags = ["--apply", "--dsn", primary.dsn(r.dbname)]
            taking = TakeOver(r.relay, *flags).says("START THE CONNECTOR AGAIN")
            r.sql(EVENT.format("past"))
            standby.wait_replayed()
            standby.query("SELECT pg_logical_slot_get_changes(%s, NULL, NULL)", (r.slot,), r.dbname)
            r.sql(EVENT.format("unsent"))
            taking.ends()
            r.start().expect(["event-unsent"])
