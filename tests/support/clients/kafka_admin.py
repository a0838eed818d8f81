"""Topics and offsets of a Kafka cluster through confluent-kafka, from Debian 12's version 1.7 on.

A call takes milliseconds where Kafka's own command line tools start a JVM each time. Only for
tests: no record passes through here.
"""

import time

from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka import KafkaError as Code
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

from support.cleanup import TIME_SCALE, wait_until

_ATTEMPT_S = 5 * TIME_SCALE
# The broker may close an idle connection just as a request is sent.
_UNANSWERED = (Code._TRANSPORT, Code._TIMED_OUT, Code._TIMED_OUT_QUEUE, Code._ALL_BROKERS_DOWN)
# A topic made a moment ago, or a broker that was frozen and is still fenced.
_NO_LEADER_YET = (Code.UNKNOWN_TOPIC_OR_PART, Code.LEADER_NOT_AVAILABLE,
                  Code.NOT_LEADER_FOR_PARTITION, Code.OFFSET_NOT_AVAILABLE,
                  Code._UNKNOWN_PARTITION, Code._UNKNOWN_TOPIC)


class KafkaError(RuntimeError):
    """A refused admin call; code is librdkafka's."""

    def __init__(self, code, text):
        super().__init__(text)
        self.code = code


class KafkaAdmin:
    """Connects at the first call. Thread: any one at a time."""

    TOPIC_EXISTS = Code.TOPIC_ALREADY_EXISTS
    INVALID_REPLICATION_FACTOR = Code.INVALID_REPLICATION_FACTOR

    def __init__(self, bootstrap_servers, timeout_s=15 * TIME_SCALE):
        self._timeout_s = timeout_s
        self._settings = {"bootstrap.servers": bootstrap_servers, "log_level": 0,
                          "reconnect.backoff.max.ms": 500}
        self._clients = {}

    def close(self):
        """A client ends with its last reference, and does not wait for the broker."""
        self._clients = {}

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def create_topics(self, topics, partitions=6, replication_factor=1, config=None,
                      exist_ok=False):
        """Create all named topics in one call."""
        new = [NewTopic(name, partitions, replication_factor, config=_as_text(config or {}))
               for name in topics]
        self._call(AdminClient.create_topics, new, self.TOPIC_EXISTS, exist_ok)
        self._wait_topics(topics)

    def delete_topics(self, topics, missing_ok=False):
        self._call(AdminClient.delete_topics, list(topics), Code.UNKNOWN_TOPIC_OR_PART, missing_ok)

    def create_partitions(self, topic, total):
        self._call(AdminClient.create_partitions, [NewPartitions(topic, total)],
                   Code.INVALID_PARTITIONS)

    def alter_topic(self, topic, config):
        """Replace the topic's overrides by these, and return once the broker heeds them.

        The controller answers before the broker knows, and the broker describes a change before
        its logs have it. It applies changes in turn, so a second one shows the first to be done.
        """
        name, almost_never = "flush.ms", str(2**63 - 2)
        self._set_overrides(topic, {**config, name: almost_never})
        wait_until(lambda: self.config(topic)[name] == almost_never, 30, "the change", 0.01)
        self._set_overrides(topic, config)
        wait_until(lambda: self.config(topic)[name] != almost_never, 30, "the change", 0.01)

    def config(self, topic):
        """{name: value} of all the topic's settings."""
        (entries,) = self._call(AdminClient.describe_configs, [ConfigResource("topic", topic)])
        return {name: entry.value or "" for name, entry in entries.items()}

    def _set_overrides(self, topic, config):
        self._call(AdminClient.alter_configs,
                   [ConfigResource("topic", topic, set_config=_as_text(config))])

    def topics(self):
        """{topic: number of partitions}, without the internal ones."""
        metadata = self._retried(lambda limit_s: self._admin().list_topics(timeout=limit_s))
        return {name: len(topic.partitions) for name, topic in metadata.topics.items()
                if not name.startswith("__")}

    def offsets(self, topic):
        """{partition: (first offset, end offset)}; {} for a topic that does not exist."""
        return {partition: self._watermarks(topic, partition)
                for partition in range(self.topics().get(topic, 0))}

    def count(self, topics):
        """Offsets between first and end over all partitions (with transactions: markers too)."""
        names = [topics] if isinstance(topics, str) else topics
        return sum(high - low for low, high in self.watermarks(names))

    def watermarks(self, topics):
        """(first offset, end offset) of each partition of those of the topics that exist."""
        known = self.topics()
        return [self._watermarks(topic, partition)
                for topic in topics for partition in range(known.get(topic, 0))]

    def _watermarks(self, topic, partition):
        place = TopicPartition(topic, partition)
        return self._retried(
            lambda limit_s: self._consumer().get_watermark_offsets(place, timeout=limit_s),
            _UNANSWERED + _NO_LEADER_YET)

    def _wait_topics(self, names):
        def complete():
            known = self.topics()
            return all(known.get(name) for name in names)

        wait_until(complete, 10, f"topics {names} in the metadata", 0.02)

    def _call(self, method, items, done_already=None, done_ok=False):
        """The results of an admin request.

        done_already: what a repeated request is told if the first one was carried out.
        """
        def attempt(limit_s):
            nonlocal done_ok
            ignored = done_already if done_ok else None
            done_ok = True
            admin = self._admin()  # It has to outlive its futures.
            return [future.result()
                    for future in method(admin, items, request_timeout=limit_s).values()
                    if not future.exception() or future.exception().args[0].code() != ignored]

        return self._retried(attempt)

    def _retried(self, attempt, passing=_UNANSWERED):
        """Calls attempt(its time limit) until it ends without one of the passing errors."""
        deadline = time.monotonic() + self._timeout_s
        while True:
            try:
                return attempt(float(min(_ATTEMPT_S, self._timeout_s)))
            except KafkaException as failure:
                error = failure.args[0]
            if error.code() in passing:
                # A client would answer from the metadata that it remembers. And librdkafka 2.10+
                # can drop all brokers for good (see src/sinks/kafka/client/rebootstrap.h).
                self.close()
            if error.code() not in passing or time.monotonic() > deadline:
                raise KafkaError(error.code(), error.str())
            time.sleep(0.05)

    def _admin(self):
        return self._client(AdminClient, {})

    def _consumer(self):
        """In version 1.7 only a consumer can ask for offsets. It never joins its group."""
        return self._client(Consumer, {"group.id": "offsets", "enable.auto.commit": False})

    def _client(self, kind, settings):
        clients = self._clients
        if kind not in clients:
            clients[kind] = kind({**self._settings, **settings})
        return clients[kind]


def _as_text(config):
    return {name: str(value) for name, value in config.items()}
