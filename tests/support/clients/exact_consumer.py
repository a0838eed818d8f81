"""Records with nothing lost on the way: headers in order, null told from empty, any bytes.

kcat prints headers joined by commas and a null one as NULL; where that is not exact enough this
reads through librdkafka itself, as support/clients/kafka_admin.py does for topics.
"""

import ctypes
import dataclasses
import time
from ctypes import byref, c_char_p, c_int, c_int32, c_int64, c_size_t, c_void_p

from support.cleanup import TIME_SCALE
from support.clients.kafka_admin import KafkaAdmin

_ERR_SIZE = 512
_POLL_MS = 200


class _Message(ctypes.Structure):
    _fields_ = [("err", c_int), ("topic", c_void_p), ("partition", c_int32), ("payload", c_void_p),
                ("size", c_size_t), ("key", c_void_p), ("key_size", c_size_t),
                ("offset", c_int64), ("private", c_void_p)]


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
        self._lib = lib = ctypes.CDLL("librdkafka.so.1")
        for name in ("conf_new", "new", "topic_partition_list_new", "topic_partition_list_add",
                     "consumer_poll"):
            getattr(lib, "rd_kafka_" + name).restype = c_void_p
        lib.rd_kafka_topic_name.restype = c_char_p
        lib.rd_kafka_message_timestamp.restype = c_int64
        error = ctypes.create_string_buffer(_ERR_SIZE)
        conf = c_void_p(lib.rd_kafka_conf_new())
        for name, value in {"bootstrap.servers": bootstrap_servers, "group.id": "exact",
                            "enable.auto.commit": "false", "log_level": "0",
                            "fetch.wait.max.ms": "20", "check.crcs": "true"}.items():
            lib.rd_kafka_conf_set(conf, name.encode(), value.encode(), error, c_size_t(_ERR_SIZE))
        self._handle = c_void_p(lib.rd_kafka_new(1, conf, error, c_size_t(_ERR_SIZE)))
        if not self._handle:
            raise RuntimeError(error.value.decode())
        lib.rd_kafka_poll_set_consumer(self._handle)

    def close(self):
        """Leave without waiting for the broker."""
        if self._handle:
            self._lib.rd_kafka_destroy_flags(self._handle, 0x8)
            self._handle = None
        self.admin.close()

    def end_offsets(self):
        """{(topic, partition): end offset} of all topics there are."""
        return {(topic, partition): high for topic in self.admin.topics()
                for partition, (_low, high) in self.admin.offsets(topic).items()}

    def read(self, begin, end, timeout_s=30):
        """Records from `begin` (0 where it has no entry) up to `end`, by topic and partition."""
        left = {place: high for place, high in end.items() if high > begin.get(place, 0)}
        wanted = self._lib.rd_kafka_topic_partition_list_new(c_int(len(left) or 1))
        for topic, partition in left:
            entry = self._lib.rd_kafka_topic_partition_list_add(
                c_void_p(wanted), topic.encode(), c_int32(partition))
            # rd_kafka_topic_partition_t: char *topic; int32_t partition; int64_t offset; …
            c_int64.from_address(entry + 16).value = begin.get((topic, partition), 0)
        self._lib.rd_kafka_assign(self._handle, c_void_p(wanted))
        self._lib.rd_kafka_topic_partition_list_destroy(c_void_p(wanted))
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
        self._lib.rd_kafka_assign(self._handle, None)
        return sorted(records, key=lambda one: (one.topic, one.partition, one.offset))

    def _poll(self):
        pointer = self._lib.rd_kafka_consumer_poll(self._handle, c_int(_POLL_MS))
        if not pointer:
            return None
        try:
            message = _Message.from_address(pointer)
            if message.err:
                return None
            kind = c_int()
            return ExactRecord(
                self._lib.rd_kafka_topic_name(c_void_p(message.topic)).decode(), message.partition,
                message.offset,
                self._lib.rd_kafka_message_timestamp(c_void_p(pointer), byref(kind)),
                _bytes(message.key, message.key_size), _bytes(message.payload, message.size),
                self._headers(pointer))
        finally:
            self._lib.rd_kafka_message_destroy(c_void_p(pointer))

    def _headers(self, pointer):
        headers = c_void_p()
        if self._lib.rd_kafka_message_headers(c_void_p(pointer), byref(headers)):
            return []
        found = []
        name, value, size = c_char_p(), c_void_p(), c_size_t()
        while not self._lib.rd_kafka_header_get_all(headers, c_size_t(len(found)), byref(name),
                                                    byref(value), byref(size)):
            found.append((name.value.decode(), _bytes(value.value, size.value)))
        return found


def _bytes(address, size):
    return None if address is None else ctypes.string_at(address, size)
