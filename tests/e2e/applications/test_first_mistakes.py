"""A table with other columns and a pooler's address are refused, with the remedy."""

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
