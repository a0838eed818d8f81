"""The same file in the real Debezium Server and in Outrider: the other sinks get the same.

Compared are exchange, routing key, delivery mode, headers and body, and for SQS group and body.
Only the run id that Debezium draws at each start is left out. The first run downloads 780 MB.
For HTTP, the Server must make the recorded requests, which test_server_sinks.py compares with ours.
"""

from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.debezium import debezium_server, http_cases
from support.proofs import say, stop_cleanly
from support.rigs.relay import Relay
from support.servers.elasticmq import CREDENTIALS, ElasticMq
from support.servers.postgres_cluster import PostgresCluster
from support.servers.rabbitmq import RabbitNode

TIMEOUT_S = 180
TOPIC = "outbox.event.order"
TABLE = """
CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text NOT NULL,
  aggregateid text NOT NULL, type text NOT NULL, payload jsonb, tenant text);
CREATE PUBLICATION outbox FOR TABLE outbox"""
INSERT = """INSERT INTO outbox (aggregatetype, aggregateid, type, payload, tenant)
  VALUES ('order', 'é 17', 'Placed', %s, %s)"""
ROWS = [('{"a": 1}', "acme"), ('{"s": "Zażółć \\"😀\\""}', None), (None, "")]
ROUTER = "debezium.transforms.outbox."
RICH = {
    "debezium.format.schemas.enable": "false",
    ROUTER + "table.expand.json.payload": "true",
    ROUTER + "table.fields.additional.placement": "tenant:header",
    ROUTER + "route.tombstone.on.empty.payload": "true",
}


@pytest.mark.full
def prove(short):
    assert http_cases.record() == http_cases.recorded()
    say(f"HTTP: the requests of {len(http_cases.CASES)} files are as recorded")
    with PostgresCluster() as postgres, RabbitNode() as rabbit, ElasticMq() as sqs:
        postgres.query(TABLE)
        postgres.query("SELECT pg_create_logical_replication_slot('start', 'pgoutput')")
        for row in ROWS:
            postgres.query(INSERT, row)
        for title, exchange, own, more in (
            ("RabbitMQ, all by default", TOPIC, {}, {}),
            (
                "RabbitMQ, by key",
                "events",
                {"exchange": "events", "routingKey.source": "key"},
                RICH,
            ),
        ):
            rabbit.declare(exchange)
            _compare(
                title,
                postgres,
                {**debezium_server.rabbitmq_sink(rabbit, own), **more},
                lambda queue=exchange: [_of_rabbitmq(one) for one in rabbit.take(queue)],
            )
        queue = sqs.create_queue(ContentBasedDeduplication="true")
        _compare(
            "SQS, FIFO",
            postgres,
            debezium_server.sqs_sink(queue),
            lambda: [(one.group, one.body) for one in queue.drain()],
        )


def _of_rabbitmq(message):
    headers = {name: text for name, text in message.headers.items() if not name.endswith(".runId")}
    mode = message.properties.delivery_mode
    return message.exchange, message.routing_key, mode, headers, message.value


def _compare(title, postgres, keys, take):
    keys = {**debezium_server.settings(postgres, slot="shop", publication="outbox"), **keys}

    def relayed(process):
        messages = []

        def complete():
            assert process.running(), process.log_text()[-3000:]
            messages.extend(take())
            return len(messages) >= len(ROWS)

        wait_until(complete, TIMEOUT_S, f"the messages of {title}", 0.3)
        return messages

    _rewind(postgres)
    with debezium_server.DebeziumServer(keys, env=CREDENTIALS) as server:
        theirs = relayed(server)
    _rewind(postgres)
    with Relay(connector={}, env=CREDENTIALS) as relay:
        Path(relay.config_path).write_text(debezium_server.properties(keys))
        ours = relayed(relay.start(timeout_s=TIMEOUT_S))
        stop_cleanly(relay)
    assert ours == theirs, f"{title}:\n{ours}\nand Debezium Server's:\n{theirs}"
    say(f"{title}: {len(ours)} messages are equal")


def _rewind(postgres):
    """A slot from before the rows, of which the relay knows nothing."""
    if postgres.slot("shop"):
        wait_until(lambda: not postgres.slot("shop")["active"], TIMEOUT_S, "a free slot")
        postgres.query("SELECT pg_drop_replication_slot('shop')")
    postgres.query("DROP TABLE IF EXISTS outrider.checkpoints")
    postgres.query("SELECT pg_copy_logical_replication_slot('start', 'shop')")
