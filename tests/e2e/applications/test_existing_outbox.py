"""`init` in a database that has an outbox already. The tests follow its advice as it is printed."""

import contextlib
import re
import shlex
import subprocess

import pytest

from e2e.records.test_frameworks import recipes
from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.downloads import shipped_librdkafka
from support.rigs.relay import EXIT_CONFIGURATION, binary, environment
from support.servers.postgres_cluster import PostgresCluster
from support.servers.secure_kafka import PASSWORD, USER, SecureKafka

TABLE = """CREATE TABLE {0} (id bigserial PRIMARY KEY, aggregatetype text, aggregateid text,
  type text, payload jsonb, published_at timestamptz)"""
ROWS = """INSERT INTO {0} (aggregatetype, aggregateid, type, payload, published_at)
  SELECT 'order', '17', 'Placed', to_jsonb(n), {3} FROM generate_series({1}, {2}) n"""
SNAPSHOT = "pipelines.0.source.snapshot=initial"
NO_SNAPSHOT = "pipelines.0.source.snapshot=never"


def offered_flags(text):
    """{table: flags}"""
    offers = [shlex.split(each) for each in re.findall(r"any --table: (.*)", text)]
    return {flags[flags.index("--table") + 1]: flags for flags in offers}


def republish(starter, text):
    command = re.search(r"outrider (republish .*)", text)[1]
    wait_until(lambda: starter.command("status", code=None).returncode == 0, 90, "the relay")
    starter.run(*shlex.split(command.replace("-c FILE", f"-c {starter.file}")))


def values(consumer, topic, count):
    return [int(record.value) for record in consumer.read_until(topic, count, 120)]


def test_an_outbox_of_another_name_is_offered_and_its_waiting_rows_are_sent(starter, consumer):
    table = 'shop."Events"'
    starter.sql(f"CREATE SCHEMA shop; {TABLE.format(table)}")
    starter.sql(f"{ROWS.format(table, 1, 3, 'now()')}; {ROWS.format(table, 4, 5, 'NULL')}")
    starter.sql("CREATE TABLE jobs (id uuid PRIMARY KEY, type text, payload jsonb)")
    told = starter.init("--with", "emit", code=EXIT_CONFIGURATION).stderr
    assert list(offered_flags(told)) == [table]

    flags = offered_flags(told)[table]
    told = starter.init(*flags, code=EXIT_CONFIGURATION).stderr
    assert "has rows from before the slot" in told and "looks like" not in told
    starter.init(*flags, "--set", NO_SNAPSHOT)
    starter.start()
    republish(starter, told)
    starter.sql(ROWS.format(table, 6, 6, "NULL"))
    assert values(consumer, starter.name, 3) == [4, 5, 6]


def test_an_outbox_that_appears_later_is_warned_of(starter):
    starter.init("--with", "emit")
    starter.sql(TABLE.format("outbox_events"))
    assert "outbox_events looks like an outbox" in starter.doctor(45)["found"]
    told = starter.init("--with", "emit").stderr
    starter.sql(re.search(r"DROP FUNCTION .*?\)", told)[0])
    subprocess.run("rm " + re.search(r"remove (.*?), and", told)[1], shell=True, check=True)
    assert "looks like" not in starter.init(*offered_flags(told)["public.outbox_events"]).stderr


def test_doctor_names_waiting_rows_until_the_relay_has_run(starter, consumer):
    starter.sql(f"{TABLE.format('outbox')}; {ROWS.format('outbox', 1, 5, 'NULL')}")
    starter.init("--set", NO_SNAPSHOT)
    starter.file.write_text(re.sub(r" +snapshot: .*\n", "", starter.file.read_text()))
    starter.sql(ROWS.format("outbox", 6, 6, "now()"))
    assert "only a new slot gets a snapshot" in starter.doctor(45, "--set", SNAPSHOT)["found"]
    check = starter.doctor(45)
    assert check["verdict"] == "warn" and "has 5 row(s)" in check["found"]
    starter.start()
    assert values(consumer, starter.name, 1) == [6]
    republish(starter, check["fix"]["note"])
    assert values(consumer, starter.name, 6) == [6, 1, 2, 3, 4, 5]
    assert starter.doctor(45)["verdict"] == "pass"


def test_a_snapshot_that_is_asked_for_too_late_is_warned_of(starter, consumer):
    starter.sql(f"{TABLE.format('outbox')}; {ROWS.format('outbox', 1, 2, 'NULL')}")
    starter.init("--set", NO_SNAPSHOT)
    starter.sql(ROWS.format("outbox", 3, 3, "NULL"))
    starter.command("run", "--until-idle", "1")
    done = starter.command("run", "--until-idle", "1", "--set", SNAPSHOT)
    (line,) = [each for each in (done.stdout + done.stderr).splitlines() if "no snapshot" in each]
    assert "warn" in line.lower()
    starter.start()
    republish(starter, re.search(r'outrider republish [^"\\]*', line)[0])
    assert set(values(consumer, starter.name, 4)) == {1, 2, 3}


def test_a_large_or_locked_table_holds_nothing_up(starter):
    starter.sql(f"{TABLE.format('outbox')}; {ROWS.format('outbox', 1, 5000, 'now()')}")
    starter.sql(ROWS.format("outbox", 0, 0, "NULL"))
    printing = ("init", "--dsn", starter.cluster.dsn(starter.database), "--slot", starter.name)
    told = starter.run(*printing, code=EXIT_CONFIGURATION).stderr
    assert "--where 'published_at IS NULL'" in told and "also those that were sent" in told
    with contextlib.closing(starter.cluster.connect(starter.database, autocommit=False)) as other:
        other.cursor().execute("LOCK outbox")
        assert "CREATE PUBLICATION" in starter.run(*printing, "--set", NO_SNAPSHOT).stdout


def test_the_flags_for_the_table_of_each_framework_relay_its_event(starter):
    own = """CREATE TABLE my_outbox (event_id uuid PRIMARY KEY, topic text, "Key" text, body text);
      -- An event:
      INSERT INTO my_outbox VALUES (gen_random_uuid(), 'placed', '17', '{"total":4990}')"""
    queue = """CREATE TABLE event_queue (seq bigserial PRIMARY KEY, kind text, body jsonb);
      -- An event:
      INSERT INTO event_queue (kind, body) VALUES ('placed', '{"total":4990}')"""
    dsn = starter.cluster.dsn(starter.database)
    for number, script in enumerate([own, queue, *(each["sql"] for each in recipes().values())]):
        table, event = script.split("-- An event:")
        starter.sql(table.partition("CREATE PUBLICATION")[0])
        file = starter.file.with_name(f"{number}.yaml")
        init = ("init", "--dsn", dsn, "--role", starter.name, "--slot", f"{starter.name}_{number}")
        told = starter.run(*init, code=EXIT_CONFIGURATION).stderr
        ((name, flags),) = offered_flags(told).items()
        starter.run(*init, "--apply", "--write-config", file, "--set", "http.listen=", *flags)
        starter.sql(event)
        done = starter.run("run", "-c", file, "--dry-run", "--until-idle", "1")
        assert re.search(r"4990|orderId", done.stdout), (name, done.stdout + done.stderr)


@pytest.mark.full
def test_from_waiting_rows_to_a_kafka_with_scram_and_tls(tmp_path):
    with (
        PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster,
        SecureKafka() as kafka,
    ):
        cluster.query(
            f"{TABLE.format('outbox_events')}; {ROWS.format('outbox_events', 1, 5, 'NULL')}"
        )
        brokers = kafka.reach("SASLTLS")["bootstrap_servers"]
        script = f"""set -e
          outrider init --dsn "$ADMIN" --apply --table public.outbox_events \\
            --write-config outrider.yaml --bootstrap-servers {brokers} \\
            --set {SNAPSHOT} --set http.listen= \\
            --set pipelines.0.kafka.properties.security.protocol=SASL_SSL \\
            --set pipelines.0.kafka.properties.ssl.ca.location={kafka.authority.path} \\
            --set pipelines.0.kafka.properties.sasl.mechanism=SCRAM-SHA-512 \\
            --set pipelines.0.kafka.properties.sasl.username={USER} \\
            --set 'pipelines.0.kafka.properties.sasl.password=${{env:KAFKA_PASSWORD}}'
          printf 'chosen\\nchosen\\n' | psql "$ADMIN" -c '\\password outrider_relay'
          outrider doctor -c outrider.yaml
          outrider run -c outrider.yaml --until-idle 2"""
        (tmp_path / "outrider").symlink_to(binary())
        env = {**environment(), **shipped_librdkafka.environment(), "ADMIN": cluster.dsn()}
        env |= {"KAFKA_PASSWORD": PASSWORD, "RELAY_PASSWORD": "chosen"}
        env["PATH"] = f"{tmp_path}:{cluster.bin_dir}:{env['PATH']}"
        # Without a terminal psql reads the password from the pipe.
        subprocess.run(
            ["bash", "-c", script],
            cwd=tmp_path,
            env=env,
            start_new_session=True,
            timeout=300,
            check=True,
        )
        consumer = Consumer(kafka.bootstrap_servers)
        assert values(consumer, "outbox.event.Placed", 5) == [1, 2, 3, 4, 5]
