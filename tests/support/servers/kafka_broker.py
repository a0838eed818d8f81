"""A real Apache Kafka broker: one KRaft node (Java 17 or later) on free loopback ports.

Its jars come from Maven Central by pom.xml (fixed versions) into build/kafka/libs, once. Data and
ports survive stop, start and kill; everything is removed at exit.
"""

import collections
import contextlib
import functools
import os
import shutil
import signal
import subprocess
import time

from support import cleanup
from support.process import freeze, start_server
from support.downloads.fetch import jars
from support.servers import kafka_warm_start
from support.clients.kafka_admin import KafkaAdmin, KafkaError
from support.paths import CHECKOUT

ROOT = str(CHECKOUT)
_LIBS = os.path.join(ROOT, "build", "kafka", "libs")
START_TIMEOUT_S = 90
#: A killed broker may not come back before the session of its last life is over, nine seconds by
#: default. But a broker that gets no processor for a whole session is fenced. Heartbeats are most
#: of what an idle broker computes, and each worker has such a broker.
BACK_SOON = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}

# Most brokers live for seconds. On two cores the optimising compiler and the concurrent collector
# cost more in that time than they save, and take it from the relay.
_SHORT_LIVED = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
                "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",
                "-XX:+UseTransparentHugePages")
# As Kafka's own start script has it; and the heap is touched, as that of a broker at work long is.
_PRODUCTION = ("-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
               "-XX:+AlwaysPreTouch")

# Fewer threads to start and to wake, and no metadata records while nothing happens.
_FRUGAL = {"num.network.threads": 1, "num.io.threads": 4, "background.threads": 2,
           "group.coordinator.threads": 1, "metadata.max.idle.interval.ms": 0,
           "log.segment.delete.delay.ms": 1_000}

_LOG4J = """\
status = error
appender.out.type = Console
appender.out.name = out
appender.out.layout.type = PatternLayout
appender.out.layout.pattern = %d %p %m (%c)%n
rootLogger.level = warn
rootLogger.appenderRef.out.ref = out
logger.started.name = kafka.server.KafkaRaftServer
logger.started.level = info
"""


def fetch_libs():
    """Bring the broker's jars into build/kafka/libs unless they are there; returns the folder."""
    return str(jars("kafka/libs", "pom.xml"))


#: What the nodes of one cluster share; controller_ports is {node id: port}.
Quorum = collections.namedtuple("Quorum", "cluster_id controller_ports")


class BrokerTopics:
    """The topics of the broker at `bootstrap_servers`."""

    _admin = None

    @property
    def admin(self):
        """Admin calls that take milliseconds (support/clients/kafka_admin.py)."""
        if self._admin is None:
            self._admin = KafkaAdmin(self.bootstrap_servers)
        return self._admin

    def create_topics(self, *names, partitions=6, config=None, exist_ok=False):
        """A broker that got no processor for a moment is fenced until it is heard of again."""
        def created():
            try:
                self.admin.create_topics(names, partitions, 1, config, exist_ok)
            except KafkaError as error:
                if error.code != KafkaAdmin.INVALID_REPLICATION_FACTOR:
                    raise
                return False
            return True

        cleanup.wait_until(created, 30, "a broker that takes topics")

    def delete_topics(self, *names, missing_ok=False):
        self.admin.delete_topics(names, missing_ok)

    def topics(self):
        return self.admin.topics()

    def end_offsets(self, topic):
        """{partition: end offset}."""
        return {p: high for p, (_low, high) in self.admin.offsets(topic).items()}

    def count(self, *topics):
        """Records in the topics (in a broker without transactions)."""
        return self.admin.count(topics)


class KafkaBroker(BrokerTopics):
    """Owns one broker process, its data directory and its two ports.

    `measured`: speed is measured against it, so its Java runs as in production.
    """

    def __init__(self, *, auto_create=False, log_append_time=False, message_max_bytes=None,
                 settings=None, heap="512m", start=True, measured=False, node_id=1, quorum=None):
        self.host = "127.0.0.1"
        self.port = cleanup.free_port()
        self.bootstrap_servers = f"{self.host}:{self.port}"
        self._node_id = node_id
        self._quorum = quorum or Quorum(kafka_warm_start.new_id(), {node_id: cleanup.free_port()})
        self._controller_port = self._quorum.controller_ports[node_id]
        self._heap = heap
        self._measured = measured
        self._libs = os.path.realpath(fetch_libs())
        self.directory = cleanup.server_directory("outrider-kafka-")
        self.log_path = os.path.join(self.directory, "server.log")
        self._process = None
        self._log_mark = 0
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        self._write_files(auto_create, log_append_time, message_max_bytes, settings or {})
        self._format((settings or {}).get("log.dirs", self._path("data")))
        if start:
            self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    # Life of the broker -----------------------------------------------------------------------

    def start(self, timeout_s=START_TIMEOUT_S):
        """Start and return when the broker answers a metadata request."""
        if self.running():
            return self
        self.launch()
        return self.wait_started(timeout_s)

    def launch(self):
        """Start without waiting: a node of a cluster comes up only together with others."""
        self._log_mark = os.path.getsize(self.log_path) if os.path.exists(self.log_path) else 0
        self._process = start_server(
            self._java("kafka.Kafka", self._path("server.properties"), heap=self._heap),
            self.log_path, cwd=self.directory)

    def wait_started(self, timeout_s):
        deadline = time.monotonic() + timeout_s * cleanup.TIME_SCALE
        while "Kafka Server started" not in self.log_text()[self._log_mark:]:
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError("Kafka did not start:\n" + self.log_text()[-3000:])
            time.sleep(0.05)
        return self

    def stop(self, timeout_s=40):
        """Clean stop; data and ports stay for the next start."""
        if not self.running():
            return
        self._process.send_signal(signal.SIGCONT)
        self._process.terminate()
        try:
            self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait(20)
        self._process = None

    def kill(self):
        """SIGKILL."""
        if self.running():
            self._process.kill()
            self._process.wait(20)
        self._process = None

    def freeze(self):
        """SIGSTOP: connections stay open, nothing answers."""
        freeze(self._process.pid)

    def thaw(self):
        self._process.send_signal(signal.SIGCONT)

    def restart(self):
        self.stop()
        return self.start()

    def running(self):
        return self._process is not None and self._process.poll() is None

    @property
    def pid(self):
        return self._process.pid

    def close(self):
        self._destroy()
        self._cancel_cleanup()

    def delete_all_topics(self, keep=()):
        names = set(self.topics()) - set(keep)
        if names:
            self.delete_topics(*names, missing_ok=True)
            cleanup.wait_until(lambda: names.isdisjoint(self.topics()), 30, "the topics to go")

    def log_text(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    # Inside -----------------------------------------------------------------------------------

    def _path(self, name):
        return os.path.join(self.directory, name)

    def _java(self, main, *arguments, heap="256m"):
        options = ((f"-Xms{heap}", *_PRODUCTION) if self._measured
                   else ("-Xms64m", *_SHORT_LIVED, *self._class_archive()))
        return ["java", f"-Xmx{heap}", "-XX:+ExitOnOutOfMemoryError", *options,
                f"-Dlog4j2.configurationFile={self._path('log4j2.properties')}",
                f"-Dkafka.logs.dir={self.directory}", "-cp", self._libs + "/*", main, *arguments]

    def _write_files(self, auto_create, log_append_time, message_max_bytes, extra):
        settings = {
            "process.roles": "broker,controller", "node.id": self._node_id,
            "controller.quorum.voters": ",".join(
                f"{node}@{self.host}:{port}"
                for node, port in self._quorum.controller_ports.items()),
            "listeners": f"PLAINTEXT://{self.bootstrap_servers},"
                         f"CONTROLLER://{self.host}:{self._controller_port}",
            "advertised.listeners": f"PLAINTEXT://{self.bootstrap_servers},"
                                    f"CONTROLLER://{self.host}:{self._controller_port}",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": self._path("data"),
            "auto.create.topics.enable": str(auto_create).lower(),
            "num.partitions": "6",
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "offsets.topic.num.partitions": "4",
            "transaction.state.log.num.partitions": "4",
            "log.cleaner.dedupe.buffer.size": str(8 << 20),  # 128 MB are zeroed at each start.
            "group.initial.rebalance.delay.ms": "0",
            "group.min.session.timeout.ms": "1000",
            # Seven days of retention must not eat records that a test dates back.
            "log.retention.ms": "-1",
        }
        if not self._measured:
            settings.update(_FRUGAL)
        if log_append_time:
            settings["log.message.timestamp.type"] = "LogAppendTime"
        if message_max_bytes:
            settings["message.max.bytes"] = str(message_max_bytes)
        settings.update(extra)
        with open(self._path("server.properties"), "w", encoding="utf-8") as out:
            out.writelines(f"{name}={value}\n" for name, value in settings.items())
        with open(self._path("log4j2.properties"), "w", encoding="utf-8") as out:
            out.write(_LOG4J)

    def _class_archive(self):
        return [f"-XX:SharedArchiveFile={warm_start() / kafka_warm_start.CLASSES}"]

    def _format(self, log_dir):
        kafka_warm_start.copy_storage(warm_start(), log_dir, self._quorum.cluster_id, self._node_id)

    def _destroy(self):
        if self._admin is not None:
            self._admin.close()
            self._admin = None
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)


class _FirstBroker(KafkaBroker):
    """Formats its storage with Kafka's own tool, and archives the classes it has used."""

    def __init__(self, folder):
        self._folder = folder
        self._archiving = []
        super().__init__(start=False)
        self._archiving = [f"-XX:ArchiveClassesAtExit={folder / kafka_warm_start.CLASSES}"]

    def _class_archive(self):
        return self._archiving

    def _format(self, log_dir):
        done = subprocess.run(
            self._java("kafka.tools.StorageTool", "format", "-t", self._quorum.cluster_id, "-c",
                       self._path("server.properties")),
            capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError("Kafka could not format its storage:\n" + done.stdout + done.stderr)
        shutil.copytree(log_dir, self._folder / kafka_warm_start.STORAGE)


def _make_warm_start(folder):
    with _FirstBroker(folder) as broker:
        broker.start().create_topics("warm", partitions=1)
        for words in (["-P", "-z", "lz4", "-X", "transactional.id=warm"], ["-C", "-e"]):
            subprocess.run(["kcat", "-b", broker.bootstrap_servers, "-t", "warm", *words],
                           input=b"record\n", capture_output=True, timeout=120, check=True)
        broker.stop(timeout_s=300)  # The JVM writes the archive as it ends.


@functools.cache
def warm_start():
    """The folder that support/servers/kafka_warm_start.py describes."""
    return kafka_warm_start.prepared(os.path.realpath(fetch_libs()), os.path.dirname(_LIBS),
                                     _make_warm_start)


@functools.cache
def _process_broker():
    return KafkaBroker(settings=BACK_SOON)


def process_broker():
    """The running broker that lives as long as this process, and that its tests share."""
    return _process_broker().start()


def rest_process_broker():
    """Stops that broker until it is next asked for, because an idle one computes too."""
    if _process_broker.cache_info().currsize:
        _process_broker().stop()


@contextlib.contextmanager
def shared_broker():
    """The broker of this process, without topics. Whoever borrows it may stop or freeze it."""
    broker = process_broker()
    broker.delete_all_topics()
    try:
        yield broker
    finally:
        broker.thaw() if broker.running() else broker.start()
    broker.delete_all_topics()
