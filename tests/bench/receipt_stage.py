"""The table and the relay that `init` prepares, with or without receipts, and loads on them."""

import contextlib
import os
import statistics
import subprocess
import time
from pathlib import Path

import confluent_kafka

from support.cleanup import wait_until
from support.rigs.receipts import ReceiptRig

PUBLISHED = "outbox_events_published_total"


def insert_sql(rows=1, created_at="now()"):
    """Events of about 185 bytes over 1,000 keys. Each begins with the time of its insert."""
    source = f" FROM generate_series(1, {rows}) n" if rows > 1 else ""
    return (
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, created_at, payload)"
        f" SELECT 'order', (random() * 999)::int, 'made', {created_at},"
        f" jsonb_build_array(date_part('epoch', clock_timestamp()), repeat('x', 160)){source}"
    )


def _cpu_ns(pid):
    return int(Path(f"/proc/{pid}/schedstat").read_text(encoding="ascii").split()[0])


class ReceiptStage(ReceiptRig):
    """The relay has its default intervals."""

    def __init__(self, cluster, kafka, receipts="auto", **source):
        over = {
            "delivery": {"receipts": receipts},
            "source": {"watch_interval_ms": 1_000, **source},
        }
        super().__init__(cluster, kafka, "SELECT", over=over, partitions=6)
        self._tell = False
        self.init()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()
        self.kafka.delete_topics(self.topic)

    def write_backlog(self, rows, deletes=False):
        statement = insert_sql()
        if deletes:
            statement += " RETURNING id INTO made; DELETE FROM outbox WHERE id = made"
        self.sql(
            f"DO $$ DECLARE made uuid; BEGIN FOR i IN 1..{rows} LOOP {statement}; COMMIT;"
            " END LOOP; END $$"
        )

    @contextlib.contextmanager
    def load(self, rate, rows=1):
        """So many events a second, in transactions of `rows`, for half an hour at most."""
        script = Path(self.relay.directory, "load.sql")
        script.write_text(insert_sql(rows), encoding="utf-8")
        program = os.path.join(self.cluster.bin_dir, "pgbench")
        words = [program, "-n", "-f", script, f"-R{rate / rows}", "-T1800"]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        with subprocess.Popen([*words, self.cluster.dsn(self.dbname)], **quiet) as process:
            try:
                yield
            finally:
                process.terminate()

    def published(self):
        return int(self.relay.metric(PUBLISHED))

    def wait_published(self, rows):
        wait_until(lambda: self.published() >= rows, 600, f"{rows} events", 0.05)

    def server_cpu_us(self, *applications):
        """A slow query gets a second session of the same name, which watches its locks."""
        sessions = self.sql(
            "SELECT pid, application_name FROM pg_stat_activity"
            " WHERE datname = %s AND application_name IN %s",
            (self.dbname, applications),
        )
        assert {name for _pid, name in sessions} == set(applications), sessions
        return sum(_cpu_ns(pid) for pid, _name in sessions) / 1_000

    def median_latency_ms(self, seconds):
        """From the insert to a consumer. The first two seconds do not count."""
        settings = {"bootstrap.servers": self.kafka.bootstrap_servers, "group.id": self.topic}
        with contextlib.closing(confluent_kafka.Consumer(settings)) as consumer:
            ends = [(self.topic, n, confluent_kafka.OFFSET_END) for n in range(6)]
            consumer.assign([confluent_kafka.TopicPartition(*end) for end in ends])
            began, delays = time.time() + 2, []
            while time.time() < began + seconds:
                record = consumer.poll(0.1)
                if record is not None and not record.error() and time.time() > began:
                    delays.append(time.time() - float(record.value()[1:].partition(b",")[0]))
        return 1_000 * statistics.median(delays)
