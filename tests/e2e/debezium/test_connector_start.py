"""What only the database can say of a connector's file, and that `run` agrees with check-config."""

import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.debezium.take_over import allow_decoderbufs
from support.rigs.relay import EXIT_CONFIGURATION, binary, environment

COLUMNS = "(id text PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb)"
DECODER = "io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent"


@pytest.fixture
def check(tmp_path):
    def run(settings, command="check-config", *flags, servers="127.0.0.1:1"):
        path = tmp_path / "checked.json"
        path.write_text(json.dumps(settings))
        words = [command, "--debezium", str(path), "--bootstrap-servers", servers, *flags]
        done = subprocess.run(
            [binary(), *words],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            env=environment(),
        )
        return done.returncode, done.stdout + done.stderr

    return run


@pytest.fixture
def start(kafka, relay_factory):
    def run(settings):
        relay = relay_factory(
            connector=settings, arguments=["--bootstrap-servers", kafka.bootstrap_servers]
        )
        relay.start()
        return relay

    return run


@pytest.fixture
def slot(postgres, database, settings):
    name = settings["slot.name"]
    yield lambda plugin: postgres.query(
        "SELECT pg_create_logical_replication_slot(%s, %s)", (name, plugin), database
    )
    postgres.query(
        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s",
        (name,),
        database,
    )


def test_listed_tables_that_give_no_events_are_named(postgres, database, settings, check):
    postgres.psql(
        f'CREATE TABLE outbox {COLUMNS}; CREATE TABLE "Outbox" {COLUMNS};'
        "CREATE PUBLICATION dbz_publication FOR TABLE outbox",
        database,
    )
    code, told = check(settings | {"table.include.list": "public.outbox,public.signals"})
    assert code == 0 and "public.signals, which does not exist" in told, told
    assert 'public."Outbox", which the publication lacks' in told
    postgres.psql('ALTER PUBLICATION dbz_publication ADD TABLE "Outbox"', database)
    code, told = check(settings)
    assert code == 0 and "lacks" not in told, told


def test_a_publication_cannot_be_made_behind_the_slot(postgres, database, settings, check, slot):
    postgres.psql(f"CREATE TABLE outbox {COLUMNS}", database)
    slot("pgoutput")
    postgres.psql("INSERT INTO outbox VALUES ('1', 'a', 'k', 't', '{}')", database)
    code, told = check(settings)
    assert code == EXIT_CONFIGURATION and "outrider take-over" in told, told


def test_the_connector_is_stopped_before_its_publication_changes(
    postgres, database, settings, check, slot
):
    postgres.psql(
        f"CREATE TABLE outbox {COLUMNS} PARTITION BY LIST (id);"
        "CREATE TABLE outbox_0 PARTITION OF outbox DEFAULT;"
        "CREATE PUBLICATION dbz_publication FOR TABLE outbox",
        database,
    )
    slot("pgoutput")
    settings["table.include.list"] = "public.outbox_.*"
    code, told = check(settings, "take-over")
    assert code == EXIT_CONFIGURATION and "--table" in told, told
    code, told = check(settings, "take-over", "--table", "public.outbox")
    assert code == EXIT_CONFIGURATION, told
    assert told.index("stop it first") < told.index("ALTER PUBLICATION")


def test_take_over_promises_messages_only_with_the_decoder(
    kafka, postgres, database, settings, check, slot
):
    postgres.psql(f"CREATE TABLE outbox {COLUMNS}", database)
    allow_decoderbufs(postgres)
    slot("decoderbufs")
    decoder = {"transforms": "decode,route", "transforms.decode.type": DECODER}
    for more in ({}, decoder):
        _, told = check(settings | more, "take-over", servers=kafka.bootstrap_servers)
        assert "changes from decoderbufs" in told, told
        assert ("become records" in told) == bool(more), told


def test_a_file_that_passes_the_check_starts(
    postgres, database, consumer, topic, settings, check, start
):
    postgres.psql(
        f'CREATE TABLE "OutboxEvent" {COLUMNS}; CREATE TABLE invoices (id int);'
        "CREATE TABLE pulse AS SELECT 0 AS n",
        database,
    )
    settings |= {
        "table.include.list": "public.outboxevent,public.invoices,public.pulse",
        "errors.tolerance": "all",
        "heartbeat.interval.ms": "100",
        "heartbeat.action.query": "UPDATE pulse SET n = n + 1",
    }
    code, told = check(settings)
    relay = start(settings)
    postgres.psql("""INSERT INTO "OutboxEvent" VALUES ('1', 'a', 'k', 't', '{}')""", database)
    consumer.wait_for(topic, 1)
    wait_until(
        lambda: postgres.query("SELECT n FROM pulse", None, database)[0][0] > 1, 60, "heartbeats"
    )
    assert (code, relay.stop()) == (0, 0), told
    for text in (told, relay.log_text()):
        assert "not outboxes: public.invoices, public.pulse" in text
        assert "errors.tolerance is all" in text and "outrider sql dead_letters" in text


def test_the_check_fails_for_what_would_stop_the_start(postgres, database, unique, settings, check):
    postgres.psql(f"CREATE TABLE outbox {COLUMNS}", database)
    assert check(settings)[0] == 0
    role = f"start_{unique}"
    postgres.psql(f"CREATE ROLE {role} LOGIN; CREATE PUBLICATION ready FOR TABLE outbox", database)
    try:
        as_role = {"database.user": role, "publication.name": "ready"}
        for more, reason in [
            ({"table.include.list": "public.missing"}, "public.missing does not exist"),
            ({"publication.autocreate.mode": "disabled"}, "dbz_publication"),
            ({"database.dbname": f"no_{unique}"}, f"no_{unique}"),
            (as_role, "REPLICATION"),
        ]:
            code, told = check(settings | more)
            assert code == EXIT_CONFIGURATION and reason in told, told
        postgres.psql(f"ALTER ROLE {role} REPLICATION", database)
        code, told = check(settings | as_role)
        assert code == EXIT_CONFIGURATION and "SELECT" in told, told
        assert check(settings | as_role | {"snapshot.mode": "no_data"})[0] == 0
    finally:
        postgres.psql(f"DROP ROLE {role}", database)


def test_messages_need_no_table(postgres, database, consumer, topic, settings, check, start):
    postgres.psql(f"CREATE TABLE outbox {COLUMNS}", database)
    settings |= {"transforms": "decode,route", "transforms.decode.type": DECODER}
    code, told = check(settings | {"table.include.list": "public.none"})
    assert code == 0 and "public.none, which does not exist" in told, told
    del settings["table.include.list"]
    settings["table.exclude.list"] = ".*"
    assert check(settings)[0] == 0
    relay = start(settings)
    event = json.dumps({"id": "1", "aggregatetype": "a", "aggregateid": "k", "payload": "p"})
    postgres.query("SELECT pg_logical_emit_message(true, 'events', %s)", (event,), database)
    consumer.wait_for(topic, 1)
    assert relay.stop() == 0
    assert json.loads(consumer.read(topic)[0].value)["payload"] == "p"


def test_the_records_of_debezium_server(
    kafka, postgres, database, consumer, topic, settings, tmp_path
):
    postgres.psql(
        f"CREATE TABLE outbox {COLUMNS}; INSERT INTO outbox VALUES ('1', 'a', 'k', 't', '7')",
        database,
    )
    settings["snapshot.mode"] = "initial_only"
    path = tmp_path / "application.properties"
    path.write_text(
        "".join(f"debezium.source.{key}={value}\n" for key, value in settings.items())
        + f"debezium.sink.kafka.producer.bootstrap.servers={kafka.bootstrap_servers}\n"
        + "debezium.format.schemas.enable=false\ndebezium.format.header.schemas.enable=true\n"
    )
    words = [binary(), "run", "--debezium", str(path), "--set", "http.listen="]
    subprocess.run(words, timeout=120, check=True, env=environment())
    consumer.wait_for(topic, 1)
    (record,) = consumer.read(topic)
    assert (record.key, record.value) == (b'"k"', b'"7"')
    header = json.loads(dict(record.headers)["id"])
    assert (header["schema"]["type"], header["payload"]) == ("string", "1")
