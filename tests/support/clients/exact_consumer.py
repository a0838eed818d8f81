"""Records with nothing lost on the way: headers in order, null told from empty, any bytes.

kcat prints headers joined by commas and a null one as NULL; where that is not exact enough this
reads through confluent-kafka.
"""

import dataclasses
import time

from confluent_kafka import Consumer, TopicPartition

from support.cleanup import TIME_SCALE
from support.clients.kafka_admin import KafkaAdmin

_POLL_S = 0.2


@dataclasses.dataclass(slots=True)
class ExactRecord:
    """One record; key, value and each header's value are bytes, or None for null."""

    topic: str
    partition: int
    offset: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None
    headers: list


class ExactConsumer:
    """Owns one librdkafka consumer without a group. Thread: any one at a time."""

    def __init__(self, bootstrap_servers):
        self.admin = KafkaAdmin(bootstrap_servers)
        self._consumer = Consumer({"bootstrap.servers": bootstrap_servers, "group.id": "exact",
                                   "enable.auto.commit": False, "log_level": 0,
                                   "fetch.wait.max.ms": 20, "check.crcs": True})

    def close(self):
        """Leave without waiting for the broker."""
        self._consumer = None
        self.admin.close()

    def end_offsets(self):
        """{(topic, partition): end offset} of all topics there are."""
        return {(topic, partition): high for topic in self.admin.topics()
                for partition, (_low, high) in self.admin.offsets(topic).items()}

    def read(self, begin, end, timeout_s=30):
        """Records from `begin` (0 where it has no entry) up to `end`, by topic and partition."""
        left = {place: high for place, high in end.items() if high > begin.get(place, 0)}
        self._consumer.assign([TopicPartition(*place, begin.get(place, 0)) for place in left])
        records = []
        deadline = time.monotonic() + timeout_s * TIME_SCALE
        while left:
            if time.monotonic() > deadline:
                raise TimeoutError(f"records missing after {timeout_s} s: {left}")
            record = self._poll()
            if record is not None:
                records.append(record)
                place = (record.topic, record.partition)
                if record.offset + 1 >= left.get(place, 0):
                    left.pop(place, None)
        self._consumer.unassign()
        return sorted(records, key=lambda one: (one.topic, one.partition, one.offset))

    def _poll(self):
        message = self._consumer.poll(_POLL_S)
        if message is None or message.error():
            return None
        _kind, timestamp_ms = message.timestamp()
        return ExactRecord(message.topic(), message.partition(), message.offset(), timestamp_ms,
                           message.key(), message.value(), message.headers() or [])
