"""outrider doctor: what it finds, and that it changes nothing."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from support.servers import postgres_majors
from support.cleanup import wait_until
from support.clients.open_transactions import abort_open_transactions
from support.servers.guarded_kafka import GuardedKafka
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.servers.postgres_majors import MajorCluster, Standby
from support.rigs.relay import ROOT, Relay, binary, environment, pipeline
from support.rigs.shipped_sql import run_file

TABLE = ("CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_type text, aggregate_id text,"
         " event_type text, payload jsonb)")


def doctor(config_path, *arguments):
    return subprocess.run([binary(), "doctor", "-c", config_path, *arguments],
                          capture_output=True, text=True, timeout=120, check=False,
                          env=environment())


def checks_of(config_path, *arguments):
    """(exit code, {number: check})."""
    done = doctor(config_path, "--json", *arguments)
    return done.returncode, {one["number"]: one for one in json.loads(done.stdout)["checks"]}


@pytest.fixture
def setup(postgres, kafka, database, unique):
    """A pipeline that is right: role, table, publication, slot, letters, topic."""
    name = f"doctor_{unique}"
    postgres.query(f"CREATE ROLE {name} LOGIN REPLICATION")
    postgres.psql(f"{TABLE}; CREATE PUBLICATION {name} FOR TABLE outbox WITH (publish = 'insert');"
                  f" SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')", database)
    postgres.query(f"GRANT SELECT ON outbox TO {name}", dbname=database)
    postgres.install_dead_letters(database, name)
    run_file(postgres, database, "event_trigger.sql", slot=name, publication=name)
    kafka.create_topics(name)
    line = pipeline(postgres.dsn(database, name), kafka.bootstrap_servers, slot=name,
                    plugin="pgoutput", topic=name,
                    source={"create_slot": False, "create_publication": False})
    line["delivery"] = {"position_topic": name + ".positions"}
    with Relay(line) as relay:
        yield name, relay
    postgres.query(f"DROP OWNED BY {name}", dbname=database)
    postgres.query(f"DROP ROLE {name}")


def everything(postgres, kafka, database):
    """What a server could have been changed in."""
    return (postgres.query("SELECT slot_name, confirmed_flush_lsn::text, catalog_xmin::text"
                           " FROM pg_replication_slots ORDER BY 1"),
            postgres.query("SELECT oid::text, relname FROM pg_class ORDER BY 1", None, database),
            postgres.query("SELECT name, setting FROM pg_settings ORDER BY 1"),
            {topic: kafka.end_offsets(topic) for topic in sorted(kafka.topics())})


def test_nothing_fails_where_all_is_right_and_nothing_is_changed(postgres, kafka, database, setup):
    _name, relay = setup
    # An earlier test's transaction would add its marker to a topic when it times out.
    abort_open_transactions(kafka)
    before = everything(postgres, kafka, database)
    code, checks = checks_of(relay.config_path)
    wrong = {n: one for n, one in checks.items() if one["verdict"] == "fail"}
    assert (code, wrong) == (0, {})
    # Without a time column the table can have no receipts, which 120 and 121 must say.
    warned = {n for n, one in checks.items() if one["verdict"] == "warn"}
    assert warned - {2, 20, 65} == {120, 121}, checks
    for number in (10, 13, 14, 30, 33, 40, 41, 44, 50, 51, 60, 61, 62, 63, 64, 66):
        assert checks[number]["verdict"] == "pass", checks[number]
    assert everything(postgres, kafka, database) == before
    text = doctor(relay.config_path, "--all")
    assert text.returncode == 0 and ", 0 fail, " in text.stdout
    assert all(len(line) <= 100 or line.startswith(" " * 12 + "in ")
               for line in text.stdout.splitlines()), text.stdout


def test_everything_that_is_wrong_is_told_in_one_run(postgres, kafka, database, setup):
    name, relay = setup
    postgres.query(f"ALTER ROLE {name} NOREPLICATION")
    postgres.query(f"ALTER PUBLICATION {name} SET (publish = 'delete')", None, database)
    postgres.query("ALTER TABLE outbox RENAME payload TO body", None, database)
    postgres.query(f"REVOKE INSERT ON outrider.dead_letters FROM {name}", None, database)
    postgres.query("DROP VIEW outrider.outbox_dead_letters", None, database)
    kafka.delete_topics(name)
    wait_until(lambda: name not in kafka.topics(), 30, "the topic to be gone")
    relay.config["pipelines"][0]["kafka"]["topics"]["create"] = False
    relay.write_config()
    code, checks = checks_of(relay.config_path)
    assert code == 1
    assert {n for n, one in checks.items() if one["verdict"] == "fail"} == {13, 40, 50, 62}
    assert checks[51]["verdict"] == "warn"
    assert checks[14]["verdict"] == "not applicable" and "13" in checks[14]["found"]
    postgres.query("ALTER TABLE outbox RENAME body TO payload", None, database)
    _code, checks = checks_of(relay.config_path)
    assert checks[40]["verdict"] == "pass"
    assert checks[41]["verdict"] == "fail"  # Hidden as long as no table could be judged.
    postgres.psql(checks[41]["fix"]["text"], database)
    postgres.psql(checks[50]["fix"]["text"], database)
    postgres.psql(checks[13]["fix"]["text"], database)
    _code, checks = checks_of(relay.config_path)
    assert {n for n, one in checks.items() if one["verdict"] == "fail"} == {62}


def test_servers_that_are_away_do_not_hide_each_other(setup):
    _name, relay = setup
    line = relay.config["pipelines"][0]
    line["source"]["dsn"] = re.sub(r"port=\d+", "port=1", line["source"]["dsn"])
    relay.write_config()
    code, checks = checks_of(relay.config_path)
    assert code == 1
    assert checks[10]["verdict"] == "fail" and checks[10]["fix"]["note"]
    assert checks[12]["verdict"] == "not applicable"
    assert checks[63]["verdict"] == "pass"
    line["kafka"]["bootstrap_servers"] = "127.0.0.1:1"
    relay.write_config()
    _code, checks = checks_of(relay.config_path)
    assert checks[60]["verdict"] == "fail" and checks[10]["verdict"] == "fail"


@pytest.mark.parametrize("api, error", [("Produce", Error.NOT_ENOUGH_REPLICAS),
                                        ("CreateTopics", Error.REQUEST_TIMED_OUT)])
def test_a_passing_fault_of_kafka_fails_no_check(kafka, setup, api, error):
    _name, relay = setup
    refused = []

    def refuse_once(request):
        if request.api == api and not refused:
            refused.append(request)
            return Action(refuse=error)
        return None

    with KafkaProxy(kafka.bootstrap_servers, refuse_once) as proxy:
        relay.config["pipelines"][0]["kafka"]["bootstrap_servers"] = proxy.bootstrap_servers
        relay.write_config()
        code, checks = checks_of(relay.config_path)
    assert refused
    assert code == 0, [one for one in checks.values() if one["verdict"] == "fail"]


def test_a_missing_secret_is_a_failed_check_and_secrets_are_never_printed(setup):
    _name, relay = setup
    line = relay.config["pipelines"][0]
    line["source"]["dsn"] += " password=Marker-of-Alice"
    line["kafka"]["properties"] = {"sasl.password": "Marker-of-Bob",
                                   "sasl.username": "${env:NOT_THERE_AT_ALL}"}
    relay.write_config()
    for arguments in ((), ("--all",), ("--json",)):
        done = doctor(relay.config_path, *arguments)
        assert done.returncode == 1
        assert "NOT_THERE_AT_ALL" in done.stdout
        assert "Marker-of" not in done.stdout + done.stderr


def test_a_relay_that_runs_is_not_disturbed(postgres, kafka, database, setup):
    name, relay = setup
    relay.start()
    code, checks = checks_of(relay.config_path)
    assert code == 0, [one for one in checks.values() if one["verdict"] == "fail"]
    assert "held by a relay" in checks[32]["found"]
    assert checks[67]["verdict"] == "pass", checks[67]
    postgres.query("INSERT INTO outbox VALUES (gen_random_uuid(), 'a', 'k', 't', '{}')", None,
                   database)
    wait_until(lambda: kafka.count(name) == 1, 20, "the record")
    assert relay.stop() == 0


def test_a_topic_that_may_not_be_written_is_named_and_stays_empty(postgres, database, setup):
    name, relay = setup
    with GuardedKafka() as kafka:
        kafka.create_topics(name)
        relay.config["pipelines"][0]["kafka"] = {**kafka.client(), "topics": {"create": False}}
        relay.write_config()
        _code, checks = checks_of(relay.config_path)
        assert checks[63]["verdict"] == "pass", checks[63]
        kafka.forbid(name)
        wait_until(lambda: doctor(relay.config_path).returncode, 30, "the broker to apply the ACL")
        code, checks = checks_of(relay.config_path)
        assert code == 1
        fault = next(one for one in (checks[62], checks[63]) if one["verdict"] == "fail")
        assert name in fault["found"]
        assert "--allow-principal User:relay --operation Write" in fault["fix"]["text"]
        assert kafka.count(name) == 0


def test_the_checks_that_the_manual_names_are_listed():
    listed = re.findall(r"^ ?(\d+)  ", subprocess.run(
        [binary(), "doctor", "--list"], capture_output=True, text=True, check=True).stdout,
        flags=re.M)
    manual = "".join(page.read_text("utf-8") for page in Path(ROOT, "docs").rglob("*.md"))
    named = set(re.findall(r"\bchecks?\s(\d+)\b(?![,.]\d)", manual))
    assert len(named) > 10 and named - set(listed) == set()


def test_init_restores_the_version_that_a_dump_of_the_schema_lacks(postgres, database):
    def init(*arguments):
        return subprocess.run([binary(), "init", "--dsn", postgres.dsn(database), *arguments],
                              capture_output=True, text=True, timeout=60, check=False,
                              env=environment())

    postgres.install_dead_letters(database)
    postgres.query("DELETE FROM outrider.schema_version", None, database)
    done = init("--only", "dead_letters", "--role", "", "--apply")
    assert done.returncode == 0, done.stderr
    assert postgres.query("TABLE outrider.schema_version", None, database) == [("dead_letters", 1)]


# Other major versions ---------------------------------------------------------------------------


def on_major(dsn, kafka, name):
    """A relay's configuration for a superuser of a throw-away server."""
    line = pipeline(dsn, kafka.bootstrap_servers, slot=name, plugin="pgoutput", topic=name,
                    source={"create_slot": False, "create_publication": False})
    line["delivery"] = {"position_topic": name + ".positions"}
    return Relay(line)


def prepared(cluster, name, more=""):
    cluster.query(f"{TABLE}; CREATE PUBLICATION {name} FOR TABLE outbox WITH (publish = 'insert')")
    cluster.query(f"SELECT pg_create_logical_replication_slot('{name}', 'pgoutput'{more})")


@pytest.mark.parametrize("major", postgres_majors.each(postgres_majors.ALL, usual=[15, 18]))
def test_every_major_version_is_asked_in_its_own_words(kafka, topic, major):
    with MajorCluster(major) as cluster:
        prepared(cluster, "asked")
        kafka.create_topics(topic)
        with on_major(cluster.dsn(), kafka, "asked") as relay:
            relay.config["pipelines"][0]["route"]["topic"] = topic
            relay.write_config()
            code, checks = checks_of(relay.config_path)
    assert code == 0, [one for one in checks.values() if one["verdict"] == "fail"]
    assert checks[11]["found"] == f"PostgreSQL {major}"
    assert checks[21]["verdict"] == ("pass" if major >= 18 else "not applicable")
    assert checks[34]["verdict"] == "not applicable"
    assert ("17" in checks[34]["found"]) == (major < 17)


def test_a_failover_slot_is_right_once_its_copy_is_synced(kafka, topic):
    with MajorCluster(17) as primary:
        prepared(primary, "failing", ", false, false, true")
        kafka.create_topics(topic)
        with Standby(primary, settings={"sync_replication_slots": "on"}) as standby:
            hosts = (f"host={primary.host},{standby.host} port={primary.port},{standby.port}"
                     " dbname=postgres user=postgres target_session_attrs=read-write")
            with on_major(hosts, kafka, "failing") as relay:
                relay.config["pipelines"][0]["route"]["topic"] = topic
                relay.write_config()
                _code, checks = checks_of(relay.config_path)
                assert checks[34]["verdict"] == "fail", checks[34]

                def synced():
                    primary.query("SELECT pg_log_standby_snapshot(), pg_switch_wal()")
                    primary.query("SELECT pg_replication_slot_advance('failing',"
                                  " pg_current_wal_lsn())")
                    return standby.query("SELECT 1 FROM pg_replication_slots WHERE synced"
                                         " AND NOT temporary")

                wait_until(synced, 60, "the slot to be synced", 0.3)
                code, checks = checks_of(relay.config_path)
                assert (code, checks[34]["verdict"]) == (0, "pass"), checks[34]
