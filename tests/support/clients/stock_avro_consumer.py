"""Reads records as an application does, with confluent-kafka: see real_registry.stock_consume."""

import json
import sys

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import SerializationContext


def main(bootstrap_servers, url):
    places = json.load(sys.stdin)
    consumer = Consumer({"bootstrap.servers": bootstrap_servers, "group.id": "stock"})
    consumer.assign([TopicPartition(topic, 0, 0) for topic in {place[0] for place in places}])
    records, left = {}, {(topic, offset) for topic, offset, _part in places}
    while left:
        record = consumer.poll(60)
        assert record is not None, f"missing: {left}"
        if not record.error():
            records[record.topic(), record.offset()] = record
            left.discard((record.topic(), record.offset()))
    consumer.close()
    read = AvroDeserializer(SchemaRegistryClient({"url": url}))
    results = []
    for topic, offset, part in places:
        data = getattr(records[topic, offset], part)()
        try:
            results.append(repr(read(data, SerializationContext(topic, part))))
        except Exception as error:  # The other records still count.
            results.append(f"FAILED {type(error).__name__}: {error}")
    json.dump(results, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
