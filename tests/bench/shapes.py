"""The shapes in which a relay is measured, and the broker that offers them."""

import dataclasses
import os
import subprocess

from bench import network
from support import cleanup
from support.servers.certificates import Authority
from support.servers.kafka_broker import KafkaBroker

# What replication adds to a request within one region.
SERVICE_TIME_US = 1_000
_HERE = os.path.dirname(os.path.abspath(__file__))
_ROUND_TRIPS_MS = (0, *network.ROUND_TRIPS_MS)


@dataclasses.dataclass(frozen=True)
class Shape:
    """`kafka_ms` None is plain loopback; any number brings TLS, a service time and fsync too."""

    kafka_ms: int | None = None
    partitions: int = 18
    postgres_ms: int = 0
    shared_buffers_mb: int = 128  # PostgreSQL's default.
    postgres_major: int | None = None  # By default the server is the installed one.

    @property
    def server(self):
        """Shapes that differ in this cannot share a PostgreSQL."""
        return self.postgres_major, self.shared_buffers_mb

    @property
    def production(self):
        return self.kafka_ms is not None

    @property
    def name(self):
        return f"{self.partitions}p-{self.kafka_ms}ms" + "-far" * bool(self.postgres_ms)

    @property
    def title(self):
        database = f", {self.postgres_ms} ms to PostgreSQL" if self.postgres_ms else ""
        return f"{self.partitions:,} partitions, {self.kafka_ms} ms to Kafka{database}"


LOOPBACK = Shape()


class DistantBroker(KafkaBroker):
    """Besides its plain port, one with TLS and a service time for each round trip."""

    def __init__(self, **options):
        self.authority = Authority()
        self._ports = {round_trip: cleanup.free_port() for round_trip in _ROUND_TRIPS_MS}
        super().__init__(**options)

    def address(self, round_trip_ms):
        return f"{network.far(round_trip_ms)}:{self._ports[round_trip_ms]}"

    def _java(self, main, *arguments, heap="256m"):
        command = super()._java(main, *arguments, heap=heap)
        command[command.index("-cp") + 1] += os.pathsep + self._path("classes")
        return command

    def _write_files(self, auto_create, log_append_time, message_max_bytes, extra):
        compiler = ["java", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
        source = os.path.join(_HERE, "ServiceTime.java")
        jars = [os.path.join(self._libs, name) for name in os.listdir(self._libs)]
        subprocess.run(
            [*compiler, "-cp", os.pathsep.join(jars), "-d", self._path("classes"), source],
            check=True,
        )
        listens = advertises = f"PLAINTEXT://{self.bootstrap_servers}"
        protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
        settings = {
            "ssl.keystore.type": "PEM",
            "authorizer.class.name": "ServiceTime",
            "bench.service.time.us": SERVICE_TIME_US,
            # A request that waits for replicas occupies no thread; here it does.
            "num.io.threads": 24,
        }
        for round_trip, port in self._ports.items():
            name = f"TLS{round_trip}"
            listens += f",{name}://{network.near(round_trip)}:{port}"
            advertises += f",{name}://{self.address(round_trip)}"
            protocols += f",{name}:SSL"
            settings[f"listener.name.{name.lower()}.ssl.keystore.location"] = self._keystore(
                network.far(round_trip)
            )
        settings["listeners"] = f"{listens},CONTROLLER://{self.host}:{self._controller_port}"
        settings["advertised.listeners"] = advertises
        settings["listener.security.protocol.map"] = protocols
        super()._write_files(auto_create, log_append_time, message_max_bytes, {**settings, **extra})

    def _keystore(self, host):
        path = self._path(f"{host}.pem")
        with open(path, "w", encoding="ascii") as out:
            for part in reversed(self.authority.issue("broker", host)):
                with open(part, encoding="ascii") as text:
                    out.write(text.read())
        return path
