"""Advice works when it is followed: commands are taken from the real output and run as printed."""

import itertools
import json
import re
import shlex
import socketserver
import threading

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.clients.keyboard import Keyboard
from support.rigs.control import command, obeyed, socket_in
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, binary, environment
from support.rigs.starter import Starter

DRAIN = ("run", "--until-idle", "1")
TOO_LARGE = "x" * 1_500_000


@pytest.fixture
def shop(postgres, database, kafka, unique):
    made = Starter(postgres, database, kafka, f"advice_{unique}")
    made.init()
    yield made
    made.close()


def emit(shop, number):
    shop.as_app(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
        " VALUES ('order', 'k', 'Made', %s)",
        str(number),
    )


def arrived(shop):
    records = Consumer(shop.kafka.bootstrap_servers).read(shop.name)
    return [int(record.value) for record in records]


def advised_set(text):
    found = re.search(r"--set [\w.]+=[\w.]+", text)
    assert found, text
    return found.group().split()


def advised_command(text, beginning):
    found = re.search(rf"outrider ({beginning}(?: --[\w-]+)*)", text)
    assert found, text
    return shlex.split(found.group(1))


def verdicts(shop, verdict, *flags):
    """{number: check} of doctor's checks with that verdict."""
    checks = json.loads(shop.command("doctor", "--json", *flags, code=None).stdout)["checks"]
    return {check["number"]: check for check in checks if check["verdict"] == verdict}


def doctor_checks(relay):
    checks = command(relay, "doctor")[1][0]["checks"]
    return {check["number"]: check for check in checks}


def test_a_misspelt_slot_leads_to_the_existing_one_and_its_backlog(shop):
    emit(shop, 1)
    text = shop.file.read_text()
    shop.file.write_text(re.sub(rf'(slot: "?{shop.name})', r"\1x", text))
    advice = advised_set(shop.command(*DRAIN, code=EXIT_CONFIGURATION).stderr)
    assert advice[1] == f"source.slot={shop.name}"
    admin = ("--dsn", shop.cluster.dsn(shop.database), "--role", shop.name)
    creates = ("--set", "pipelines.0.source.create_slot=true")
    for told in (
        verdicts(shop, "fail")[30]["fix"]["note"],
        verdicts(shop, "warn", *creates)[30]["fix"]["note"],
        shop.command("check-config", "--connect", code=EXIT_CONFIGURATION).stderr,
        shop.command("init", *admin, code=EXIT_CONFIGURATION).stderr,
    ):
        assert advised_set(told) == advice
    shop.command(*DRAIN, *advice)
    assert arrived(shop) == [1]


def only_report(shop):
    report = "    delivery: {on_missed_rows: report}\n    source:\n"
    shop.file.write_text(shop.file.read_text().replace("    source:\n", report))


def test_the_flag_in_the_hint_of_a_lost_slot_is_accepted(shop):
    only_report(shop)
    emit(shop, 1)
    shop.command(*DRAIN)
    wait_until(lambda: not shop.cluster.slot(shop.name)["active"], 30, "the slot to be free")
    shop.sql("SELECT pg_drop_replication_slot(%s)", shop.name)
    emit(shop, 2)
    advice = advised_command(shop.command(*DRAIN, code=EXIT_FATAL).stderr, "repair")
    assert advised_command(verdicts(shop, "fail")[69]["fix"]["note"], "repair") == advice
    shop.command(*advice)
    assert not verdicts(shop, "fail")
    shop.command(*DRAIN)
    assert arrived(shop) == [1, 2]


def test_doctor_and_run_agree_after_teardown_and_init(shop):
    emit(shop, 1)
    shop.command(*DRAIN)
    wait_until(lambda: not shop.cluster.slot(shop.name)["active"], 30, "the slot to be free")
    admin = ("--dsn", shop.cluster.dsn(shop.database))
    shop.command("teardown", "--yes", *admin)
    sent_before = ("--set", "pipelines.0.source.snapshot=never")
    shop.command("init", "--apply", "--role", shop.name, *admin, *sent_before)
    emit(shop, 2)
    failing = verdicts(shop, "fail")
    assert list(failing) == [69]
    advice = advised_command(shop.command(*DRAIN, code=EXIT_FATAL).stderr, "forget-position")
    assert advised_command(failing[69]["fix"]["note"], "forget-position") == advice
    shop.command(*advice)
    assert not verdicts(shop, "fail")
    shop.command(*DRAIN)
    assert arrived(shop) == [1, 2]


def test_doctor_knows_that_run_creates_no_slot_without_checkpoints(shop):
    only_report(shop)
    shop.sql("SELECT pg_drop_replication_slot(%s)", shop.name)
    flags = ("--set", "pipelines.0.delivery.witness=false", "pipelines.0.source.create_slot=true")
    assert list(verdicts(shop, "fail", *flags)) == [69]
    advice = advised_command(shop.command(*DRAIN, *flags, code=EXIT_FATAL).stderr, "init")
    shop.command(*advice, "--dsn", shop.cluster.dsn(shop.database), "--role", shop.name)
    emit(shop, 1)
    shop.command(*DRAIN, *flags)
    assert arrived(shop) == [1]


def test_a_secret_that_this_shell_lacks_is_not_blamed_on_a_server(shop):
    shop.file.write_text(shop.file.read_text().replace("RELAY_PASSWORD", "ELSEWHERE"))
    kafka = ("--set", "pipelines.0.kafka.properties.sasl.password=${env:NOWHERE}")
    failing = verdicts(shop, "fail", *kafka)
    assert list(failing) == [1]
    assert "export ELSEWHERE=" in failing[1]["fix"]["note"]


class _AnswersInHttp(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.recv(4096)
        self.request.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")


@pytest.fixture
def web_server():
    with socketserver.TCPServer(("127.0.0.1", 0), _AnswersInHttp) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def test_a_port_that_is_not_kafkas_is_named_and_the_hint_arrives_whole(web_server, rig):
    r = rig(over={"kafka": {"bootstrap_servers": web_server}}).start(wait_ready=False)
    wait_until(lambda: web_server in r.relay.get("/readyz")[1], 60, "the cause")
    (line,) = r.relay.get("/readyz")[1].splitlines()
    hint = json.loads(r.relay.get("/status")[1])["pipelines"][0]["fault"]["remedy"]
    clauses = line.partition("; hint: ")[2].removesuffix("; ...")
    assert len(line) <= 200 and (not clauses or f"{hint}; ".startswith(f"{clauses}; ")), line
    for told in (hint, doctor_checks(r.relay)[60]["fix"]["note"]):
        assert "the port in kafka.bootstrap_servers" in told and "..." not in told
    assert "compacted" not in r.relay.log_text()


def test_the_commands_that_status_advises_end_the_fault(rig):
    r = rig(create_topic=False)
    r.kafka.create_topics(r.topic, config={"max.message.bytes": "3000000"})
    socket_in(r.relay)
    r.start()

    def follow(beginning):
        remedy = obeyed(r.relay, "status")["pipelines"][0]["fault"]["remedy"]
        found = re.search(rf'"outrider (({beginning})[^"]*)"', remedy)
        assert found, remedy
        *words, flag, path = shlex.split(found.group(1))
        assert (flag, path) == ("-c", str(r.relay.config_path))
        return obeyed(r.relay, *words)

    def fault():
        return obeyed(r.relay, "status")["pipelines"][0].get("fault")

    obeyed(r.relay, "pause")
    r.insert("1 " + TOO_LARGE)
    follow("resume")
    wait_until(lambda: (fault() or {}).get("state") == "dead_letters", 60, "the dead letter")
    assert follow("dead-letters list")["reason"] == "too_large"
    r.pipeline["kafka"]["properties"] = {"message.max.bytes": "3000000"}
    r.relay.write_config()
    follow("reload")
    wait_until(lambda: (fault() or {}).get("state") == "dead_letters", 60, "the restart")
    follow("dead-letters retry")
    r.expect([1])
    wait_until(lambda: not fault(), 60, "the fault to end")


def test_a_discard_of_many_asks_on_a_terminal(rig):
    r = rig()
    socket_in(r.relay)
    r.start()

    keys = itertools.count()

    def left():
        return r.sql("SELECT count(*) FROM outrider.dead_letters")[0][0]

    def add(count):
        wanted = left() + count
        for _ in range(count):
            r.insert(TOO_LARGE, key=str(next(keys)))
        wait_until(lambda: left() == wanted, 60, "the dead letters")

    def discard(*flags):
        words = [binary(), "dead-letters", "discard", *flags, "-c", r.relay.config_path]
        return Keyboard(words, env=environment())

    add(3)
    for selection in (["--all"], ["--reason", "too_large"]):
        with discard(*selection) as terminal:
            terminal.expect("3 dead letters.*Type yes: ")
            terminal.type("\n")
            assert (terminal.exit_code(), left()) == (EXIT_CONFIGURATION, 3)
    with discard(str(command(r.relay, "dead-letters", "list")[1][0]["number"])) as terminal:
        assert (terminal.exit_code(), left()) == (0, 2)
    with discard("--all") as terminal:
        terminal.expect("2 dead letters.*Type yes: ")
        add(1)
        terminal.type("yes\n")
        terminal.expect("3 dead letters.*Type yes: ")
        terminal.type("yes\n")
        assert (terminal.exit_code(), left()) == (0, 0)
    add(1)
    with discard("--all", "--yes") as terminal:
        assert (terminal.exit_code(), left()) == (0, 0)
    add(1)
    assert obeyed(r.relay, "dead-letters", "discard", "--all")["discarded"] == 1


def test_a_header_may_be_written_as_debezium_places_it(rig):
    headers = ["event_type:header:eventType", "aggregate_type:header", "aggregate_id:header:header"]
    r = rig(over={"outbox": {"headers": headers}}).start()
    r.insert("1")
    (record,) = r.records(1)
    sent = [record.header(name) for name in ("eventType", "aggregate_type", "header")]
    assert sent == [b"made", b"order", b"k"]


def test_other_placements_of_debezium_keep_working_with_a_warning(rig):
    r = rig(over={"outbox": {"headers": ["event_type:envelope:type", "aggregate_id:partition"]}})
    r.start().insert("1")
    (record,) = r.records(1)
    assert [record.header(name) for name in ("envelope:type", "partition")] == [b"made", b"k"]
    assert r.relay.log_text().count("needs its connector file (--debezium)") == 2
