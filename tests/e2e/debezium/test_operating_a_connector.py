"""The operator's commands, and the transforms, of a relay that runs a Debezium connector's file."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
import yaml

from support.cleanup import temporary_directory, wait_until
from support.clients.consumer import Consumer
from support.rigs.advice import as_printed
from support.rigs.recovering import drop_sql
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_POISON, binary, environment

COLUMNS = "(id text PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb)"
INSERT = "INSERT INTO outbox VALUES ('e1', 'a', 'k', 't', '{}')"


@pytest.fixture(autouse=True)
def own_temporary_folder(monkeypatch, postgres, database):
    monkeypatch.setenv("TMPDIR", temporary_directory("sockets-"))
    postgres.psql(f"CREATE TABLE outbox {COLUMNS}", database)


@pytest.fixture
def relay_of(kafka, relay_factory):
    def make(settings, **variables):
        brokers = ["--bootstrap-servers", kafka.bootstrap_servers]
        settings = settings | {"snapshot.mode": "no_data"}
        return relay_factory(connector=settings, arguments=brokers, env=variables)

    return make


@pytest.fixture
def read(kafka, topic):
    kafka.create_topics(topic, partitions=1)
    consumer = Consumer(kafka.bootstrap_servers)

    def records(count):
        return consumer.read_until(topic, count)

    return records


def outrider(*words, code=0, cwd=None):
    done = subprocess.run(
        [binary(), *words],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        cwd=cwd,
        env=environment(),
    )
    assert code in (None, done.returncode), done.stdout + done.stderr
    return done.stderr if code else done.stdout


def pid_at(*where, cwd=None):
    return json.loads(outrider("status", "--json", *where, cwd=cwd))["pid"]


def test_commands_need_only_the_connectors_file(postgres, database, settings, relay_of, read):
    secret = {"database.user": "${secrets:shop/db:user}"}
    relay = relay_of(settings | secret, DATABASE_USER=settings["database.user"])
    file = ("--debezium", relay.config_path)
    assert "no relay answers" in outrider("status", *file, code=EXIT_FATAL)
    relay.start(timeout_s=90)
    assert pid_at("--debezium", Path(relay.config_path).name, cwd=relay.directory) == relay.pid
    postgres.psql(INSERT, database)
    read(1)
    wait_until(lambda: "e1" in outrider("tail", "--no-follow", "--id", "e1", *file), 60, "the tail")
    traced = outrider("trace", "--id", "e1", "--timeout", "1m", "--json", *file)
    assert json.loads(traced)["state"] == "delivered"
    for words in ("pause", "resume", "reload", "restart", "log-level info", "republish --id e1"):
        outrider(*words.split(), *file)
    assert [dict(record.headers)["id"] for record in read(2)] == [b"e1", b"e1"]
    assert "on_poison" in outrider("dead-letters", "list", *file, code=EXIT_CONFIGURATION)


def test_commands_work_with_an_imported_file(kafka, settings, relay_of, relay_factory):
    brokers = ("--bootstrap-servers", kafka.bootstrap_servers)
    imported = outrider("import-debezium", relay_of(settings).config_path, *brokers)
    relay = relay_factory(config=yaml.safe_load(imported)).start(timeout_s=90)
    assert pid_at("-c", relay.config_path) == relay.pid


def test_status_and_doctor_tell_why_the_relay_exited(postgres, database, kafka, settings, relay_of):
    relay = relay_of(settings).start(timeout_s=90)
    postgres.psql("INSERT INTO outbox (id) VALUES ('unroutable')", database)
    assert relay.wait(90) == EXIT_POISON
    file = ("--debezium", relay.config_path, "--bootstrap-servers", kafka.bootstrap_servers)
    assert "exited on an error" in outrider("status", *file, code=EXIT_FATAL)
    assert "the last one said" in outrider("doctor", *file, code=None)


def test_the_advice_for_a_lost_slot_takes_no_second_snapshot(
    postgres, database, kafka, settings, relay_factory, read
):
    brokers = ["--bootstrap-servers", kafka.bootstrap_servers]
    postgres.psql(INSERT, database)
    relay = relay_factory(connector=settings, arguments=brokers).start(timeout_s=90)
    postgres.psql(INSERT.replace("e1", "streamed"), database)
    read(2)
    assert relay.stop() == 0
    postgres.psql(drop_sql(settings["slot.name"]), database)
    postgres.psql(INSERT.replace("e1", "missed"), database)
    assert relay.start(wait_ready=False).wait(90) == EXIT_FATAL
    assert "outrider repair --apply" in relay.log_text() and "=recreate" not in relay.log_text()
    file = ("--debezium", relay.config_path, *brokers)
    plan = outrider("repair", *file, "--table", "public.outbox", code=None)
    told = as_printed(plan, "repair --apply", code=3)
    relay.start(timeout_s=90)
    as_printed(told, "gaps accept")
    outrider("repair", *file)
    postgres.psql(INSERT.replace("e1", "last"), database)
    assert [dict(each.headers)["id"] for each in read(4)] == [
        b"e1",
        b"streamed",
        b"missed",
        b"last",
    ]


def test_receipts_are_granted_to_the_connectors_user(postgres, database, settings, relay_of):
    user = settings["slot.name"]
    postgres.psql("ALTER TABLE outbox ADD created_at timestamptz DEFAULT now()", database)
    relay = relay_of(settings | {"database.user": user})
    postgres.psql(f"CREATE ROLE {user} LOGIN REPLICATION", database)
    flags = ("--apply", "--dsn", postgres.dsn(database), "--set", "delivery.receipts=on")
    outrider("init", "--debezium", relay.config_path, *flags)
    relay.start(timeout_s=90).wait_for_log("receipts record which rows are sent")


def test_two_relays_of_one_file_start_and_no_command_guesses(settings, relay_of):
    first, second = relay_of(settings).start(timeout_s=90), relay_of(settings)
    second.config_path = first.config_path
    second.start(timeout_s=90)
    told = outrider("pause", "--debezium", first.config_path, code=EXIT_CONFIGURATION)
    paths = re.findall(r"--socket '(.+?)'", told)
    assert [pid_at("--socket", path) for path in paths] == [first.pid, second.pid]
    first.kill()
    assert pid_at("--debezium", first.config_path) == second.pid


@pytest.mark.parametrize("fault", ["cannot be made", "is open to others"])
def test_a_relay_without_a_place_for_its_socket_runs(
    postgres, database, settings, relay_of, read, fault
):
    folder = Path(os.environ["TMPDIR"], f"outrider-{os.geteuid()}")
    if fault == "cannot be made":
        folder.touch()  # A read-only folder would not stop root.
    else:
        folder.mkdir()
        folder.chmod(0o777)
    relay = relay_of(settings).start(timeout_s=90)
    postgres.psql(INSERT, database)
    assert len(read(1)) == 1
    assert not list(folder.parent.rglob("*.sock"))
    if not os.access("/run/outrider", os.W_OK):
        relay.wait_for_log("cannot reach this relay")


def test_teardown_spares_a_publication_that_another_connector_may_read(
    postgres, database, kafka, settings, relay_of
):
    def count(rows):
        return postgres.scalar(f"SELECT count(*) FROM {rows}", dbname=database)

    slots = "pg_replication_slots WHERE database = current_database()"
    relays = [relay_of(settings | {"slot.name": settings["slot.name"] + end}) for end in "ab"]
    for relay in relays:
        assert relay.start(timeout_s=90).stop() == 0
    wait_until(lambda: count(slots + " AND active") == 0, 60, "the slots to be free")
    for relay, left in zip(relays, (1, 0), strict=True):
        outrider("teardown", "--debezium", relay.config_path, "--yes")
        assert (count(slots), count("pg_publication")) == (left, left)
    brokers = ("--bootstrap-servers", kafka.bootstrap_servers)
    # Without the brokers, teardown could not note in the checkpoint that nothing was waiting.
    forget = ("forget-position", "--debezium", relays[0].config_path, *brokers)
    assert "--accept-loss" in outrider(*forget, code=78)
    outrider(*forget, "--accept-loss")


# What Kafka 4.3.1's InsertHeader and header converters made of each constant: text and type.
LITERALS = {
    "application/json": ("application/json", "string"),
    "urn:x:1": ("urn:x:1", "string"),
    "1.2.3": ("1.2.3", "string"),
    "1st": ("1st", "string"),
    "TRUE": ("TRUE", "string"),
    '"q"': ('"q"', "string"),
    "": ("", "string"),
    "true": ("true", "boolean"),
    "007": ("7", "int8"),
    "1.0": ("1", "int8"),
    "-129": ("-129", "int16"),
    "40000": ("40000", "int32"),
    "3000000000": ("3000000000", "int64"),
    "1.10": ("1.1", "float"),
    "0.0001": ("1.0E-4", "float"),
    "null": ("NULL", None),  # The consumer prints a header without a value so.
}


def inserting(literals):
    """The first transform comes before the router, and the others after it."""
    names = [f"h{number}" for number in range(len(literals))]
    keys = {"transforms": ",".join([names[0], "route", *names[1:]])}
    for name, literal in zip(names, literals, strict=True):
        keys[f"transforms.{name}.type"] = "org.apache.kafka.connect.transforms.InsertHeader"
        keys[f"transforms.{name}.header"] = name
        keys[f"transforms.{name}.value.literal"] = literal
    return keys


@pytest.mark.parametrize("converter", ["SimpleHeaderConverter", "JsonConverter"])
def test_insert_header_gives_kafkas_bytes(postgres, database, settings, relay_of, read, converter):
    relay_of(settings | inserting(LITERALS) | {"header.converter": converter}).start(timeout_s=90)
    postgres.psql(INSERT, database)
    headers = dict(read(1)[0].headers)
    assert list(headers)[3:7] == ["__debezium.context.runId", "h0", "id", "h1"]
    for number, (text, kind) in enumerate(LITERALS.values()):
        wanted = text
        if kind and converter == "JsonConverter":
            payload = json.dumps(text) if kind == "string" else text
            wanted = f'{{"schema":{{"type":"{kind}","optional":false}},"payload":{payload}}}'
        assert headers[f"h{number}"] == wanted.encode()


def test_a_constant_that_kafka_would_reformat_is_refused(settings, relay_of):
    for literal in ("12:30", "2026-01-02", "[1]", "1e3", "9" * 20):
        relay = relay_of(settings | inserting([literal])).start(wait_ready=False)
        assert relay.wait(90) == EXIT_CONFIGURATION
        assert "transforms.h0.value.literal" in relay.log_text()
