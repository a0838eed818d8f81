"""`outrider trace` in each state and with each sink, judged by what a stock consumer reads."""

import datetime
import threading
import uuid
from urllib.parse import urlsplit

import pytest

from support.cleanup import free_port, wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.neighbours import outrider
from support.rigs.traced import ILLEGAL_TOPIC, PRIVATE
from support.rigs.verify import EXIT_INCOMPLETE

each_sink = pytest.mark.parametrize("sink", ["kafka", "rabbitmq", "sqs"])
each_mode = pytest.mark.parametrize("source", ["pgoutput", "polling"])


def now():
    return datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")[:23] + "Z"


@pytest.mark.parametrize(
    ("sink", "source"),
    [
        ("kafka", "polling"),
        *((sink, "pgoutput") for sink in ("kafka", "rabbitmq", "sqs")),
        *(pytest.param(sink, "polling", marks=pytest.mark.full) for sink in ("rabbitmq", "sqs")),
    ],
)
def test_delivered_waiting_dead_and_retried(traced, sink, source):
    s = traced(sink=sink, source=source)
    before = now()
    events = [s.emit(deleted=source != "polling" and n % 2 == 0) for n in range(4)]
    for event in events:
        assert before <= s.expect_delivered(event, source="relay")["time"] <= now()

    s.run("pause")
    waiting = s.emit()
    assert "paused" in s.trace(waiting, state="waiting", reason="backlog")["cause"].lower()
    assert not s.consumed(waiting)
    s.run("resume")
    s.expect_delivered(waiting)

    poison = s.emit(ILLEGAL_TOPIC)
    answer = s.trace(poison, state="dead_letter", reason="unroutable", source="dead_letters")
    (letter,) = s.json("dead-letters list")
    assert (answer["number"], answer["cause"]) == (letter["number"], letter["message"])
    text = s.run("trace", "--id", poison).stdout
    assert text.startswith("dead letter: ") and answer["command"] in text
    assert PRIVATE not in text and "\t" not in text
    assert not s.consumed(poison)
    s.route_all_to_the_topic()
    s.run_line(answer["command"])
    s.expect_delivered(poison)
    assert len(s.json("trace", poison)) == 1
    assert s.json("trace", "--key", f"{PRIVATE}-{poison}") == s.json("trace", poison)
    s.expect_delivered(events[0], source="relay")  # The memory outlasts the reload.
    assert s.denials() == []


@pytest.mark.parametrize("sink", ["rabbitmq", "sqs"])
def test_in_flight_while_the_broker_is_silent(request, traced, sink):
    server = request.getfixturevalue("rabbit" if sink == "rabbitmq" else "elasticmq")
    with TcpProxy(server.port if sink == "rabbitmq" else urlsplit(server.endpoint).port) as proxy:
        address = f"127.0.0.1:{proxy.port}"
        section = {"hosts": address} if sink == "rabbitmq" else {"endpoint": f"http://{address}"}
        s = traced({sink: section}, sink=sink)
        s.expect_delivered(s.emit())
        proxy.swallow()
        event = s.emit(deleted=True)
        s.trace(event, state="in_flight")
        assert not s.consumed(event)
        proxy.restore()
        s.expect_delivered(event)


@pytest.mark.parametrize(
    ("guarantee", "api", "reason"),
    [("at_least_once", "Produce", "unacknowledged"), ("exactly_once", "EndTxn", "uncommitted")],
)
def test_not_delivered_before_kafka_has_acknowledged_or_committed(
    traced, kafka, guarantee, api, reason
):
    produced, release = threading.Event(), threading.Event()

    def script(request):
        if request.api == "Produce" and PRIVATE.encode() in request.frame:
            produced.set()
        return Action(delay=release) if produced.is_set() and request.api == api else None

    with KafkaProxy(kafka.bootstrap_servers, script) as proxy:
        plain = {"compression.codec": "none"}
        options = {"kafka": {"bootstrap_servers": proxy.bootstrap_servers, "properties": plain}}
        s = traced(options, guarantee=guarantee)
        event = s.emit(deleted=True)
        assert "offset" not in s.trace(event, state="in_flight", reason=reason)
        assert s.json("tail", "--no-follow") == []
        assert not s.consumed(event)
        release.set()
        s.expect_delivered(event, source="relay")
        s.relay.stop()


@each_sink
def test_an_event_waits_behind_one_whose_topic_is_missing(traced, sink):
    s = traced({"kafka": {"topics": {"create": False}}} if sink == "kafka" else {}, sink=sink)
    missing = s.topic + "-missing"
    first = s.emit(missing, key="same")
    wait_until(lambda: missing in s.trace(first).get("cause", ""), PATIENCE_S, "the cause", 0.1)
    s.trace(first, state="waiting", reason="topic_fails" if sink == "kafka" else "held")
    second = s.emit(key="same")
    if sink == "kafka":  # It keeps a key's order only within a topic.
        s.trace(second, state="delivered")
    else:
        assert first in s.trace(second, state="waiting", behind=first)["command"]
        assert not s.consumed(second)
    assert PRIVATE not in s.relay.get("/status")[1], "the status page would show the key"


def test_an_event_waits_behind_the_dead_letter_of_its_key(traced):
    s = traced(on_poison="park_key")
    elsewhere = s.emit(ILLEGAL_TOPIC, key="same")
    poison, follower = s.emit(key="same", too_large=True), s.emit(key="same")
    s.trace(follower, state="waiting", reason="key_parked", behind=poison)
    assert not s.consumed(follower)
    s.run("dead-letters discard", "--id", poison, "--id", elsewhere)
    s.trace(poison, state="discarded")
    s.run("dead-letters release", f"{PRIVATE}-same")
    s.expect_delivered(follower, reason="retried")


@each_mode
def test_older_events_are_found_through_the_table_and_kafka(traced, source):
    s = traced(source=source)
    poison, kept, gone = s.emit(ILLEGAL_TOPIC), s.emit(), s.emit()
    number = s.trace(poison, source="dead_letters")["number"]
    s.expect_delivered(gone)
    s.relay.stop()
    s.sql(f"DELETE FROM {s.tables[0]} WHERE id = %s", (gone,))
    unread = s.emit()
    assert "no active relay" in s.trace(unread, state="waiting", reason="backlog")["cause"]
    for running in (False, True):
        if running:
            s.start()
        s.expect_delivered(kept, source="kafka")
        s.trace(poison, state="dead_letter", number=number, reason="unroutable")
        assert "--topic" in s.trace(gone, state="unknown", reason="not_found")["message"]
        s.expect_delivered(gone, "--topic", s.topic, source="kafka")
    s.trace(kept.upper(), state="delivered", id=kept)
    no_kafka = f"pipelines.0.kafka.bootstrap_servers=127.0.0.1:{free_port()}"
    reason = "receipt" if s.setup.has_receipts else "passed"
    assert s.trace(kept, "--timeout", "1", "--set", no_kafka, reason=reason)["cause"]
    assert s.denials() == []


@pytest.mark.parametrize("sink", ["rabbitmq", pytest.param("sqs", marks=pytest.mark.full)])
def test_a_broker_that_keeps_nothing_cannot_confirm_an_older_event(traced, sink):
    s = traced(sink=sink, receipts="no_receipts")
    event = s.emit()
    s.expect_delivered(event)
    s.relay.stop()
    s.start()
    s.trace(event, state="unknown", reason="passed")


@pytest.mark.usefixtures("reporting")
def test_a_row_that_never_reached_kafka_gets_the_command_that_sends_it(traced):
    s = traced({"filter": {"exclude": ["Draft"]}})
    event = s.emit("Draft")
    s.trace(event, state="filtered")
    s.relay.stop()
    s.sql(f"UPDATE {s.tables[0]} SET event_type = %s", (ILLEGAL_TOPIC,))  # Updates are not sent.
    s.start()
    s.trace(event, state="unknown", reason="unmappable")
    s.sql(f"UPDATE {s.tables[0]} SET event_type = %s", (s.topic,))
    s.run_line(s.trace(event, state="unknown", reason="missing")["command"])
    s.expect_delivered(event, source="kafka")


def test_a_discarded_dead_letter_that_was_republished_is_delivered(traced):
    s = traced()
    event = s.emit(ILLEGAL_TOPIC)
    s.trace(event, source="dead_letters")
    s.run("dead-letters discard", "--id", event)
    s.route_all_to_the_topic()
    s.run("republish", "--id", event)
    s.expect_delivered(event, source="kafka")


def test_a_dead_letter_in_a_topic_is_not_called_delivered(traced):
    topic = f"letters-{uuid.uuid4()}"
    s = traced({"dead_letters": {"topic": topic, "max_attempts": None}})
    event = s.emit(ILLEGAL_TOPIC, deleted=True)
    remembered = s.trace(event, state="dead_letter", reason="unroutable")
    s.relay.stop()
    assert topic in remembered["message"] and "command" not in remembered
    s.trace(event, state="dead_letter", message=remembered["message"])


def test_an_older_event_of_a_debezium_connector(traced):
    s = traced()
    s.relay.stop()
    router = {
        "table.field.event.key": "aggregate_id",
        "route.by.field": "event_type",
        "route.topic.replacement": s.topic,
        "type": "io.debezium.transforms.outbox.EventRouter",
    }
    properties = {
        "topic.prefix": "shop",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "outbox",
        **{f"transforms.outbox.{name}": value for name, value in router.items()},
    }
    route = {"router": "debezium", "replacement": None}
    s.configure({"route": route, "debezium": {"properties": properties}})
    s.start()
    event = s.emit()
    s.expect_delivered(event, source="relay")
    by_key = ("--key", f"{PRIVATE}-{event}")
    assert s.json("trace", *by_key) == s.json("trace", event)
    s.relay.stop()
    s.expect_delivered(event, source="kafka")
    (found,) = s.json("trace", *by_key)
    assert (found["id"], found["state"]) == (event, "delivered")


def test_unknown_says_why(traced):
    s = traced()
    for event in (str(uuid.uuid4()), "it's no \\ UUID\x1b[2J", "x" * 300):
        (answer,) = s.json("trace", event, code=EXIT_INCOMPLETE)
        assert (answer["id"], answer["reason"]) == (event, "not_found")
        assert "\x1b" not in s.run("trace", event, code=EXIT_INCOMPLETE).stdout
    s.run("trace", "", code=64)
    s.run("trace", "1", "--pipeline", "other", code=78)
    socket = s.relay.config["control"]["socket"]
    assert "-c" in outrider("trace", "1", "--socket", socket, code=EXIT_INCOMPLETE).stdout
    no_database = f"pipelines.0.source.dsn=host=127.0.0.1 port={free_port()} dbname=x"
    assert "refused" in s.trace("1", "--set", no_database, reason="search_failed")["cause"]
    s.run("pause")
    answer = s.trace(s.emit(deleted=True), state="unknown")
    assert "waiting in the WAL" in answer["message"] and "paused" in answer["cause"].lower()
