"""The real Debezium: its PostgreSQL connector in Kafka Connect standalone, one process.

The jars come from Maven Central by debezium_pom.xml (fixed versions) into build/debezium/libs, on
the first use. The connector file is plain JSON, as Connect's REST interface takes it, so the same
file can be given to `outrider run --debezium`. Positions are in the worker's offsets file, which
survives stop, start and kill; whoever drops the slot calls forget_offsets too.
"""

import json
import os
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request

from support import cleanup
from support.downloads.fetch import jars
from support.process import cpu_seconds, memory_kb, start_server
from support.paths import CHECKOUT

ROOT = str(CHECKOUT)
START_TIMEOUT_S = 120

STRING = "org.apache.kafka.connect.storage.StringConverter"

# What Debezium's documentation and its users advise for throughput and latency.
TUNED_CONNECTOR = {
    "max.batch.size": "20480", "max.queue.size": "81920", "poll.interval.ms": "10",
    "extended.headers.enabled": "false", "statistics.metrics.enabled": "false",
    "status.update.interval.ms": "1000",
    "producer.override.acks": "all", "producer.override.enable.idempotence": "true",
    "producer.override.max.in.flight.requests.per.connection": "5",
    "producer.override.linger.ms": "5", "producer.override.batch.size": "524288",
    "producer.override.buffer.memory": "134217728", "producer.override.compression.type": "lz4",
}
TUNED_WORKER = {"offset.flush.interval.ms": "1000",
                "connector.client.config.override.policy": "All"}

_LOG4J = """\
status = error
appender.out.type = Console
appender.out.name = out
appender.out.layout.type = PatternLayout
appender.out.layout.pattern = %d %p %m (%c)%n%throwable
rootLogger.level = warn
rootLogger.appenderRef.out.ref = out
logger.connector.name = io.debezium
logger.connector.level = info
"""


def fetch_libs():
    """Bring Connect's and Debezium's jars (41 MB) unless they are there; returns the folder."""
    return str(jars("debezium/libs", "debezium_pom.xml"))


def connector(cluster, *, dbname="postgres", slot="debezium", publication="outbox",
              table="public.outbox", prefix="shop", router=None, **more):
    """A connector file as a team has it that runs the Outbox Event Router, with nothing tuned.

    `router` holds options of the router without their prefix; `more` is laid over all, with "_" for
    "." in names.
    """
    return {
        "name": f"{prefix}-outbox",
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "tasks.max": "1",
        "database.hostname": cluster.host, "database.port": str(cluster.port),
        "database.user": cluster.superuser, "database.password": cluster.password,
        "database.dbname": dbname,
        "topic.prefix": prefix,
        "plugin.name": "pgoutput", "slot.name": slot,
        "publication.name": publication, "publication.autocreate.mode": "disabled",
        "snapshot.mode": "no_data",
        "table.include.list": table,
        "key.converter": STRING, "value.converter": STRING,
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        **{f"transforms.outbox.{name}": value for name, value in (router or {}).items()},
        **{name.replace("_", "."): value for name, value in more.items()},
    }


def prepare(directory, bootstrap_servers, connector_map, rest_port, worker=None, heap="1g"):
    """Write a worker's files into the directory; returns the command that runs it."""
    settings = {
        "bootstrap.servers": bootstrap_servers,
        "listeners": f"http://127.0.0.1:{rest_port}",
        "key.converter": STRING, "value.converter": STRING,
        "offset.storage.file.filename": os.path.join(directory, "offsets"),
        "plugin.discovery": "service_load",
        **(worker or {}),
    }
    files = {
        "connector.json": json.dumps(connector_map, indent=2),
        "worker.properties": "".join(f"{name}={value}\n" for name, value in settings.items()),
        "log4j2.properties": _LOG4J,
    }
    for name, text in files.items():
        with open(os.path.join(directory, name), "w", encoding="utf-8") as out:
            out.write(text)
    return ["java", f"-Xmx{heap}", "-Xms64m", "-Duser.timezone=UTC",
            f"-Dlog4j2.configurationFile={os.path.join(directory, 'log4j2.properties')}",
            "-cp", fetch_libs() + "/*", "org.apache.kafka.connect.cli.ConnectStandalone",
            os.path.join(directory, "worker.properties"),
            *([os.path.join(directory, "connector.json")] if connector_map else [])]


class DebeziumConnect:
    """Owns one worker process, its files and its offsets. start() may be called after any end.

    `connector` may be changed between two starts, as an operator edits the file. With an empty
    one the worker starts without a connector, and create() gives it one after the other.
    """

    def __init__(self, bootstrap_servers, connector_map, *, worker=None, heap="1g"):
        self.connector = dict(connector_map)
        self.name = self.connector.get("name")
        self.directory = cleanup.temporary_directory("outrider-debezium-")
        self.connector_path = os.path.join(self.directory, "connector.json")
        self.offsets_path = os.path.join(self.directory, "offsets")
        self.log_path = os.path.join(self.directory, "connect.log")
        self.rest_port = cleanup.free_port()
        self._prepare = lambda: prepare(self.directory, bootstrap_servers, self.connector,
                                        self.rest_port, worker, heap)
        self._process = None
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        self._prepare()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    # Life of the process ----------------------------------------------------------------------

    def start(self, wait_ready=True, timeout_s=START_TIMEOUT_S):
        """Start; with wait_ready return when the connector reads from its slot."""
        if self.running():
            raise RuntimeError("Debezium runs already")
        command = self._prepare()
        log_mark = len(self.log_text())
        self._process = start_server(command, self.log_path, cwd=self.directory)
        if wait_ready:
            self.wait_streaming(timeout_s, log_mark)
        return self

    def wait_streaming(self, timeout_s=START_TIMEOUT_S, log_mark=0):
        """Until the log says that it reads changes; RuntimeError when it ends or fails before."""
        deadline = time.monotonic() + timeout_s
        while "Processing messages" not in self.log_text()[log_mark:]:
            if not self.running():
                raise RuntimeError("Debezium ended\n" + self.log_text()[-3000:])
            if self.state() == "FAILED":
                raise RuntimeError(f"Debezium's task failed: {self.failure()}")
            if time.monotonic() > deadline:
                raise TimeoutError(f"Debezium does not read after {timeout_s} s\n"
                                   + self.log_text()[-3000:])
            time.sleep(0.1)

    @property
    def pid(self):
        return self._process.pid

    def running(self):
        return self._process is not None and self._process.poll() is None

    def stop(self, timeout_s=60):
        """Stop as an operator does: offsets are stored first. Returns the exit code."""
        if not self.running():
            return None
        self._process.send_signal(signal.SIGTERM)
        try:
            return self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill()
            raise TimeoutError(f"Debezium did not stop within {timeout_s} s\n"
                               + self.log_text()[-3000:]) from None

    def kill(self):
        """SIGKILL."""
        if self.running():
            self._process.kill()
            self._process.wait(20)

    def close(self):
        self._destroy()
        self._cancel_cleanup()

    # Looking at it ----------------------------------------------------------------------------

    def rest(self, path, method="GET", timeout_s=5):
        """The decoded answer of Connect's REST interface; None without an answer."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.rest_port}{path}", method=method)
        try:
            with urllib.request.urlopen(request, timeout=timeout_s) as answer:
                body = answer.read()
        except OSError:
            return None
        return json.loads(body) if body else None

    def create(self, name, options):
        """Start a connector, which status() then means. Returns why it is refused, or None."""
        self.name = name
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.rest_port}/connectors", method="POST",
            data=json.dumps({"name": name, "config": {**options, "name": name}}).encode(),
            headers={"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=START_TIMEOUT_S):
                return None
        except urllib.error.HTTPError as refusal:
            return json.loads(refusal.read())["message"]

    def status(self):
        """Connect's status document of the connector, or None."""
        return self.rest(f"/connectors/{self.name}/status")

    def state(self):
        """RUNNING, FAILED, … of the task; of the connector while there is none; None before."""
        status = self.status()
        if not status:
            return None
        tasks = status.get("tasks")
        return (tasks[0] if tasks else status["connector"])["state"]

    def failure(self):
        """The stack trace of a failed task, or an empty text."""
        tasks = (self.status() or {}).get("tasks") or [{}]
        return tasks[0].get("trace", "")

    def cpu_seconds(self):
        return cpu_seconds(self.pid)

    def rss_kb(self):
        """(resident now, peak) in KiB."""
        return memory_kb(self.pid)

    def log_text(self):
        try:
            with open(self.log_path, encoding="utf-8", errors="replace") as log:
                return log.read()
        except FileNotFoundError:
            return ""

    def forget_offsets(self):
        """Begin where the slot is: after the slot was dropped, or as a step of a migration."""
        if self.running():
            raise RuntimeError("stop Debezium before its offsets are removed")
        if os.path.exists(self.offsets_path):
            os.remove(self.offsets_path)

    # Inside -----------------------------------------------------------------------------------

    def _destroy(self):
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)
