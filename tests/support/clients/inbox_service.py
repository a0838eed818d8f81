"""tests/e2e/client/service_driver.cc as processes, with a database and a topic to fill."""

import contextlib
import re
from pathlib import Path

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.clients.inbox import EFFECTS, InboxConsumer, program, service_driver
from support.downloads import shipped_librdkafka
from support.downloads.fetch import fetched, from_conda
from support.paths import BUILD
from support.proxies import kafka_wire
from support.rigs.shipped_sql import run_file

BOTH_LIBRARIES = pytest.mark.parametrize("library", ["libpq", "libpqxx"])
#: Version 7.10.4 changed which exceptions carry their SQLSTATE.
EVERY_LIBRARY = pytest.mark.parametrize(
    "library",
    [
        "libpq",
        "libpqxx",
        pytest.param("libpqxx=7.9", marks=pytest.mark.full),
        pytest.param("libpqxx>=7.10.4,<8", marks=pytest.mark.full),
        pytest.param("libpqxx>=8,<9", marks=pytest.mark.full),
    ],
)


def driver_with_shipped_librdkafka():
    libraries = Path(shipped_librdkafka.environment()["LD_LIBRARY_PATH"])
    flags = ["-isystem", BUILD / "conda-env/include", libraries / "librdkafka.so.1", "-lpqxx"]
    flags += [f"-Wl,--disable-new-dtags,-rpath,{libraries}", "-Wl,--allow-shlib-undefined"]
    return program("service_driver", flags=flags, variant="shipped")


def driver_with_libpqxx(requirement):
    name = re.sub(r"\W+", "-", requirement)
    # Version 8 needs <format>, which GCC 12 lacks. The newer compiler has its own libraries.
    is_new = requirement.startswith("libpqxx>=8")
    packages = [requirement, *["gxx", "librdkafka"] * is_new]
    prefix = fetched(name, " ".join(packages), lambda to: from_conda(to / "env", *packages)) / "env"
    flags = ["-isystem", prefix / "include", f"-L{prefix}/lib", f"-Wl,-rpath,{prefix}/lib"]
    flags += ["-lpqxx", "-Wl,--allow-shlib-undefined", *["-std=c++20"] * is_new]
    compiler = str(prefix / "bin" / "g++") if is_new else "g++"
    return program("service_driver", compiler, flags, variant=name)


class Service:
    """The topic has one partition, unless another is named. Event ids count from 0."""

    def __init__(self, postgres, database, kafka, topic):
        from confluent_kafka import Producer

        self.postgres, self.database, self.kafka, self.topic = postgres, database, kafka, topic
        run_file(postgres, database, "inbox.sql")
        self.sql(EFFECTS)
        kafka.create_topics(topic, f"{topic}.dead", partitions=1)
        self._producer = Producer(
            {
                "bootstrap.servers": kafka.bootstrap_servers,
                "message.max.bytes": 10_000_000,
                "enable.idempotence": True,
            }
        )
        self._sent = 0
        self._started = []
        self._metrics = Path(cleanup.temporary_directory("outrider-inbox-"), "metrics")
        self.process = None

    def sql(self, text):
        return self.postgres.query(text, dbname=self.database)

    def start(self, topics=None, *, library="libpq", dsn="", brokers=None, **more):
        """With `table`, there is no dead-letter topic. `table=""` leaves the inbox's defaults."""
        name = re.match(r"\w+", library)[0]
        if name != "libpq":
            more["library"] = name
        if "driver" not in more:
            more["driver"] = service_driver() if name == library else driver_with_libpqxx(library)
        self.process = InboxConsumer(
            f"{self.postgres.dsn(self.database)} {dsn}",
            brokers or self.kafka.bootstrap_servers,
            topics or self.topic,
            dead_letters="" if "table" in more else f"{self.topic}.dead",
            **{"consumer": self.topic, "fetch_wait_max_ms": 50, **more},
        ).start()
        self._started.append(self.process)
        return self.process

    def start_with_metrics(self, *topics, **more):
        self._metrics.unlink(missing_ok=True)
        self.start(*topics, metrics=self._metrics, **more)
        wait_until(self._metrics.exists, 30, "the metrics")

    def send(self, *payloads, headers=None, topic=None, key="k", **more):
        given = {"outrider.event_type": "Placed"} if headers is None else headers
        # This waits for the leader. Without one, a new topic refuses a batch and takes the next.
        self.kafka.end_offsets(topic or self.topic)
        for payload in payloads:
            sent = given if isinstance(given, list) else {"id": str(self._sent), **given}
            self._producer.produce(topic or self.topic, payload, key, headers=sent, **more)
            self._sent += 1
        assert self._producer.flush(60) == 0

    def stats(self):
        lines = re.findall(r"^stats (.*)\n", self.process.log_text(), re.M) or [""]
        return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", lines[-1])}

    def metrics_text(self, suffix=""):
        return self._metrics.with_suffix(suffix).read_text()

    def reach_health(self, problem=None):
        """Waits until health() names the problem, or none."""

        def reached():
            assert self.process.running()
            told = self.metrics_text(".health")
            return problem in told if problem else not told

        wait_until(reached, 30, problem or "health")

    def reach_position(self, offset):
        """Waits until the database and Kafka both have it."""
        stored = "SELECT next_offset FROM outrider.inbox_positions"
        wait_until(lambda: self.sql(stored) == [(offset,)], 30, f"position {offset}")
        wait_until(lambda: self.committed() == offset, 30, f"offset {offset}")

    def _group(self):
        from confluent_kafka import Consumer as GroupConsumer

        settings = {"bootstrap.servers": self.kafka.bootstrap_servers, "group.id": self.topic}
        return contextlib.closing(GroupConsumer(settings))

    def committed(self):
        from confluent_kafka import TopicPartition

        with self._group() as group:
            return group.committed([TopicPartition(self.topic, 0)], 30)[0].offset

    def set_offset(self, offset):
        """As Kafka's own tool does it: without metadata. The group must have no member."""
        from confluent_kafka import TopicPartition

        with self._group() as group:
            group.commit(offsets=[TopicPartition(self.topic, 0, offset)], asynchronous=False)

    def expire(self, before):
        """Does at once what the retention does at its next check."""
        expired = [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "Offset": before}]}]
        kafka_wire.call(self.kafka.port, "DeleteRecords", 1, Topics=expired, TimeoutMs=10_000)

    def remake_topic(self):
        self.kafka.delete_topics(self.topic)
        wait_until(lambda: self.topic not in self.kafka.topics(), 30, "the topic to go")
        self.kafka.create_topics(self.topic, partitions=1)

    def gaps(self):
        return self.sql("SELECT first_offset, last_offset FROM outrider.inbox_gaps ORDER BY number")

    def metrics(self):
        """What another thread of the service reads."""
        found = re.findall(r"^outrider_inbox_(\w+){.*} (\S+)$", self.metrics_text(), re.M)
        return {name: float(value) for name, value in found}

    def reach(self, source=None, **least):
        """Waits until the counters are at least so high, and returns all."""

        def reached():
            assert self.process.running()
            stats = (source or self.stats)()
            return all(stats.get(name, 0) >= value for name, value in least.items()) and stats

        return wait_until(reached, 30, str(least))

    def effects(self):
        return [event for (event,) in self.sql("SELECT event_id::int FROM effects ORDER BY number")]

    def reach_effects(self, count):
        return wait_until(lambda: len(done := self.effects()) >= count and done, 30, "the effects")

    def letters(self, count):
        return Consumer(self.kafka.bootstrap_servers).read_until(f"{self.topic}.dead", count)

    def stored(self, columns="event_id::int, state"):
        return self.sql(f"SELECT {columns} FROM outrider.list_inbox_letters()")

    def reach_stored(self, expected, **more):
        wait_until(lambda: self.stored(**more) == expected, 30, f"the letters {expected}")

    def decide(self, verb, event):
        """Retries or discards an event's letter."""
        assert self.sql(
            f"SELECT outrider.{verb}_inbox_letter(number) FROM outrider.list_inbox_letters()"
            f" WHERE event_id = '{event}'"
        ) == [(True,)]

    @contextlib.contextmanager
    def open_transaction(self, statements):
        """Commits when the block ends."""
        with contextlib.closing(self.postgres.connect(self.database)) as connection:
            connection.cursor().execute(f"BEGIN; {statements}")
            yield
            connection.cursor().execute("COMMIT")

    def close(self):
        for process in self._started:
            print(process.log_text()[-3000:])
            process.kill()
