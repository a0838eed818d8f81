"""The contestants of ./dev bench embedded, each of which reads a copy of one slot."""

import json
import select
import subprocess
from pathlib import Path

from bench.sink_stage import PUBLICATION, SinkStage
from bench.stage import EVENT_TYPES
from support import cleanup
from support.clients.consumer import Consumer
from support.debezium import debezium_connect
from support.downloads.fetch import jars
from support.process import memory_kb
from support.rigs.relay import EXIT_OK, Relay, environment, pipeline

RUN_TIMEOUT_S = 300
#: The connector's tuning of the other benchmarks, with the shortest wait between polls.
TUNED_ENGINE = {
    **{
        key: value
        for key, value in debezium_connect.TUNED_CONNECTOR.items()
        if not key.startswith("producer.")
    },
    "poll.interval.ms": "1",
}
# An event's key is the time of its INSERT in microseconds. The server keeps the pace itself.
_PACED = """
DO $body$ DECLARE began timestamptz := clock_timestamp(); BEGIN FOR i IN 1..{count} LOOP
  PERFORM pg_sleep_until(began + i * interval '1 s' / {rate});
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
    SELECT 'order', (extract(epoch FROM clock_timestamp()) * 1e6)::bigint, event, body
    FROM row_of(i, 160);
  COMMIT;
END LOOP; END $body$
"""


class Service:
    """A process with an empty handler. It lives through all its runs, so that a JVM is warm."""

    def __init__(self, command, settings_for):
        self._settings_for = settings_for
        self._folder = Path(cleanup.temporary_directory("outrider-bench-"))
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with open(self._folder / "log", "ab") as log:
            self._process = subprocess.Popen(
                cleanup.with_death_signal(command), env=environment(), stderr=log, **pipes
            )

    def close(self):
        self._process.kill()
        self._process.communicate()

    def begin(self, slot, count):
        file = self._folder / slot
        file.write_text(self._settings_for(slot))
        print(file, count, file=self._process.stdin, flush=True)

    def answer(self):
        """(seconds from the first event to the last, each paced event's latency in ms)"""
        has_answer = select.select([self._process.stdout], [], [], RUN_TIMEOUT_S)[0]
        words = self._process.stdout.readline().split() if has_answer else []
        if not words:
            raise RuntimeError(
                f"a service has failed: {(self._folder / 'log').read_text()[-3000:]}"
            )
        return int(words[0]) / 1e6, [int(word) / 1e3 for word in words[1:]]

    def peak_mb(self):
        return memory_kb(self._process.pid)[1] / 1024


class EmbeddedStage(SinkStage):
    def embedded(self, **handler):
        def settings(slot):
            configured = self._pipeline(slot, None, sink={"handler": handler})
            return json.dumps({"version": 1, "pipelines": [configured]})

        return Service([str(self.programs / "embedded_service")], settings)

    def engine(self, **tuning):
        def settings(slot):
            router = {"table.field.event.key": "aggregate_id", "route.by.field": "event_type"}
            keys = debezium_connect.connector(
                self._cluster, slot=slot, publication=PUBLICATION, prefix=slot, router=router
            )
            keys["offset.storage"] = "org.apache.kafka.connect.storage.FileOffsetBackingStore"
            keys["offset.storage.file.filename"] = f"{offsets}/{slot}"
            return "".join(f"{key}={value}\n" for key, value in (keys | tuning).items())

        offsets = cleanup.temporary_directory("outrider-bench-")
        folder = jars("debezium-engine", "debezium_engine_pom.xml")
        libraries = ":".join(map(str, sorted(folder.glob("*.jar"))))
        source = str(Path(__file__).with_name("EmptyConsumer.java"))
        classes = cleanup.temporary_directory("outrider-bench-")
        # Compiled beforehand, so that the compiler's memory is not counted as the engine's.
        javac = ["java", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
        subprocess.run([*javac, "-cp", libraries, "-d", classes, source], check=True)
        path = f"{classes}:{libraries}"
        return Service(["java", "-Xms64m", "-Xmx1g", "-cp", path, "EmptyConsumer"], settings)

    def drain_by(self, service):
        """Returns events a second."""
        with self._slot() as slot:
            service.begin(slot, self._rows)
            return self._rows / service.answer()[0]

    def drain_to(self, kafka):
        """(the daemon's events a second by the broker's append times, its peak in MB)"""
        with self._slot() as slot:
            topics = [f"{slot}.{name}" for name in EVENT_TYPES]
            kafka.create_topics(*topics)
            route = {"replacement": slot + ".${routedByValue}"}
            consumer = Consumer(kafka.bootstrap_servers)
            with Relay(self._pipeline(slot, kafka.bootstrap_servers, route=route)) as relay:
                relay.start(wait_ready=False)
                consumer.wait_for(topics, self._rows, RUN_TIMEOUT_S)
                peak_mb = relay.rss_kb()[1] / 1024
                assert relay.stop() == EXIT_OK
        times_ms = [record.timestamp_ms for record in consumer.stream(topics)]
        assert len(times_ms) == self._rows
        return self._rows / (max(times_ms) - min(times_ms)) * 1000, peak_mb

    def latencies_of(self, service, rate, seconds):
        """Returns the milliseconds from each INSERT to the handler, at that steady rate."""
        self.write(1)
        with self._slot() as slot:
            service.begin(slot, 1 + rate * seconds)
            cleanup.wait_until(lambda: self._cluster.slot(slot)["active"], 60, "a reader")
            self._cluster.query(_PACED.format(count=rate * seconds, rate=rate))
            return service.answer()[1]

    def _pipeline(self, slot, brokers, **more):
        source = {"publication": PUBLICATION}
        dsn = self._cluster.dsn()
        return pipeline(dsn, brokers, slot=slot, plugin="pgoutput", source=source, **more)
