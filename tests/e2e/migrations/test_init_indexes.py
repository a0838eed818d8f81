"""`init` judges the indexes of a polled table by their definitions, and blocks no writer."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.migrated import POLLING
from support.rigs.neighbours import outrider
from support.rigs.polled_by_init import BOOKKEEPING, EVENT, NUMBERED, UUID_EVENT
from support.servers.pgbouncer import PgBouncer
from support.servers.postgres_majors import MajorCluster

PENDING = "(number) WHERE (processed_at IS NULL)"
REFUSED = "(aggregate_id) WHERE processed_at IS NULL AND attempts > 0"
WITHOUT_ATTEMPTS = f"CREATE TABLE outbox ({UUID_EVENT}, number serial, processed_at timestamptz)"
PARTITIONED = f"""
CREATE TABLE outbox (id serial PRIMARY KEY, {EVENT}, {BOOKKEEPING}, number bigserial)
  PARTITION BY RANGE (id);
CREATE TABLE early PARTITION OF outbox FOR VALUES FROM (0) TO (100) PARTITION BY RANGE (id);
CREATE TABLE leaf PARTITION OF early DEFAULT;
CREATE TABLE late PARTITION OF outbox DEFAULT;
CREATE INDEX theirs ON late {PENDING}"""
BUILDER = "SELECT pid FROM pg_stat_progress_create_index WHERE phase = 'waiting for old snapshots'"


def pending_indexes(t, table="outbox"):
    return t.sql(
        "SELECT indexrelid::regclass::text, indisvalid FROM pg_index WHERE indrelid = %s::regclass"
        " AND strpos(pg_get_indexdef(indexrelid), %s) > 0",
        (table, PENDING),
    )


@pytest.mark.parametrize(
    "table",
    [NUMBERED, f"{NUMBERED}; CREATE INDEX ON outbox {REFUSED}", WITHOUT_ATTEMPTS],
    ids=["with attempts", "with both indexes", "without attempts"],
)
def test_an_equal_index_gets_no_twin_and_the_table_still_counts_as_polled(team, table):
    t = team(POLLING)
    t.migrate(f"{table}; CREATE INDEX theirs ON outbox {PENDING}")
    t.complete()
    assert pending_indexes(t) == [("theirs", True)]
    t.complete("--set", "source.mode=wal")
    assert t.slot_state() is None


def test_a_polled_table_is_known_in_a_schema_dump(team):
    source, copy = team(POLLING), team()
    source.migrate(f"{WITHOUT_ATTEMPTS}; CREATE INDEX theirs ON outbox {PENDING}")
    source.complete()
    copy.cluster.psql(source.tool("pg_dump", "--schema-only", source.dsn()), copy.dbname)
    copy.complete()
    assert copy.slot_state() is None


def test_a_table_beside_a_polled_one_gets_its_slot(team):
    t = team(POLLING)
    t.migrate(f"{WITHOUT_ATTEMPTS}; CREATE TABLE streamed ({UUID_EVENT})")
    t.complete()
    t.sql(f"GRANT ALL ON ALL TABLES IN SCHEMA public, outrider TO {t.role}")
    t.complete("--set", "source.mode=wal", "--table", "public.streamed")
    assert t.slot_state() is not None


@pytest.mark.parametrize(
    "ddl",
    [
        f"{NUMBERED}; CREATE INDEX outbox_pending ON outbox (created_at)",
        "CREATE TABLE outbox_old (n int); CREATE INDEX outbox_pending ON outbox_old (n)",
    ],
    ids=["same table", "another table"],
)
def test_an_index_that_only_has_the_name_stays_and_does_not_count(team, ddl):
    t = team(POLLING)
    t.migrate(ddl)
    t.complete()
    assert pending_indexes(t) == [("outbox_pending2", True)] and t.complete() == []
    t.migrate("DROP INDEX outbox_pending")


@pytest.mark.parametrize("how", ["apply", "script", "pooler"])
@pytest.mark.parametrize("table", [NUMBERED, PARTITIONED], ids=["plain", "partitioned"])
def test_inserts_go_on_during_a_build_and_a_failed_one_is_replaced(team, table, how):
    t = team(POLLING)
    t.migrate(table)
    with contextlib.ExitStack() as stack:
        dsn = t.dsn()
        if how == "pooler":
            port = stack.enter_context(PgBouncer(t.cluster)).port
            dsn = dsn.replace(f"port={t.cluster.port}", f"port={port}")

        def init():
            if how == "script":
                t.cluster.psql(t.run("init", "--dsn", dsn).stdout, t.dbname)
            else:
                t.run("init", "--dsn", dsn, "--apply")

        with ThreadPoolExecutor() as pool, contextlib.closing(t.cluster.connect(t.dbname)) as old:
            old.cursor().execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            first = pool.submit(init)
            wait_until(lambda: first.done() or t.sql(BUILDER), 60, "a concurrent build")
            assert not first.done(), first.result()
            t.migrate("SET lock_timeout = '5s'; INSERT INTO outbox DEFAULT VALUES")
            t.sql(f"SELECT pg_cancel_backend(pid) FROM ({BUILDER}) b")
            assert first.exception()
        assert pending_indexes(t) == [("outbox_pending", False)]
        init()
        init()
    assert pending_indexes(t) == [("outbox_pending", True)]
    assert t.sql("SELECT indexrelid::regclass FROM pg_index WHERE NOT indisvalid") == []
    if table == PARTITIONED:
        assert pending_indexes(t, "late") == [("theirs", True)]
        assert len(pending_indexes(t, "leaf")) == 1


@pytest.mark.parametrize("table", [NUMBERED, PARTITIONED], ids=["plain", "partitioned"])
def test_the_printed_script_runs_in_one_transaction(team, table):
    t = team(POLLING)
    t.migrate(table)
    t.cluster.psql(f"BEGIN;\n{t.run('init', '--dsn', t.dsn()).stdout}\nCOMMIT;", t.dbname)
    assert pending_indexes(t) == [("outbox_pending", True)]


def test_the_relays_role_can_repeat_init_beside_an_index_of_another_definition(team):
    t = team(POLLING)
    t.migrate(NUMBERED)
    t.complete()
    t.migrate("DROP INDEX outbox_pending; CREATE INDEX outbox_pending ON outbox (created_at)")
    assert "kept as it is" in t.run("init", "--apply", "--dsn", t.dsn(t.role)).stdout


@pytest.mark.full
@pytest.mark.parametrize("major", [12, 18])
def test_other_servers_get_the_indexes_and_the_new_view(major):
    with MajorCluster(major, dead_letters=False) as cluster:
        cluster.query(
            f"{PARTITIONED}; INSERT INTO outbox (attempts, retry_after) VALUES (1, 'infinity')"
        )
        init = ("init", "--dsn", cluster.dsn(), "--set", "pipelines.0.source.mode=polling")
        cluster.query(outrider(*init, "--migration").stdout)
        cluster.query("ALTER TABLE outbox ALTER event_type TYPE varchar(500)")
        outrider(*init, "--apply")
        assert "init adds nothing" in outrider(*init, "--apply").stdout
        assert cluster.query("TABLE outbox_dead_letters") == cluster.query("TABLE outbox")


def status(*waiting, sent="done"):
    return {"status_column": "Mark", "waiting_values": list(waiting), "sent_value": sent}


@pytest.mark.full
@pytest.mark.parametrize(
    ("column", "polling"),
    [
        ("varchar(20)", status("new", "it's (a) try::1", "a\\b")),
        ("text", status("Status::New", sent="Status::Sent")),
        ("char(8)", status("new", "again")),
        ('"My Enum"', status("new", "again")),
        ("word", status("new", "again")),
        ("smallint", status("0", "-1", sent="2")),
        ("bigint", status("0", "-1", sent="2")),
        ("boolean", {"sent_column": "Mark"}),
        ("bigint", {"sent_column": "Mark"}),
        ("timestamp(3)", {"due_column": "Mark", "due_zone": "UTC"}),
    ],
)
def test_init_knows_its_own_indexes_again_for_each_kind_of_mark(team, column, polling):
    t = team({"source": {"mode": "polling", "polling": polling}})
    t.migrate(
        """CREATE TYPE "My Enum" AS ENUM ('new', 'again', 'done'); CREATE DOMAIN word AS text;"""
        f' {NUMBERED}; ALTER TABLE outbox ADD "Mark" {column}'
    )
    t.complete()
    if column.startswith("varchar"):
        t.migrate('ALTER TABLE outbox ALTER "Mark" TYPE varchar(50)')
    assert t.complete() == [] and t.migrate("TABLE outbox_dead_letters") == []
