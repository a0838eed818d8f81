"""What `outrider init` does to subscribers and backups, and that its remedies and doctor's work."""

import json
import shlex
import subprocess

import pytest

from support.rigs.neighbours import Subscriber, outrider, printed_sql
from support.servers import postgres_majors
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import MajorCluster

DEAD_LETTER = """
INSERT INTO outrider.dead_letters (system_id, slot, commit_lsn, index_in_transaction, commit_time,
  xid, table_name, event_id, event_type, aggregate_id, mapped, topic, header_names, header_values,
  timestamp_ms, raw_row, bytes, reason, code, message, attempts, first_failure, last_failure)
VALUES ('1', 's', '0/1', 0, now(), 1, '', '', '', '', true, '', '{}', '{}', 0, '', 0, '', '', '', 1,
  now(), now())"""
EVENT = "INSERT INTO outbox (aggregate_type, aggregate_id, event_type) VALUES ('a', '1', 'made')"
POLLING = ["--set", "pipelines.0.source.mode=polling"]


@pytest.fixture(scope="module")
def postgres():
    """A cluster of this file's own, whose subscriptions start at once."""
    settings = {"wal_retrieve_retry_interval": "100ms", "max_replication_slots": 20}
    with PostgresCluster(dead_letters=False, settings=settings) as cluster:
        cluster.query("CREATE ROLE shop LOGIN")
        yield cluster


def init(postgres, database, *flags):
    return outrider("init", "--dsn", postgres.dsn(database), "--slot", database, *flags).stdout


@pytest.fixture
def doctor(postgres, kafka, database):
    """doctor(*flags) gives the checks by number, as the relay's role sees them."""
    sets = [
        "name=shop",
        f"source.dsn={postgres.dsn(database, user='outrider_relay')}",
        f"source.slot={database}",
        f"kafka.bootstrap_servers={kafka.bootstrap_servers}",
    ]

    def run(*flags):
        words = [word for each in sets for word in ("--set", f"pipelines.0.{each}")]
        told = outrider("doctor", "--json", *words, *flags, code=None)
        return {check["number"]: check for check in json.loads(told.stdout)["checks"]}

    return run


def test_init_writes_no_row_that_a_subscriber_must_apply(postgres, database):
    with Subscriber(postgres, database, "FOR ALL TABLES") as subscriber:
        init(postgres, database, "--apply", "--with", "emit,checkpoints,inbox")
        subscriber.catch_up()
        init(postgres, database, "--apply", "--table", "second")
        postgres.psql(init(postgres, database, "--table", "third"), database)
        subscriber.catch_up()
    assert postgres.query("TABLE outrider.schema_version", dbname=database) == [("dead_letters", 1)]
    assert postgres.scalar("SELECT count(*) FROM outrider_ddl.watched", dbname=database) == 3
    # The row has to survive a crash, and earlier releases look for a table.
    kinds = postgres.query(
        "SELECT relkind, relpersistence FROM pg_class"
        " WHERE oid = 'outrider.schema_version'::regclass",
        dbname=database,
    )
    assert kinds == [("r", "p")]


@pytest.mark.parametrize("major", postgres_majors.each([12, 18]))
def test_the_oldest_and_newest_server_do_the_same(major):
    with MajorCluster(major, dead_letters=False) as cluster:
        cluster.create_database("shop")
        cluster.psql("CREATE ROLE shop; ALTER DATABASE shop OWNER TO shop")
        flags = ["--with", "dead_letters", *POLLING] if major < 14 else []
        if major < 13:
            cluster.psql(
                "CREATE FUNCTION pg_catalog.gen_random_uuid() RETURNS uuid LANGUAGE sql"
                " AS 'SELECT md5(random()::text)::uuid'",
                "shop",
            )
        with Subscriber(cluster, "shop", "FOR ALL TABLES") as subscriber:
            output = init(cluster, "shop", "--apply", *flags)
            subscriber.catch_up()
        assert "outrider.dead_letters" in printed_sql(output, "Subscribers")
        cluster.psql(printed_sql(output, "Backups"), "shop")
        assert "Backups" not in init(cluster, "shop", *flags)


@pytest.mark.parametrize("printed_by", ["init", "doctor"])
def test_the_printed_sql_lets_a_subscriber_take_every_table(postgres, database, doctor, printed_by):
    flags = ["--with", "checkpoints,polling_refusals,inbox,event_trigger,dead_letters", *POLLING]
    with Subscriber(postgres, database, "FOR ALL TABLES") as subscriber:
        script = init(postgres, database, *flags)
        assert '"everything"' in script
        postgres.psql(script, database)
        if printed_by == "init":
            subscriber.run(printed_sql(script, "Subscribers"))
        else:
            check = doctor(*POLLING)[55]
            assert check["verdict"] == "warn" and '"everything"' in check["found"]
            subscriber.run(check["fix"]["text"])
        postgres.psql(f"{EVENT}; {DEAD_LETTER}", database)
        subscriber.catch_up()
        subscriber.refresh()  # Fails if any published table is missing.
        postgres.psql(
            f"{EVENT}; UPDATE outbox SET processed_at = now(); DELETE FROM outrider.dead_letters;"
            " INSERT INTO outrider.checkpoints VALUES ('d', 's', '', 'w', 1, NULL);"
            " UPDATE outrider.checkpoints SET revision = 2",
            database,
        )
        subscriber.catch_up()
        for table in ("outbox", "outrider.dead_letters", "outrider.checkpoints"):
            rows = f"SELECT * FROM {table} ORDER BY 1"
            assert subscriber.run(rows) == postgres.psql(rows, database)


@pytest.mark.parametrize("layout", ["outbox_table_simple", "outbox_table_partitioned"])
def test_a_publication_of_a_schema_needs_only_the_tables_there(postgres, database, layout):
    if postgres.version < 15:
        pytest.skip("publications of schemas came with PostgreSQL 15")
    with Subscriber(postgres, database, "FOR TABLES IN SCHEMA public") as subscriber:
        sql = printed_sql(init(postgres, database, "--apply", "--with", layout), "Subscribers")
        assert "outrider" not in sql
        subscriber.run(sql)
        simple = "INSERT INTO outbox (aggregate_id, type) VALUES (1, 'made')"
        postgres.psql(simple if layout == "outbox_table_simple" else EVENT, database)
        subscriber.catch_up()
        subscriber.refresh()


def test_without_neighbours_init_names_what_it_adds_and_the_trigger(postgres, database, doctor):
    postgres.psql("CREATE TABLE other (); CREATE PUBLICATION narrow FOR TABLE other", database)
    before, _first, steps = init(postgres, database, "--apply").partition("init adds to")
    words = " ".join(before.split())
    for expected in ("outbox table public.outbox", "outrider.dead_letters", f"slot {database}"):
        assert expected in steps
    assert "runs as its owner after DDL statements" in words and "--no-event-trigger" in words
    assert "Subscribers" not in before and "Backups" not in before
    checks = doctor()
    assert [checks[number]["verdict"] for number in (55, 56, 57)] == ["pass"] * 3
    assert "Event trigger" not in init(postgres, database, "--no-event-trigger")


def test_an_outbox_that_may_not_be_changed_for_want_of_an_identity(postgres, database, doctor):
    postgres.psql(
        "CREATE TABLE outbox (id uuid, aggregate_type text, aggregate_id text, event_type text,"
        " payload jsonb, created_at timestamptz DEFAULT now());"
        " CREATE PUBLICATION audit FOR TABLE outbox WITH (publish = 'insert, delete')",
        database,
    )
    cleans = ["--set", "pipelines.0.cleanup.retention_ms=86400000"]
    sql = printed_sql(init(postgres, database, "--apply", *cleans), "Replica identity")
    assert doctor()[56]["verdict"] == "pass", "without the clean-up the relay deletes nothing"
    check = doctor(*cleans)[56]
    assert check["verdict"] == "fail" and '"audit"' in check["found"]
    assert check["fix"]["text"] + ";" == sql
    postgres.psql(f"{sql} {EVENT}; DELETE FROM outbox", database)
    assert doctor(*cleans)[56]["verdict"] == "pass"


def run_tool(postgres, name, *words):
    return subprocess.run(
        [postgres._tool(name), *map(str, words)], capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize(
    "flags", [[], ["--table", "Sales.outbox", *POLLING], ["--with", "outbox_table_partitioned"]]
)
def test_the_owners_dump_works_with_the_printed_flags_or_grant(postgres, database, doctor, flags):
    postgres.query(f"ALTER DATABASE {database} OWNER TO shop")

    def dump(*more):
        return run_tool(postgres, "pg_dump", "-d", postgres.dsn(database, user="shop"), *more)

    output = init(postgres, database, "--apply", *flags)
    assert "permission denied" in dump("--schema-only").stderr
    grant = printed_sql(output, "Backups")
    assert output.index("Backups: ") < output.index("init adds"), "it is said beforehand"
    assert "also those of dead letters" in " ".join(output.split())
    exclusions = " ".join(output.split()).rpartition("give pg_dump ")[2].partition(". ")[0]
    done = dump(*shlex.split(exclusions.removesuffix(".")))
    assert done.returncode == 0, done.stderr
    if not flags:
        check = doctor()[57]
        assert check["verdict"] == "warn" and "GRANT SELECT" in check["fix"]["text"]
    postgres.psql(grant, database)
    for more in ([], ["--schema-only"]):
        done = dump(*more)
        assert done.returncode == 0, done.stderr
    if not flags:
        assert doctor()[57]["verdict"] == "pass"


def test_the_owner_restores_a_superusers_dump_as_init_says(postgres, database, tmp_path):
    output = " ".join(init(postgres, database, "--apply").split())
    assert "pg_restore -l DUMP | grep -v outrider_ddl > LIST" in output
    assert "pg_restore --no-owner -L LIST" in output
    postgres.psql(EVENT, database)
    dump, listing, copy = tmp_path / "dump", tmp_path / "list", f"{database}_restored"
    assert not run_tool(postgres, "pg_dump", "-Fc", "-f", dump, postgres.dsn(database)).returncode
    postgres.query(f"CREATE DATABASE {copy} OWNER shop")
    restore = ["pg_restore", "-1", "--no-owner", "-d", postgres.dsn(copy, user="shop")]
    assert "event trigger" in run_tool(postgres, *restore, dump).stderr
    entries = run_tool(postgres, "pg_restore", "-l", dump).stdout.splitlines(keepends=True)
    listing.write_text("".join(line for line in entries if "outrider_ddl" not in line))
    done = run_tool(postgres, *restore, "-L", listing, dump)
    assert done.returncode == 0, done.stderr
    assert postgres.scalar("SELECT count(*) FROM outbox", dbname=copy) == 1
    outrider("init", "--dsn", postgres.dsn(copy), "--only", "event_trigger", "--apply")
    assert postgres.scalar("SELECT count(*) FROM pg_event_trigger", dbname=copy) > 0
