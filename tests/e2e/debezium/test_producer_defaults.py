"""What a broker and a consumer see of a connector's producer."""

import struct
import time

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import KafkaProxy

TABLE = """CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  aggregatetype text NOT NULL DEFAULT 'order', aggregateid text NOT NULL DEFAULT 'k',
  payload text)"""
ROWS = "INSERT INTO outbox (payload) SELECT repeat('x', 500) FROM generate_series(1, 500)"
NONE, GZIP = 0, 1


def client_id(request):
    (length,) = struct.unpack_from(">h", request.frame, 8)
    return request.frame[10 : 10 + length].decode()


def batch(request):
    return request.body["TopicData"][0]["PartitionData"][0]["Records"]


def codec(request):
    return struct.unpack_from(">h", batch(request), 21)[0] & 7


@pytest.fixture
def produce(kafka, postgres, database, consumer, relay_factory, settings, topic):
    """Returns the Produce requests of a relay with these further keys and arguments."""

    def run(keys, *arguments):
        postgres.psql(TABLE, database)
        seen = []
        with KafkaProxy(kafka.bootstrap_servers, seen.append) as proxy:
            relay = relay_factory(
                connector={**settings, "name": "Shop-outbox", **keys},
                arguments=["--bootstrap-servers", proxy.bootstrap_servers, *arguments],
            ).start()
            postgres.psql(ROWS, database)
            consumer.wait_for(topic, 500)
            assert relay.stop() == 0
        assert "CONFWARN" not in relay.log_text()
        return [request for request in seen if request.topic == topic]

    return run


def test_a_file_without_producer_keys_sends_as_kafka_connect_does(produce):
    requests = produce({})
    assert {codec(each) for each in requests} == {NONE}
    assert {client_id(each) for each in requests} == {"connector-producer-Shop-outbox-0"}


def test_a_file_can_ask_for_the_batch_size_of_kafka_connect(produce):
    requests = produce({"producer.override.batch.size": "16384"})
    assert max(len(batch(each)) for each in requests) <= 16_384


def test_the_files_own_keys_count(produce):
    requests = produce(
        {"producer.override.compression.type": "gzip", "producer.override.client.id": "mine"}
    )
    assert {(codec(each), client_id(each)) for each in requests} == {(GZIP, "mine")}


def test_the_users_setting_counts_under_its_java_name_too(produce):
    requests = produce({}, "--set", "pipelines.0.kafka.properties.compression.type=gzip")
    assert {codec(each) for each in requests} == {GZIP}


@pytest.mark.parametrize("limit", ["message.timestamp.before.max.ms", "retention.ms"])
def test_a_backlog_gets_the_present_time_as_from_debezium(
    kafka, postgres, database, consumer, relay_factory, settings, topic, limit
):
    limit_ms = 3_000
    postgres.psql(TABLE, database)
    kafka.create_topics(topic, partitions=1, config={limit: limit_ms}, exist_ok=True)
    relay = relay_factory(
        connector=settings, arguments=["--bootstrap-servers", kafka.bootstrap_servers]
    )
    assert relay.start().stop() == 0
    postgres.psql("INSERT INTO outbox (payload) VALUES ('late')", database)
    aged_ms = time.time() * 1000 + limit_ms
    wait_until(lambda: time.time() * 1000 > aged_ms, 60, "the row to age")
    relay.start(wait_ready=False)
    wait_until(lambda: kafka.count(topic) or not relay.running(), 30, "the record")
    assert [record.timestamp_ms >= int(aged_ms) for record in consumer.read(topic)] == [True]
