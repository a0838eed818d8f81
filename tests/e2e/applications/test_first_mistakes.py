"""The usual mistakes of a first set-up are refused, with the remedy."""

import contextlib

import psycopg2
import pytest

from support.servers.pgbouncer import POOL_SIZE, PgBouncer


def test_a_table_without_the_usual_columns_gets_no_slot_until_they_are_named(starter):
    starter.sql(
        "CREATE TABLE events (id uuid PRIMARY KEY, aggregate_id text, type text, body jsonb)"
    )
    assert "outbox.columns.payload" in starter.init("--table", "events", code=78).stderr
    assert not starter.file.exists()
    init = ["init", "--dsn", starter.cluster.dsn(starter.database), "--table", "events"]
    init += ["--role", starter.name, "--slot", starter.name]
    assert "warning: outbox table public.events" in starter.run(*init).stderr
    offered = starter.run(*init, "--apply", code=78).stderr.replace("COLUMN", "body").split()[-2:]
    assert starter.cluster.slot(starter.name) is None
    steps = starter.run(*init, "--apply", *offered).stdout.partition("Next:")[2]
    assert "outbox.tables: ['events']" in steps and "public.outbox" not in steps


COLUMNS = "aggregate_id text, event_type text, payload jsonb"


def test_a_name_that_lacks_its_quotes_makes_no_second_table(starter):
    starter.sql(f'CREATE TABLE "Events" (id uuid PRIMARY KEY, {COLUMNS})')
    offered = starter.init("--table", "Events", code=78).stderr.split("'")[1]
    starter.init("--table", offered)
    tables = starter.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
    assert tables == [("Events",)]


@pytest.mark.parametrize("id_type", ["bigserial", "int GENERATED ALWAYS AS IDENTITY"])
def test_emit_serves_an_outbox_that_numbers_its_events(starter, consumer, id_type):
    starter.sql(f"CREATE TABLE outbox (id {id_type} PRIMARY KEY, {COLUMNS})")
    starter.init("--with", "emit")
    assert starter.as_app("SELECT outrider.emit('Paid', 17, '{}')") == [(1,)]
    starter.start()
    assert consumer.read_until(starter.name, 1, 120)[0].header("id") == b"1"


@pytest.mark.parametrize("id_type", ["bigint", "varchar(26)"])
def test_emit_is_refused_if_neither_it_nor_the_table_can_make_an_id(starter, id_type):
    starter.sql(f"CREATE TABLE outbox (id {id_type} PRIMARY KEY, {COLUMNS})")
    assert "write events with INSERT" in starter.init("--with", "emit", code=78).stderr
    assert starter.cluster.slot(starter.name) is None


def test_emit_takes_the_default_of_a_text_id(starter):
    starter.sql(f"CREATE TABLE outbox (id text DEFAULT gen_random_uuid()::text, {COLUMNS})")
    starter.init("--with", "emit")
    emitted = starter.sql("SELECT outrider.emit('Paid', 17, '{}')::text")
    assert emitted == starter.sql("SELECT id FROM outbox")


def test_emit_finds_the_columns_of_an_orm_and_makes_the_id(starter):
    starter.sql(
        'CREATE TABLE outbox (id text PRIMARY KEY, "aggregateType" text NOT NULL,'
        ' "aggregateId" text, "eventType" text, payload jsonb, "Payload" int)'
    )
    starter.init("--with", "emit")
    ((event,),) = starter.sql("SELECT outrider.emit('Paid', 17, '{}')::text")
    assert starter.sql("TABLE outbox") == [(event, "", "17", "Paid", {}, None)]


@pytest.mark.parametrize("settings", ["", "ignore_startup_parameters = replication"])
def test_a_pooler_that_cannot_stream_is_named_and_its_sessions_stay_as_they_were(starter, settings):
    if PgBouncer.version() >= (1, 23):
        pytest.skip("this PgBouncer passes replication connections through")
    cluster = starter.cluster
    starter.init()
    with PgBouncer(cluster, settings=settings) as pooler:
        dsn = cluster.dsn(starter.database, port=pooler.port)
        other = starter.file.with_name("other.yaml")
        assert "pooler" in starter.run("init", "--dsn", dsn, "--write-config", other).stderr
        for words, code in [(["run"], 78), (["check-config", "--connect"], 78), (["doctor"], 1)]:
            done = starter.command(*words, "--set", f"pipelines.0.source.dsn={dsn}", code=code)
            assert "connection pooler" in done.stdout + done.stderr
        with contextlib.ExitStack() as stack:
            # Each open transaction holds another session of the pool.
            for _session in range(POOL_SIZE):
                cursor = stack.enter_context(contextlib.closing(psycopg2.connect(dsn))).cursor()
                cursor.execute("SHOW search_path")
                assert cursor.fetchall() == starter.sql("SHOW search_path")
