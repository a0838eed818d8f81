"""The files in sql/: each runs twice, the relay's role suffices. Without a trace: proof shipped-sql."""

import os
import time

import psycopg2
import psycopg2.errors
import psycopg2.extras
import pytest

from support.rigs.shipped_sql import SQL, TABLE_FILES, run_file, traces

ODD = {"schema": "Sho.p", "table": 'Out,Box "q\''}


@pytest.fixture(autouse=True)
def _remove_role(postgres):
    """Roles belong to the postgres; this one goes after the database that grants it something."""
    yield
    postgres.query("DROP ROLE IF EXISTS outrider_relay")


def relay_connection(postgres, database):
    return psycopg2.connect(postgres.dsn(database, user="outrider_relay"),
                            connection_factory=psycopg2.extras.LogicalReplicationConnection)


def read_messages(cursor, wanted, seconds=10):
    """Payloads until one of them contains `wanted`."""
    seen = []
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        message = cursor.read_message()
        if message is None:
            time.sleep(0.01)
            continue
        seen.append(message.payload)
        if wanted in message.payload:
            return seen
    raise AssertionError(f"{wanted!r} did not come, but {seen!r}")


@pytest.mark.parametrize("variables", [{}, ODD], ids=["plain", "odd names"])
@pytest.mark.parametrize("file", TABLE_FILES)
def test_table_file_runs_twice_and_changes_nothing_then(postgres, database, file, variables):
    run_file(postgres, database, file, **variables)
    first = traces(postgres, database)
    assert postgres.query("SELECT 1 FROM pg_class WHERE relname = %s",
                          (variables.get("table", "outbox"),), database)
    run_file(postgres, database, file, **variables)
    assert traces(postgres, database) == first


@pytest.mark.parametrize("file, columns", [
    ("outbox_table.sql", ["id", "aggregate_type", "aggregate_id", "event_type", "payload",
                          "created_at", "attempts", "processed_at", "headers", "number"]),
    ("outbox_table_simple.sql", ["id", "aggregate_id", "type", "payload", "created_at"]),
    ("outbox_table_debezium.sql", ["id", "aggregatetype", "aggregateid", "type", "payload"]),
    ("outbox_table_partitioned.sql", ["id", "aggregate_type", "aggregate_id", "event_type",
                                      "payload", "created_at", "attempts", "processed_at",
                                      "headers", "number"]),
])
def test_table_file_has_the_columns_of_its_layout(postgres, database, file, columns):
    run_file(postgres, database, file)
    found = postgres.query("SELECT column_name FROM information_schema.columns WHERE table_name ="
                          " 'outbox' ORDER BY ordinal_position", dbname=database)
    assert [row[0] for row in found] == columns


def test_table_for_polling_is_made_when_asked_for(postgres, database):
    for _ in range(2):
        run_file(postgres, database, "outbox_table.sql", polling="on")
    indexes = dict(postgres.query("SELECT indexname, indexdef FROM pg_indexes WHERE tablename ="
                                  " 'outbox'", dbname=database))
    assert indexes["outbox_pending"].endswith("(number) WHERE (processed_at IS NULL)")
    assert indexes["outbox_refused"].endswith(
        "(aggregate_id) WHERE ((processed_at IS NULL) AND (attempts > 0))")
    assert postgres.query("SELECT seqcache FROM pg_sequence WHERE seqrelid ="
                          " pg_get_serial_sequence('outbox', 'number')::regclass",
                          dbname=database) == [(1,)]


@pytest.mark.parametrize("variables", [{}, ODD], ids=["plain", "odd names"])
def test_publication_carries_inserts_of_its_tables_only(postgres, database, variables):
    run_file(postgres, database, "outbox_table.sql", **variables)
    for _ in range(2):
        run_file(postgres, database, "publication.sql", **variables)
    run_file(postgres, database, "outbox_table_simple.sql", schema="more")
    for _ in range(2):
        run_file(postgres, database, "publication.sql", schema="more")
    assert postgres.query("SELECT pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot,"
                         " puballtables FROM pg_publication", dbname=database) == [
                             (True, False, False, False, True, False)]
    members = postgres.query("SELECT schemaname, tablename FROM pg_publication_tables",
                            dbname=database)
    assert set(members) == {(variables.get("schema", "public"), variables.get("table", "outbox")),
                            ("more", "outbox")}


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_least_privileged_role_can_make_and_read_the_stream(postgres, database, plugin):
    if plugin == "wal2json" and not postgres.has_wal2json:
        pytest.skip("the server has no wal2json")
    for _ in range(2):
        run_file(postgres, database, "least_privilege_role.sql")
        run_file(postgres, database, "outbox_table.sql")
        run_file(postgres, database, "publication.sql")
    connection = relay_connection(postgres, database)
    cursor = connection.cursor()
    cursor.create_replication_slot("outrider", output_plugin=plugin)
    options = {"proto_version": "1", "publication_names": "outrider"}
    if plugin == "wal2json":
        options = {"format-version": "2", "add-tables": "public.outbox"}
    cursor.start_replication(slot_name="outrider", options=options, decode=False)
    postgres.query("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
                  " VALUES ('order', '1', 'order_placed', '{\"n\": 1}')", dbname=database)
    read_messages(cursor, b"order_placed")
    connection.close()


def test_least_privileged_role_can_do_nothing_else(postgres, database):
    run_file(postgres, database, "least_privilege_role.sql")
    run_file(postgres, database, "outbox_table.sql")
    assert postgres.query(
        "SELECT rolsuper, rolcreatedb, rolcreaterole, rolbypassrls, rolcanlogin, rolreplication"
        " FROM pg_roles WHERE rolname = 'outrider_relay'") == [
            (False, False, False, False, True, True)]
    connection = postgres.connect(database, user="outrider_relay")
    for statement in ("SELECT 1 FROM outbox", "DELETE FROM outbox", "DROP TABLE outbox",
                      "INSERT INTO outbox (payload) VALUES ('{}')", "CREATE SCHEMA mine",
                      "CREATE PUBLICATION p FOR TABLE outbox"):
        with connection.cursor() as cursor, pytest.raises(psycopg2.errors.InsufficientPrivilege):
            cursor.execute(statement)
    connection.close()


def test_partition_key_must_not_change(postgres, database):
    run_file(postgres, database, "outbox_table_partitioned.sql")
    postgres.query("INSERT INTO outbox (aggregate_type, aggregate_id, event_type) VALUES"
                  " ('order', '1', 'order_placed')", dbname=database)
    with pytest.raises(psycopg2.errors.IntegrityConstraintViolation, match="must not change"):
        postgres.query("UPDATE outbox SET created_at = created_at + interval '1 day'",
                      dbname=database)
    postgres.query("UPDATE outbox SET processed_at = now(), created_at = created_at",
                  dbname=database)
    assert postgres.scalar("SELECT count(*) FROM outbox WHERE processed_at IS NOT NULL",
                          dbname=database) == 1


def test_partitions_ahead_are_added_and_a_day_in_use_is_left_out(postgres, database):
    count = ("SELECT count(*) FROM pg_partition_tree('outbox') WHERE isleaf")
    run_file(postgres, database, "outbox_table_partitioned.sql", days_ahead=1)
    assert postgres.scalar(count, dbname=database) == 3
    postgres.query("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, created_at)"
                  " VALUES ('order', '1', 'order_placed', now() + interval '3 days'),"
                  " ('order', '1', 'order_placed', now() + interval '900 days')", dbname=database)
    run_file(postgres, database, "outbox_table_partitioned.sql", days_ahead=4)
    assert postgres.scalar(count, dbname=database) == 5
    assert postgres.scalar("SELECT count(*) FROM outbox_default", dbname=database) == 2


def test_an_application_may_send_events_and_hears_of_its_mistakes(postgres, database):
    run_file(postgres, database, "least_privilege_role.sql")
    for _ in range(2):
        run_file(postgres, database, "messages.sql", app="outrider_relay")
    connection = postgres.connect(database, user="outrider_relay")
    with connection.cursor() as cursor:
        cursor.execute("SELECT outrider.emit_message('placed', '1', NULL)")
        assert len(cursor.fetchone()[0]) == 36
        cursor.execute("SELECT outrider.annotate('{}')")
        for wrong in ("emit_message(NULL, '1', '{}')", "emit_message('t', '1', '{}', '[1]')",
                      "emit_message('t', '1', '{}', '{\"id\": 1}')", "annotate(NULL)",
                      "emit_message('t', '1', '{}', id => NULL)"):
            with pytest.raises(psycopg2.errors.InvalidParameterValue):
                cursor.execute(f"SELECT outrider.{wrong}")
    connection.close()
    run_file(postgres, database, "uninstall.sql")
    assert not postgres.query("SELECT 1 FROM pg_namespace WHERE nspname = 'outrider'",
                              dbname=database)


def test_uninstall_keeps_the_rows_unless_told_otherwise(postgres, database):
    run_file(postgres, database, "outbox_table.sql")
    postgres.query("INSERT INTO outbox (aggregate_type, aggregate_id, event_type) VALUES"
                  " ('order', '1', 'order_placed')", dbname=database)
    run_file(postgres, database, "uninstall.sql")
    assert postgres.scalar("SELECT count(*) FROM outbox", dbname=database) == 1


def test_uninstall_stops_at_a_slot_in_use(postgres, database):
    run_file(postgres, database, "least_privilege_role.sql")
    run_file(postgres, database, "outbox_table.sql")
    run_file(postgres, database, "publication.sql")
    connection = relay_connection(postgres, database)
    cursor = connection.cursor()
    cursor.create_replication_slot("outrider", output_plugin="pgoutput")
    cursor.start_replication(slot_name="outrider", decode=False, options={
        "proto_version": "1", "publication_names": "outrider"})
    with pytest.raises(AssertionError, match="is active"):
        run_file(postgres, database, "uninstall.sql")
    assert postgres.query("SELECT 1 FROM pg_publication", dbname=database)
    connection.close()


def test_every_file_says_who_runs_it_how_and_what_it_costs():
    files = sorted(name for name in os.listdir(SQL) if name.endswith(".sql"))
    assert len(files) >= 13
    for name in files:
        with open(os.path.join(SQL, name), encoding="utf-8") as text:
            head = text.read().split("\\set", 1)[0]
        for label in ("-- Who:", "-- How:", "-- Again:", "-- Cost:"):
            assert label in head, f"{name} lacks {label}"
