"""The relay's features with RabbitMQ and with SQS, judged by what pika and boto3 receive."""

import contextlib
import json
import os
import re
import signal
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from support.cleanup import wait_until
from support.debezium.take_over import TakeOver
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.busy_key import BUSY, OTHER_FIRST, BusyKey
from support.rigs.control import obeyed, socket_in
from support.rigs.relay import binary, check_config, environment
from support.rigs.rig import first_appearances, merged
from support.rigs.shipped_sql import run_file
from support.servers.elasticmq import Boto3, SqsDestination

PATIENCE_S = 90
NAMES = {"rabbitmq": "RabbitMQ", "sqs": "SQS"}
BY_TYPE = {"route": {"topic": "", "replacement": "${routedByValue}"}}
LETTERS = "SELECT reason FROM outrider.dead_letters ORDER BY number"
full = pytest.mark.full


class ReadByBoto3(SqsDestination):
    def __init__(self, server, boto3):
        super().__init__(server)
        self._boto3 = boto3

    def declare(self, topic):
        super().declare(self._queue_name(topic))

    def take(self, topic):
        return self.queue(self._queue_name(topic)).drain_by(self._boto3)

    def delete(self, topic):
        super().delete(self._queue_name(topic))

    @staticmethod
    def _queue_name(topic):
        return re.sub(r"[^\w-]", "-", topic)


class Broker:
    """One of the two, with the destinations that a test has made."""

    def __init__(self, sink, destination, make_rig):
        self.sink = sink
        self.name = NAMES[sink]
        self.destination = destination
        self.declared = []
        self._make_rig = make_rig

    def rig(self, **options):
        # A slow machine must not make the relay send again.
        patient = {"rabbitmq": {"confirm_timeout_ms": 120_000}, "sqs": {"timeout_ms": 120_000}}
        over = merged({self.sink: patient[self.sink]}, options.pop("over", {}))
        r = self._make_rig(self.destination, over=over, **options)
        socket_in(r.relay)
        return r

    def declare(self, topic):
        self.destination.declare(topic)
        self.declared.append(topic)
        return topic

    def read(self, topic, count):
        messages = []

        def enough():
            messages.extend(self.destination.take(topic))
            return len(messages) >= count

        wait_until(enough, PATIENCE_S, f"{count} messages of {topic}", 0.1)
        return messages

    def values(self, topic, count):
        return [message.value.decode() for message in self.read(topic, count)]

    def header(self, message, name):
        """SQS has ten attributes; the other headers are packed into one of them."""
        if self.sink == "rabbitmq":
            return message.headers[name]
        packed = json.loads(message.attributes.get("outrider.headers", "[]"))
        return {**message.attributes, **{each["name"]: each["value"] for each in packed}}[name]

    def proxy(self):
        if self.sink == "rabbitmq":
            return TcpProxy(self.destination.port)
        return TcpProxy(urlsplit(self.destination.server.endpoint).port)

    def through(self, proxy):
        address = f"127.0.0.1:{proxy.port}"
        section = {"rabbitmq": {"hosts": address}, "sqs": {"endpoint": f"http://{address}"}}
        return {self.sink: section[self.sink]}


@pytest.fixture(scope="module")
def boto3():
    with contextlib.closing(Boto3()) as client:
        yield client


@pytest.fixture(params=NAMES)
def broker(request, sink_rig):
    fixture = request.getfixturevalue
    if request.param == "rabbitmq":
        destination = fixture("rabbit")
    else:
        destination = ReadByBoto3(fixture("elasticmq"), fixture("boto3"))
    made = Broker(request.param, destination, sink_rig)
    yield made
    for topic in made.declared:
        destination.delete(topic)


def outrider(r, *words, code=0):
    """All that a command says, given the rig's file."""
    done = subprocess.run(
        [binary(), *words, *(() if "--write-config" in words else ("-c", r.relay.config_path))],
        capture_output=True,
        text=True,
        timeout=4 * PATIENCE_S,
        env={**environment(), **getattr(r.destination, "env", {})},
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def start(r):
    return r.start(timeout_s=PATIENCE_S)


def emit(r, topic, payload, key="k"):
    r.sql(
        "INSERT INTO outbox (event_type, aggregate_id, payload) VALUES (%s, %s, %s)",
        (topic, key, payload),
    )


def status(r):
    (pipeline,) = json.loads(r.relay.get("/status", PATIENCE_S)[1])["pipelines"]
    return pipeline


def wait_letters(r, reasons):
    wait_until(
        lambda: [reason for (reason,) in r.sql(LETTERS)] == reasons,
        PATIENCE_S,
        f"letters {reasons}",
    )


def assert_no_kafka(text):
    assert [line for line in text.splitlines() if "kafka" in line.lower()] == []


# Routing, figures and doctor


def test_routes_by_its_own_names_and_says_how_it_fares(broker):
    r = broker.rig(over=BY_TYPE, create_topic=False)
    # Kafka refuses the first name, and the other two beside each other.
    topics = [broker.declare(f"{r.topic}{end}") for end in (":order placed", "-a.b", "-a_b")]
    start(r)
    for number, topic in enumerate(topics):
        emit(r, topic, str(number))
    emit(r, "no\nname", "unroutable")
    ids = dict(r.sql("SELECT payload, id::text FROM outbox"))
    for number, topic in enumerate(topics):
        (message,) = broker.read(topic, 1)
        assert message.value.decode() == str(number)
        assert broker.header(message, "id") == ids[str(number)]
    wait_letters(r, ["unroutable"])
    r.wait_confirmed()

    found = status(r)
    assert (found["sink"], found["sink_trouble"], found["kafka"]) == (broker.sink, "", None)
    assert {each["name"]: each["records"] for each in found["topics"]} == dict.fromkeys(topics, 1)
    metrics = r.relay.metrics()
    assert metrics[f'outbox_sink_healthy{{pipeline="test",sink="{broker.sink}"}}'] == 1
    for name in ("sent_records_total", "events_published_total", "produce_latency_seconds_count"):
        assert r.relay.metric(f"outbox_{name}") == 3, name
    assert_no_kafka("\n".join(metrics))

    assert_no_kafka(outrider(r, "status"))
    report = outrider(r, "doctor", "--all", "--topic", topics[0])
    assert f"\n{broker.name}\n" in report and " 0 fail" in report
    assert_no_kafka(report)
    assert "absent" in outrider(r, "doctor", "--topic", f"{r.topic}-absent", code=1)
    assert r.relay.stop() == 0
    assert_no_kafka(r.relay.log_text())


@full
def test_an_outage_is_told_as_the_brokers_on_every_surface(broker, browser):
    pipeline = '[data-pipeline="test"]'
    with broker.proxy() as proxy:
        r = start(broker.rig(over={**broker.through(proxy), "limits": {"stall_timeout_ms": 500}}))
        r.insert("1")
        r.expect([1])
        r.wait_confirmed()
        browser.open(f"http://127.0.0.1:{r.relay.http_port}/")
        browser.wait_text(f'{pipeline} [data-field="topics"]', r.topic, PATIENCE_S)
        browser.wait_text(pipeline, f"not answered by {broker.name}", PATIENCE_S)

        proxy.swallow()
        r.insert("2")
        stall = wait_until(lambda: status(r)["stall"], PATIENCE_S, "the stall")
        assert stall["side"] == broker.sink
        code, reason = r.relay.get("/readyz", PATIENCE_S)
        assert code == 503 and f"{broker.sink}: " in reason
        assert r.relay.metric("outbox_sink_healthy") == 0
        assert re.search(rf"^ +{broker.sink} +\S", outrider(r, "status"), flags=re.M)
        assert_no_kafka(browser.wait_text("body", "Stalled", PATIENCE_S) + reason)

        proxy.restore()
        r.expect([1, 2])
        r.relay.wait_ready(PATIENCE_S)
        assert browser.errors == []
        assert_no_kafka(r.relay.log_text())


@full
def test_a_locked_checkpoint_table_is_not_told_as_the_brokers_fault(broker):
    r = start(broker.rig(over={"limits": {"stall_timeout_ms": 500}}))
    with contextlib.closing(r.cluster.connect(r.dbname)) as holder:
        holder.cursor().execute("BEGIN; LOCK outrider.checkpoints")

        def stalled_at_the_table():
            r.sql("SELECT pg_logical_emit_message(true, 'wal', repeat('x', 200000))")
            r.insert("row")
            return (status(r)["stall"] or {}).get("side") == "checkpoints"

        wait_until(stalled_at_the_table, PATIENCE_S, "the stall", 0.2)
        assert "checkpoints: " in r.relay.get("/readyz", PATIENCE_S)[1]
        assert r.relay.metric("outbox_sink_healthy") == 1
    r.wait_confirmed()
    r.relay.wait_ready(PATIENCE_S)


# Dead letters


def test_a_parked_key_waits_and_is_released_in_order(broker):
    policy = {"on_poison": "park_key", "on_topic_error": "dead_letter", "automatic_retry": "off"}
    r = start(broker.rig(over={**BY_TYPE, "dead_letters": policy}))
    later = f"{r.topic}-later"
    emit(r, later, "1")
    emit(r, r.topic, "2")
    emit(r, r.topic, "other", key="other")
    emit(r, r.topic, "3")
    r.wait_confirmed()
    r.expect(["other"])
    assert len(r.sql(LETTERS)) == 3

    broker.declare(later)
    assert r.relay.stop() == 0  # The key stays parked, and what is known of the destination goes.
    start(r)
    obeyed(r.relay, "dead-letters", "release", "k")
    emit(r, r.topic, "4")
    assert broker.values(later, 1) == ["1"]
    r.expect(["other", 2, 3, 4])
    wait_letters(r, [])


@full
def test_a_parked_key_is_released_while_its_events_keep_coming(broker):
    policy = {"on_poison": "park_key", "automatic_retry": "off"}
    r = start(broker.rig(over={**BY_TYPE, "dead_letters": policy}))
    emit(r, "no\ntopic", "0", key=BUSY)
    r.sql(
        "INSERT INTO outbox (aggregate_id, event_type, payload)"
        " SELECT %s, %s, n FROM generate_series(1, 299) AS n",
        (BUSY, r.topic),
    )
    r.wait_confirmed()
    obeyed(r.relay, "dead-letters", "discard", "--number", "1")
    with BusyKey(r.cluster.connect(r.dbname), [r.topic], 300, dict, rate=10) as busy:
        obeyed(r.relay, "dead-letters", "release", BUSY)
        assert r.sql(LETTERS) == []
    r.wait_confirmed()
    wanted = [*range(1, 300), *busy.written]
    assert [int(each) for each in r.values(len(wanted)) if int(each) < OTHER_FIRST] == wanted


@full
def test_a_row_that_is_too_large_goes_to_the_table_and_its_key_goes_on(broker):
    r = start(broker.rig(over={"dead_letters": {"on_poison": "dead_letter"}}))
    r.sql("INSERT INTO outbox (payload) VALUES ('1'), (repeat('x', 2000000)), ('2')")
    r.wait_confirmed()
    wait_letters(r, ["too_large"])
    assert first_appearances(r.values(2)) == ["1", "2"]
    assert r.relay.metric("outbox_dead_letters_total") == 1
    assert_no_kafka(outrider(r, "dead-letters", "list") + r.relay.log_text())


@full
def test_dead_letters_go_to_a_destination_of_the_sink(broker):
    r = broker.rig(over=BY_TYPE)
    letters = broker.declare(f"{r.topic}:dead")
    r.pipeline["dead_letters"] = {"topic": letters, "on_topic_error": "dead_letter"}
    r.relay.write_config()
    start(r)
    emit(r, f"{r.topic}-absent", "no destination")
    emit(r, r.topic, "next")
    r.expect(["next"])
    (letter,) = broker.read(letters, 1)
    assert letter.value == b"no destination"
    assert broker.header(letter, "outrider.dead_letter.topic") == f"{r.topic}-absent"
    r.wait_confirmed()


# Rows that are in the table


def test_each_republish_arrives_again(broker):
    r = start(broker.rig())
    r.insert("1", "2")
    r.expect([1, 2])
    for expected in ([1, 2, 2], [1, 2, 2, 2]):
        obeyed(r.relay, "republish", "--where", "payload = '2'")
        r.expect(expected)
    assert len({broker.header(message, "id") for message in r.records()}) == 2


@full
def test_a_snapshot_comes_before_the_stream_and_only_once(broker):
    r = broker.rig(over={"source": {"snapshot": "initial"}})
    r.sql("ALTER TABLE outbox DROP id, ADD id bigserial PRIMARY KEY")
    r.numbers(30)
    start(r)
    r.numbers(2, start=31)
    r.expect(range(1, 33))
    r.wait_confirmed()
    assert r.relay.stop() == 0
    start(r).numbers(1, start=33)
    r.expect(range(1, 34))
    assert_no_kafka(r.relay.log_text())


@full
def test_polling_and_the_change_over_to_the_log_and_back(broker):
    r = broker.rig(table=None, over={"source": {"mode": "polling", "polling": {"interval_ms": 50}}})
    run_file(r.cluster, r.dbname, "outbox_table.sql", polling="on")
    r.sql("ALTER TABLE outbox ALTER aggregate_type SET DEFAULT 'order'")

    def write(number):
        emit(r, "made", str(number))

    def wait_processed():
        waiting = "SELECT FROM outbox WHERE processed_at IS NULL"
        wait_until(lambda: not r.sql(waiting), PATIENCE_S, "the rows to be marked")

    start(r)
    for number in (1, 2, 3):
        write(number)
    r.expect([1, 2, 3])
    wait_processed()
    assert r.relay.stop() == 0

    write(4)
    outrider(r, "init", "--apply", "--role", "", "--set", "pipelines.0.source.mode=wal")
    assert_no_kafka(outrider(r, "change-over", "--to", "wal"))
    r.expect([1, 2, 3, 4])
    write(5)
    outrider(r, "change-over", "--to", "polling")
    start(r)
    write(6)
    r.expect(range(1, 7))
    wait_processed()


@full
def test_the_clean_up_deletes_what_the_sink_has_taken(broker):
    r = broker.rig(over={"cleanup": {"retention_ms": 1_000}})
    start(r)
    wait_until(lambda: r.relay.metric("outbox_cleanup_age_seconds"), PATIENCE_S, "the first round")
    r.insert("1")
    r.expect([1])
    wait_until(lambda: not r.sql("SELECT FROM outbox"), PATIENCE_S, "the row to be removed")
    told = outrider(r, "cleanup", "--dry-run")
    assert "0 rows would be deleted" in told


# The slot


@full
def test_a_standby_takes_over(broker):
    r = start(broker.rig())
    with r.another_relay() as standby:
        standby.start(timeout_s=PATIENCE_S)
        assert (r.relay.role(), standby.role()) == ("active", "standby")
        r.numbers(20)
        r.expect(range(1, 21))
        r.relay.kill()
        r.numbers(20, start=21)
        wait_until(lambda: "40" in r.values(), PATIENCE_S, "the last row")
        assert first_appearances(r.values()) == [str(number) for number in range(1, 41)]
        assert standby.role() == "active"
        assert standby.stop() == 0


@full
@pytest.mark.usefixtures("reporting")
def test_an_advanced_slot_stops_the_relay_until_the_position_is_forgotten(broker):
    r = start(broker.rig())
    r.insert("1")
    r.wait_confirmed()
    assert "is in use" in outrider(r, "forget-position", code=78)
    assert r.relay.stop() == 0
    r.insert("passed over")
    wait_until(lambda: not r.slot_state()["active"], PATIENCE_S, "the slot to be free")
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    assert r.start(wait_ready=False).relay.wait(PATIENCE_S) == 69
    assert f"may be missing in {broker.name}" in r.relay.log_text()

    wait_until(lambda: not r.slot_state()["active"], PATIENCE_S, "the slot to be free")
    assert "is forgotten" in outrider(r, "forget-position", "--accept-loss")
    start(r).insert("2")
    r.expect([1, 2])
    assert_no_kafka(r.relay.log_text())


@full
def test_take_over_needs_only_the_slot(broker, monkeypatch):
    for name, value in getattr(broker.destination, "env", {}).items():
        monkeypatch.setenv(name, value)
    r = broker.rig()
    r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox")
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput', false, true)", (r.slot,))
    r.insert("left by the connector")
    run_file(r.cluster, r.dbname, "dead_letters.sql")
    told = TakeOver(r.relay, "--apply").ends()
    assert "without two_phase" in told and "done:" in told
    start(r).expect(["left"])


# Setting up


@full
def test_init_writes_a_file_that_runs_with_an_unprivileged_role(broker):
    r = broker.rig(table=None)
    r.sql("DROP SCHEMA outrider CASCADE")
    role = f"relay_{os.getpid()}_{r.slot}"
    settings = {f"{broker.sink}.{name}": value for name, value in r.pipeline[broker.sink].items()}
    settings |= {"route.topic": r.topic, "source.slot": r.slot}
    sets = [f"--set=pipelines.0.{path}={value}" for path, value in settings.items()]
    path = Path(r.relay.config_path)
    path.unlink()
    told = outrider(
        r,
        *("init", "--apply", "--dsn", r.cluster.dsn(r.dbname), "--role", role),
        *("--write-config", str(path), f"--set=http.listen=127.0.0.1:{r.relay.http_port}", *sets),
    )
    assert_no_kafka(told + path.read_text())
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RELAY_PASSWORD", "any")
        assert "is right" in outrider(r, "check-config")
        assert " 0 fail" in outrider(r, "doctor")
        start(r)
    r.sql(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
        " VALUES ('order', '1', 'made', '7')"
    )
    r.expect([7])
    r.wait_confirmed()


@full
def test_a_reload_takes_the_sinks_new_settings(broker):
    with broker.proxy() as proxy:
        r = start(broker.rig(over=broker.through(proxy)))
        r.insert("1")
        r.wait_confirmed()
        del r.pipeline[broker.sink]
        r.pipeline.update(broker.destination.section(r.topic))
        r.relay.write_config()
        os.kill(r.relay.pid, signal.SIGHUP)
        r.relay.wait_for_log("reload: done", PATIENCE_S)
    r.insert("2")
    r.expect([1, 2])
    r.wait_confirmed()
    assert r.relay.metric("outbox_sent_records_total") == 2, "counters outlive the restart"


# Refusals, which need no server

SECTIONS = {
    "rabbitmq": {"hosts": "127.0.0.1:1"},
    "sqs": {"queue_url": "http://127.0.0.1:1/0/q.fifo", "aws_region": "eu-west-1"},
}


def file_of(sink, **more):
    pipeline = {"name": "shop", "source": {"dsn": "host=127.0.0.1 port=1"}, sink: SECTIONS[sink]}
    return {"version": 1, "pipelines": [merged(pipeline, more)]}


@pytest.mark.parametrize("sink", NAMES)
def test_what_the_sink_cannot_give_is_refused_with_the_reason(sink, tmp_path):
    assert check_config(file_of(sink)).returncode == 0
    for more, reason in [
        ({"delivery": {"guarantee": "exactly_once"}}, f"{NAMES[sink]} has none that holds both"),
        ({"kafka": {"bootstrap_servers": "127.0.0.1:1"}}, "names a second sink beside kafka"),
        ({"dead_letters": {"topic": "a\nb"}}, "is a control character"),
    ]:
        done = check_config(file_of(sink, **more))
        assert done.returncode == 78 and reason in done.stderr, done.stderr

    path = tmp_path / "outrider.yaml"
    path.write_text(json.dumps(file_of(sink, delivery={"receipts": "off"})))
    done = subprocess.run(
        [binary(), "verify", "-c", path], capture_output=True, text=True, env=environment()
    )
    assert done.returncode == 78
    assert f"{NAMES[sink]} keeps no message that a consumer has taken" in done.stdout + done.stderr


@pytest.mark.usefixtures("overtaking")
def test_missing_destinations_do_not_use_up_the_limit_on_topics(broker):
    limited = {"route": {"topics_max": 3}, "dead_letters": {"on_topic_error": "dead_letter"}}
    r = broker.rig(over=merged(BY_TYPE, limited))
    start(r)
    r.sql(
        "INSERT INTO outbox (event_type, payload) SELECT CASE i WHEN 6 THEN %s"
        " ELSE 'stray-' || i END, i FROM generate_series(1, 6) AS i",
        (r.topic,),
    )
    r.wait_confirmed()
    assert r.sql(LETTERS) == [("topic_missing",)] * 5
    r.expect([6])


def test_a_header_of_two_sources_is_sent_once(broker):
    trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    outbox = {"columns": {"headers": "own", "trace_context": "trace"}, "headers": ["trace:x"]}
    r = broker.rig(over={"outbox": outbox})
    r.sql("ALTER TABLE outbox ADD own jsonb, ADD trace text")
    start(r)
    own = json.dumps({"traceparent": "own", "x": "own", "CC": "a", "outrider.CC": "b"})
    r.sql("INSERT INTO outbox (payload, own, trace) VALUES ('1', %s, %s)", (own, trace))
    (message,) = r.records(1)
    assert [broker.header(message, name) for name in ("traceparent", "x")] == [trace, "own"]
    if broker.sink == "rabbitmq":
        assert message.headers["outrider.CC"] == "a"
    else:
        assert "outrider.headers" not in message.attributes
