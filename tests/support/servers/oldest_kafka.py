"""One broker of the oldest Apache Kafka that the relay supports, with its ZooKeeper."""

import shutil
from pathlib import Path

from support import cleanup
from support.downloads.fetch import jars
from support.process import start_server
from support.servers.kafka_broker import START_TIMEOUT_S, BrokerTopics

_HOST = "127.0.0.1"
_JAVA = ("java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData")
_LOGGING = """log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%p %m (%c)%n
"""


def fetch_libs():
    return jars("oldest-kafka", "oldest_kafka_pom.xml")


class OldestKafka(BrokerTopics):
    """Owns both processes and their data. `version` is Kafka's."""

    def __init__(self):
        self._libs = fetch_libs()
        self.version = next(self._libs.glob("kafka-clients-*.jar")).stem.rpartition("-")[2]
        self.bootstrap_servers = f"{_HOST}:{cleanup.free_port()}"
        self._directory = Path(cleanup.server_directory("outrider-kafka-"))
        self._processes = []
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        (self._directory / "log4j.properties").write_text(_LOGGING)
        zookeeper_port = cleanup.free_port()
        zookeeper = {
            "clientPortAddress": _HOST,
            "clientPort": zookeeper_port,
            "dataDir": self._directory / "zookeeper",
            "admin.enableServer": "false",
            "forceSync": "no",
            "maxSessionTimeout": 60_000,
        }
        broker = {
            "zookeeper.connect": f"{_HOST}:{zookeeper_port}",
            "zookeeper.session.timeout.ms": 60_000,
            "listeners": f"PLAINTEXT://{self.bootstrap_servers}",
            "log.dirs": self._directory / "data",
            "auto.create.topics.enable": "false",
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "transaction.state.log.num.partitions": 4,
            "log.cleaner.dedupe.buffer.size": 8 << 20,
        }
        self._start("org.apache.zookeeper.server.ZooKeeperServerMain", zookeeper, "binding to port")
        self._start("kafka.Kafka", broker, "started (kafka.server.KafkaServer)")

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self._destroy()
        self._cancel_cleanup()

    def _start(self, main, settings, started):
        properties, log = (self._directory / f"{main}.{kind}" for kind in ("properties", "log"))
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        command = [*_JAVA, "-cp", f"{self._directory}:{self._libs}/*", main, str(properties)]
        process = start_server(command, log, cwd=self._directory)
        self._processes.append(process)

        def has_started():
            if process.poll() is not None:
                raise RuntimeError(f"{main} did not start:\n{log.read_text()[-3000:]}")
            return started in log.read_text()

        cleanup.wait_until(has_started, START_TIMEOUT_S, f"{main} to start")

    def _destroy(self):
        for process in self._processes:
            process.kill()
            process.wait(20)
        shutil.rmtree(self._directory, ignore_errors=True)
