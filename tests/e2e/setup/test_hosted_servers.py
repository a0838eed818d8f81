"""init, doctor and run against imitations of managed services, and with failover slots."""

import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.relay import EXIT_CONFIGURATION, Relay, binary, environment, pipeline
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import INSTALLED, MajorCluster

POLLING = ("--set", "pipelines.0.source.mode=polling")
OUTBOX = (
    "CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text,"
    " aggregate_id text, event_type text, payload {payload}) {more}"
)
INSERT = (
    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
    " VALUES ('order', 'k', 'made', '1')"
)


def outrider(*arguments):
    return subprocess.run(
        [binary(), *arguments], capture_output=True, text=True, timeout=120, env=environment()
    )


def doctor(relay):
    report = json.loads(outrider("doctor", "--json", "-c", relay.config_path).stdout)
    return {check["number"]: check for check in report["checks"]}


def failures(checks):
    return {number for number, check in checks.items() if check["verdict"] == "fail"}


@pytest.fixture(scope="module")
def server():
    """Roles and slots belong to the whole server, so these tests have their own."""
    with PostgresCluster(dead_letters=False) as cluster:
        cluster.query("CREATE ROLE admin LOGIN CREATEROLE REPLICATION")
        yield cluster


@pytest.fixture
def name(server, unique):
    """Of a database that `admin` owns, and free for a role and a slot."""
    server.query(f"CREATE DATABASE db_{unique} OWNER admin")
    return f"db_{unique}"


@pytest.fixture(scope="module")
def aurora():
    """Without logical replication: the WAL functions raise, and so does pg_stat_wal always."""
    with MajorCluster(min(INSTALLED, 18), settings={"wal_level": "replica"}) as cluster:
        cluster.query("CREATE ROLE rds_replication")
        refuse = (
            "RAISE object_not_in_prerequisite_state USING MESSAGE = 'wal_level must be logical'"
        )
        for function, result in (
            ("pg_current_wal_lsn()", "pg_lsn"),
            ("pg_current_wal_insert_lsn()", "pg_lsn"),
            ("pg_walfile_name(lsn pg_lsn)", "text"),
        ):
            # Replacing is not enough: the server finds a built-in function by its number.
            cluster.query(f"ALTER FUNCTION {function} RENAME TO real_{function.split('(')[0]}")
            cluster.query(
                f"CREATE FUNCTION pg_catalog.{function} RETURNS {result} LANGUAGE plpgsql"
                f" AS $$ BEGIN {refuse}; END $$"
            )
        cluster.query("REVOKE SELECT ON pg_stat_wal FROM PUBLIC")
        done = outrider("init", "--dsn", cluster.dsn(), "--apply", *POLLING)
        assert done.returncode == 0, done.stderr
        yield cluster


@pytest.mark.parametrize(
    "encoding, table",
    [
        ("LATIN1", None),
        ("UTF8", OUTBOX.format(payload="numeric", more="")),
        (
            "UTF8",
            OUTBOX.format(payload="text", more="PARTITION BY HASH (id);")
            + "CREATE TABLE part PARTITION OF outbox FOR VALUES WITH (MODULUS 1, REMAINDER 0)",
        ),
    ],
    ids=["latin1", "numeric", "partitioned"],
)
def test_init_chooses_the_plugin_as_run_does(server, kafka, consumer, unique, encoding, table):
    """S8."""
    name = f"auto_{unique}"
    server.query(f"CREATE DATABASE {name} ENCODING '{encoding}' TEMPLATE template0")
    if table:
        server.query(table, dbname=name)
    line = pipeline(server.dsn(name), kafka.bootstrap_servers, slot=name, topic=name)
    with Relay(line) as relay:
        failover = ", failover => true" if server.version >= 17 else ""
        script = outrider("init", "-c", relay.config_path).stdout
        assert f"'{name}', 'pgoutput'{failover})" in script
        done = outrider("init", "-c", relay.config_path, "--apply")
        assert done.returncode == 0, done.stderr
        assert server.slot(name)["plugin"] == "pgoutput"
        server.query(INSERT, dbname=name)
        relay.start()
        assert [record.value for record in consumer.read_until(name, 1)] == [b"1"]


def test_init_falls_back_where_the_role_cannot_see_that_wal2json_is_refused(server, name):
    if not server.knows_plugin_list:
        pytest.skip("this PostgreSQL minor release has no output_plugin_libraries")
    # This publication makes init try wal2json.
    server.query("CREATE PUBLICATION outrider WITH (publish = 'update')", dbname=name)
    server.query("ALTER PUBLICATION outrider OWNER TO admin", dbname=name)
    server.set("output_plugin_libraries", "pgoutput")
    try:
        dsn = server.dsn(name, "admin")
        done = outrider("init", "--dsn", dsn, "--apply", "--role", "", "--slot", name)
    finally:
        server.set("output_plugin_libraries", None)
    assert done.returncode == 0 and "the slot is made with pgoutput" in done.stdout, done.stderr
    assert server.slot(name)["plugin"] == "pgoutput"


def test_init_for_polling_needs_no_superuser(server, name):
    """A11."""
    done = outrider("init", "--dsn", server.dsn(name, "admin"), "--apply", "--role", name, *POLLING)
    assert done.returncode == 0, done.stderr
    assert server.psql("SELECT count(*) FROM outbox", name, user=name) == "0\n"


def test_init_tries_and_a_refusal_leaves_no_slot_behind(server, name):
    """A11."""
    flags = ("init", "--dsn", server.dsn(name, "admin"), "--apply", "--role", name, "--slot", name)
    if server.version >= 16:  # A role that may replicate can pass that right on there.
        server.query("ALTER ROLE admin NOREPLICATION")
    refused = outrider(*flags)
    server.query("ALTER ROLE admin REPLICATION")
    assert refused.returncode == EXIT_CONFIGURATION
    assert "(42501)" in refused.stderr and f"ALTER ROLE {name} REPLICATION" in refused.stdout
    server.query(f"CREATE ROLE {name} LOGIN REPLICATION")
    server.query("CREATE TABLE theirs (id uuid, aggregate_id text, payload jsonb)", dbname=name)
    late = outrider(*flags, "--table", "public.outbox", "--table", "public.theirs")
    assert late.returncode == EXIT_CONFIGURATION and "table theirs" in late.stderr
    assert server.slot(name) is None
    done = outrider(*flags)
    assert done.returncode == 0, done.stderr
    assert server.slot(name)


def test_aurora_without_logical_replication_can_be_polled(aurora, kafka, consumer, topic):
    """A16."""
    dsn = aurora.dsn(user="outrider_relay")
    line = pipeline(dsn, kafka.bootstrap_servers, topic=topic)
    line["source"] = {"dsn": dsn, "mode": "polling"}
    with Relay(line) as relay:
        checks = doctor(relay)
        assert not failures(checks) and checks[43]["verdict"] == "pass", checks
        aurora.query(INSERT)
        relay.start()
        assert [record.value for record in consumer.read_until(topic, 1)] == [b"1"]


def test_aurora_without_logical_replication_is_told_its_parameter(aurora, kafka, topic):
    """A16."""
    line = pipeline(aurora.dsn(user="outrider_relay"), kafka.bootstrap_servers, topic=topic)
    with Relay(line) as relay:
        checks = doctor(relay)
        assert checks[10]["verdict"] == "pass", checks[10]
        assert "rds.logical_replication" in checks[12]["fix"]["note"]
        assert relay.start(wait_ready=False).wait() == EXIT_CONFIGURATION
        assert "rds.logical_replication" in relay.log_text()


def test_run_and_doctor_name_the_same_grant_on_rds(server, kafka, name):
    """A22."""
    server.query(f"CREATE ROLE {name} LOGIN; CREATE ROLE rds_replication")
    grant = f"GRANT rds_replication TO {name}"
    try:
        with Relay(pipeline(server.dsn(name, name), kafka.bootstrap_servers, slot=name)) as relay:
            assert doctor(relay)[13]["fix"]["text"] == grant
            assert relay.start(wait_ready=False).wait() == EXIT_CONFIGURATION
            assert grant in relay.log_text()
    finally:
        server.query("DROP ROLE rds_replication")


@pytest.mark.parametrize(
    "revoked", ["pg_walfile_name", "pg_walfile_name, pg_control_system, pg_stat_get_wal"]
)
def test_doctor_and_run_do_without_the_control_functions(server, kafka, consumer, name, revoked):
    """A21."""
    line = pipeline(
        server.dsn(name, name), kafka.bootstrap_servers, slot=name, topic=name, plugin="pgoutput"
    )
    with Relay(line) as relay:
        done = outrider(
            "init", "-c", relay.config_path, "--dsn", server.dsn(name), "--role", name, "--apply"
        )
        assert done.returncode == 0, done.stderr
        server.query(f"REVOKE EXECUTE ON FUNCTION {revoked} FROM PUBLIC", dbname=name)
        assert not failures(doctor(relay))
        server.query(INSERT, dbname=name)
        relay.start()
        assert [record.value for record in consumer.read_until(name, 1)] == [b"1"]
        assert relay.stop() == 0


def test_a_star_in_synchronous_standby_names_is_waited_out(rig):
    """A7: at the first start, and by an active relay and its standby."""
    r = rig()
    r.cluster.set("synchronous_standby_names", "*")

    def waits(relay):
        assert relay.running(), relay.log_text()
        status, reason = relay.get("/readyz")
        return status == 503 and "synchronous_standby_names" in reason

    r.start(wait_ready=False)
    wait_until(lambda: waits(r.relay), 30, "the cause in /readyz")
    assert 17 in failures(doctor(r.relay))
    r.cluster.set("synchronous_standby_names", "")
    r.relay.wait_ready()
    with r.another_relay().start() as standby:
        r.cluster.set("synchronous_standby_names", "*")
        wait_until(lambda: waits(r.relay) and waits(standby), 30, "both to wait")
        r.cluster.set("synchronous_standby_names", "")
        r.insert(1, 2)
        r.expect([1, 2])
        r.relay.wait_ready()
        standby.wait_ready()


def test_failover_slots_are_created_on_request(kafka, name):
    with MajorCluster(15) as older:
        early = outrider("init", "--dsn", older.dsn(), "--apply", "--failover")
    assert early.returncode == EXIT_CONFIGURATION and "came with 17" in early.stderr
    assert early.stdout == ""
    with MajorCluster(17) as cluster:
        apply = ("init", "--dsn", cluster.dsn(), "--apply")
        assert outrider(*apply, "--slot", "by_init", "--failover").returncode == 0
        assert outrider(*apply, "--slot", "plain", "--no-failover").returncode == 0
        line = pipeline(
            cluster.dsn(),
            kafka.bootstrap_servers,
            slot=name,
            plugin="pgoutput",
            source={"failover_slot": True},
        )
        with Relay(line).start() as relay:
            assert relay.stop() == 0
        failover = "SELECT slot_name, failover FROM pg_replication_slots"
        assert dict(cluster.query(failover)) == {"by_init": True, "plain": False, name: True}

        refused = outrider(*apply, "--slot", "plain", "--failover")
        assert refused.returncode == EXIT_CONFIGURATION
        command = refused.stderr[refused.stderr.index("psql -d") :].splitlines()[0]
        address = {"PGHOST": cluster.host, "PGPORT": str(cluster.port), "PGUSER": "postgres"}
        subprocess.run(command, shell=True, check=True, env={**environment(), **address})
        assert outrider(*apply, "--slot", "plain", "--failover").returncode == 0
