"""Debezium Server's files for its other sinks run as they are, on a database without our tables.

prove_debezium_server.py compares such messages with the real Server's.
"""

import json
from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.debezium import debezium_server, http_cases
from support.rigs.relay import EXIT_OK
from support.servers.elasticmq import CREDENTIALS
from support.servers.nats import NatsServer

TIMEOUT_S = 120
ID = "0de1d000-0000-4000-8000-00000000000{}"
PLACEMENT = "debezium.transforms.outbox.table.fields.additional.placement"
TABLE = """CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text NOT NULL,
  aggregateid text NOT NULL, type text NOT NULL, payload jsonb)"""


@pytest.fixture
def run_file(postgres, database, relay_factory):
    """Starts a relay on the file, and writes a row of one key for each payload."""

    def run(keys, *payloads, env=CREDENTIALS):
        postgres.query(TABLE, dbname=database)
        source = debezium_server.settings(
            postgres, dbname=database, slot=database, publication=database
        )
        relay = relay_factory(connector={}, env=env)
        Path(relay.config_path).write_text(debezium_server.properties({**source, **keys}))
        relay.start(timeout_s=TIMEOUT_S)
        for number, payload in enumerate(payloads):
            insert = "INSERT INTO outbox VALUES (%s, 'order', '17', 'Placed', %s)"
            postgres.query(insert, (ID.format(number), payload), dbname=database)
        return relay

    return run


def test_a_file_for_rabbitmq(rabbit, topic, run_file):
    exchange = f"{topic}.order"
    rabbit.declare(exchange, exchange_type="direct", binding="")
    keys = {
        **debezium_server.rabbitmq_sink(rabbit),
        "debezium.format.schemas.enable": "false",
        "debezium.transforms.outbox.route.topic.replacement": topic + ".$${routedByValue}",
        "debezium.transforms.outbox.route.tombstone.on.empty.payload": "true",
    }
    relay = run_file(keys, '{"a": 1}', None)
    first, second = rabbit.read(exchange, 2, TIMEOUT_S)
    assert relay.stop(timeout_s=TIMEOUT_S) == EXIT_OK
    assert (first.exchange, first.routing_key) == (exchange, "")
    assert (first.value, second.value) == (rb'"{\"a\": 1}"', b"default")
    assert first.headers["id"] == json.dumps(ID.format(0)) and "key" not in first.headers
    assert (first.message_id, first.properties.delivery_mode) == (ID.format(0), 2)
    rabbit.delete(exchange)


def test_a_file_for_sqs(elasticmq, run_file):
    queue = elasticmq.create_queue()
    keys = {**debezium_server.sqs_sink(queue), "debezium.format.value": "simplestring"}
    relay = run_file(keys, '{"a": 1}', '{"a": 1}', '{"a": 2}')
    messages = queue.wait_for(3, TIMEOUT_S)
    assert relay.stop(timeout_s=TIMEOUT_S) == EXIT_OK
    assert [message.body for message in messages] == ['{"a": 1}', '{"a": 1}', '{"a": 2}']
    assert {message.group for message in messages} == {"cdc-group"}
    queue.delete()


def test_a_file_for_nats(run_file):
    subject = "outbox.event.order"
    keys = {
        **debezium_server.sink("nats-jetstream", {"create-stream": "true"}),
        "debezium.format.schemas.enable": "false",
        "debezium.transforms.outbox.route.tombstone.on.empty.payload": "true",
    }
    with NatsServer() as nats:
        nats.declare(subject)
        env = {"DEBEZIUM_SINK_NATS_JETSTREAM_URL": f"nats://{nats.addresses[0]}"}
        relay = run_file(keys, '{"a": 1}', None, '{"a": 2}', env=env)
        wait_until(lambda: nats.count(subject) >= 2, TIMEOUT_S, "two messages")
        assert relay.stop(timeout_s=TIMEOUT_S) == EXIT_OK
        first, second = nats.take(subject)
    assert (first.value, second.value) == (rb'"{\"a\": 1}"', rb'"{\"a\": 2}"')
    assert first.headers["id"] == json.dumps(ID.format(0))
    assert "Nats-Msg-Id" in first.headers and "key" not in first.headers
    assert "creates no stream" in relay.log_text()


@pytest.fixture
def through_nats(run_file):
    """The headers of one event's message, and the relay's log."""

    def run(keys):
        subject = "outbox.event.order"
        with NatsServer() as nats:
            nats.declare(subject)
            sink = debezium_server.sink("nats-jetstream", {"url": f"nats://{nats.addresses[0]}"})
            relay = run_file(sink | keys, "{}")
            wait_until(lambda: nats.count(subject), TIMEOUT_S, "the message")
            assert relay.stop(timeout_s=TIMEOUT_S) == EXIT_OK
            (message,) = nats.take(subject)
        return message.headers, relay.log_text()

    return run


def test_a_column_can_be_the_id_for_nats(through_nats):
    keys = {PLACEMENT: "id:header:Nats-Msg-Id", "debezium.format.schemas.enable": "false"}
    headers, log = through_nats(keys)
    assert headers["Nats-Msg-Id"] == json.dumps(ID.format(0))
    assert PLACEMENT not in log


def test_a_header_that_nats_does_not_get_is_warned_of(through_nats):
    headers, log = through_nats({PLACEMENT: "type:header:Nats-Rollup,type:header:Nats-Msg-Id"})
    assert "Nats-Rollup" not in headers
    assert "the header Nats-Rollup is not sent" in log
    assert "the header Nats-Msg-Id is not the event's id" in log


def test_the_class_of_a_format_makes_the_headers(through_nats):
    keys = {
        "debezium.format.header": "json",
        "debezium.format.header.class": "org.apache.kafka.connect.storage.SimpleHeaderConverter",
    }
    headers, _log = through_nats(keys)
    assert headers["id"] == ID.format(0)


@pytest.mark.parametrize("name", [name for name in http_cases.CASES if name != "batches"])
def test_a_file_for_http_makes_the_recorded_requests(postgres, database, name):
    """The relay adds webhook-id and webhook-timestamp to unsigned requests too."""
    http_cases.write_rows(postgres, database)
    ours = http_cases.requests_of(name, http_cases.outrider, postgres, database)
    theirs = http_cases.recorded()[name]
    for request in theirs:
        if request["line"] != "POST /token":
            request["headers"] |= {"webhook-id": "*", "webhook-timestamp": "*"}
    assert ours == theirs


def test_a_batch_for_http_is_an_array_with_the_headers_of_its_first_event(postgres, database):
    """Where a batch ends depends on timing, so both are compared with the single requests."""
    http_cases.write_rows(postgres, database)
    ours = http_cases.requests_of("batches", http_cases.outrider, postgres, database)
    recorded = http_cases.recorded()
    for batches in (recorded["batches"], ours):
        singles = recorded["signed"]
        for batch in batches:
            count = len(json.loads(batch["body"]))
            body = f"[{','.join(single['body'] for single in singles[:count])}]"
            headers = {**singles[0]["headers"], "content-length": str(len(body.encode()))}
            assert count <= 2
            assert batch == {**singles[0], "headers": headers, "body": body}
            singles = singles[count:]
        assert singles == []
