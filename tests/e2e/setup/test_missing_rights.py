"""`init` without an administrator's rights: one script for the administrator, then it completes."""

import contextlib
import re

import pytest

from support.rigs.starter import Starter
from support.servers.postgres_cluster import PostgresCluster

TABLE = """CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  aggregate_type text, aggregate_id text, event_type text, payload jsonb)"""
OWNER = "ALTER DATABASE {db} OWNER TO {me}"
#: What the administrator has set up, the helpers, and the most statements that are left to them.
CASES = {
    "owner": (OWNER, "emit", 7),
    "owner with CREATEROLE": (OWNER + "; ALTER ROLE {me} CREATEROLE", "emit", 7),
    "owner with REPLICATION": (OWNER + "; ALTER ROLE {me} REPLICATION", "emit", 6),
    "table of another": (f"{OWNER}; {TABLE}; GRANT SELECT ON outbox TO {{me}}", "emit", 9),
    "no rights": ("SELECT", "emit,messages,uuidv7,inbox", 21),
    "partitions": ("SELECT", "emit,outbox_table_partitioned", 21),
    "rds": (OWNER + "; CREATE ROLE rds_replication", "emit", 7),
}
REPEATS = ("owner with CREATEROLE", "owner with REPLICATION", "partitions", "rds")


@pytest.fixture(scope="module")
def server():
    with PostgresCluster(dead_letters=False) as cluster:
        yield cluster


def administrators_script(output):
    return re.findall(r"^-- For an administrator.*?^-- End of the admin", output, re.M | re.S)


@pytest.mark.parametrize(
    "case", [pytest.param(each, marks=[pytest.mark.full] * (each in REPEATS)) for each in CASES]
)
def test_one_script_for_the_administrator_and_the_next_run_completes(
    server, kafka, consumer, unique, case
):
    prepared, helpers, most = CASES[case]
    name, me = f"rights_{unique}", f"me_{unique}"
    server.query(f"CREATE DATABASE {name}")
    starter = Starter(server, name, kafka, name)
    starter.sql(f"CREATE ROLE {me} LOGIN; {prepared.format(db=name, me=me)}")
    init = ("init", "--apply", "--dsn", server.dsn(name, me), "--with", helpers, "--slot", name)
    init += ("--role", name, "--app-role", starter.app, "--write-config", starter.file)
    init += ("--bootstrap-servers", kafka.bootstrap_servers, "--set", "http.listen=")
    init += ("--set", f"pipelines.0.route.topic={name}")
    with contextlib.closing(starter):
        first = starter.run(*init, code=78)
        assert server.slot(name) is None
        (script,) = administrators_script(first.stdout)
        assert first.stdout.count("left for an administrator") <= most
        assert f"\\password {name}" in script
        server.psql(script, name)
        assert not administrators_script(starter.run(*init).stdout)
        if case == "rds":
            # The imitation lends nothing.
            starter.sql(f"DROP ROLE rds_replication; ALTER ROLE {name} REPLICATION")
        starter.as_app("SELECT outrider.emit('Placed', 17, '1')")
        starter.command("run", "--until-idle", "1")
        assert [record.key for record in consumer.read_until(name, 1)] == [b"17"]


def test_the_statements_of_all_pipelines_are_printed_at_once(server, run_init, unique):
    name = f"several_{unique}"
    server.query(f"CREATE ROLE {name} LOGIN")
    server.query(f"CREATE DATABASE {name} OWNER {name}")
    flags = ["--apply", "--dsn", server.dsn(name, name), "--role", f"relay_{unique}"]
    for number in range(2):
        for setting in (
            f"name=p{number}",
            f"source.dsn={server.dsn(name)}",
            f"source.slot={name}_{number}",
            f"source.publication={name}_{number}",
            f"outbox.tables=[outbox_{number}]",
        ):
            flags += ["--set", f"pipelines.{number}.{setting}"]
    server.psql("\n".join(administrators_script(run_init(*flags, code=78).stdout)), name)
    assert "init adds to" in run_init(*flags).stdout
    assert server.slot(f"{name}_0") and server.slot(f"{name}_1")


def test_a_dropped_emit_is_not_reported_as_kept(server, kafka, unique):
    name = f"dropped_{unique}"
    server.query(f"CREATE DATABASE {name}")
    init = ("init", "--apply", "--with", "emit", "--slot", name, "--role", name, "--dsn")
    with contextlib.closing(Starter(server, name, kafka, name)) as starter:
        starter.run(*init, server.dsn(name))
        assert "may not replace it" in starter.run(*init, server.dsn(name, name)).stdout
        starter.sql("DROP FUNCTION outrider.emit(text, text, jsonb, jsonb, text, uuid)")
        (script,) = administrators_script(
            starter.run(*init, server.dsn(name, name), code=78).stdout
        )
        assert "emit" in script
