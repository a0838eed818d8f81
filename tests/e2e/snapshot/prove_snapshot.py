"""Rows older than the slot are published while writers go on: no gap, no overlap, killed twice.

The rows have growing keys, so that nothing but what was sent and not yet noted when the relay was
killed may come twice. Memory is that of the stream, however many rows there are.
"""

import threading
import time

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import say
from support.rigs.relay import Relay, pipeline

ROWS = 500_000
SHORT_ROWS = 60_000
RSS_GROWTH_MAX_KB = 24 * 1024
# At least once: the progress is noted once a second, in which a short run may send all its rows. So
# a share bounds the long one only; what bounds both is that nothing comes twice but what a killed
# relay had sent.
REPEATED_PER_KILL_MAX = 0.5
IN_FLIGHT_MAX = 20_000

TABLE = """
CREATE TABLE outbox (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, aggregate_type text DEFAULT 'order',
  aggregate_id text, event_type text DEFAULT 'made', payload text, created_at timestamptz
  DEFAULT now())
"""


def prove(short):
    rows = SHORT_ROWS if short else ROWS
    with shared_broker() as kafka:
        if not short:
            _run(kafka, rows, "at_least_once", kills=0)
        for guarantee in ("at_least_once", "exactly_once"):
            _run(kafka, rows, guarantee, kills=2)


def _run(kafka, rows, guarantee, kills):
    topic = f"snapshot.{guarantee}.{kills}"
    with PostgresCluster() as cluster:
        cluster.query(TABLE)
        cluster.query("INSERT INTO outbox (aggregate_id, payload) SELECT 'key-' || i % 1000,"
                      f" repeat(md5(i::text), 5) FROM generate_series(1, {rows}) AS i")
        settings = pipeline(cluster.dsn(), kafka.bootstrap_servers, plugin="pgoutput",
                            source={"snapshot": "initial"}, kafka={"topics": {"create": False}},
                            route={"replacement": topic + "-${routedByValue}"})
        # The snapshot cannot end before the last kill: the topic of its last row is missing.
        cluster.query(f"UPDATE outbox SET event_type = 'gate', aggregate_id = '' WHERE id = {rows}")
        kafka.create_topics(f"{topic}-made", partitions=6)
        settings["delivery"]["guarantee"] = guarantee
        with Relay(settings) as relay, _Writers(cluster) as writers:
            began = time.monotonic()
            relay.start()
            rss = [relay.rss_kb()[0]]
            sent = 0
            for kill in range(1, kills + 1):
                wait_until(lambda: _metric(relay, "outbox_snapshot_published_rows", 0)
                           >= rows * kill / (kills + 1), 300, f"rows before kill {kill}", 0.01)
                rss.append(relay.rss_kb()[1])
                sent += _metric(relay, "outbox_snapshot_published_rows", rows) + IN_FLIGHT_MAX
                relay.kill()
                relay.start(wait_ready=False)  # It is not ready while it waits for the last topic.
                wait_until(lambda: _metric(relay, "outbox_snapshot_published_rows", 0) > 0, 30,
                           "the snapshot to go on")
            kafka.create_topics(f"{topic}-gate", partitions=1)
            wait_until(lambda: _published(relay, rss), 300, "the snapshot to be published", 0.05)
            took = time.monotonic() - began
            newer = writers.stop()
            total = rows + newer
            _wait_for_slot(cluster, relay)
            rss.append(relay.rss_kb()[1])
            assert relay.stop() == 0, relay.log_text()[-3000:]
        committed = {str(row[0]) for row in cluster.query("SELECT id FROM outbox")}
        assert len(committed) == total
        repeated = _judge(kafka, topic, committed, guarantee, kills)
        assert repeated <= sent, f"{repeated:,} rows came twice, and at most {sent:,} were sent"
        assert rows < ROWS or repeated <= kills * rows * REPEATED_PER_KILL_MAX
        say(f"{guarantee}, {kills} kills: {rows:,} older rows and {newer:,} newer ones in "
            f"{took:.1f} s; RSS {min(rss) / 1024:.1f} to {max(rss) / 1024:.1f} MB")
        assert max(rss) - min(rss) <= RSS_GROWTH_MAX_KB, f"memory grew: {rss}"


def _metric(relay, name, unknown):
    """On a busy machine an answer may take longer than a client waits."""
    try:
        return relay.metric(name)
    except RuntimeError:
        return unknown


def _published(relay, rss):
    assert relay.running(), relay.log_text()[-3000:]
    rss.append(relay.rss_kb()[1])
    return _metric(relay, "outbox_snapshot_running", 1) == 0 and relay.ready()


def _wait_for_slot(cluster, relay):
    target = cluster.current_lsn()
    cluster.query("SELECT pg_current_xact_id()")
    wait_until(lambda: relay.running() and cluster.scalar(
        "SELECT confirmed_flush_lsn >= %s::pg_lsn FROM pg_replication_slots", (target,)), 120,
        "the slot to be confirmed")


def _judge(kafka, topic, committed, guarantee, kills):
    """Number of rows that came twice, where that may be."""
    seen = {}
    last = {}
    topics = [f"{topic}-made", f"{topic}-gate"]
    for record in Consumer(kafka.bootstrap_servers, guarantee == "exactly_once").stream(topics):
        number = record.header("id").decode()
        if number not in seen:
            # Keys and commits of one writer grow alike, so the order of each key shows.
            assert last.get(record.key, 0) < int(number), f"row {number} came after a later one"
            last[record.key] = int(number)
        seen[number] = seen.get(number, 0) + 1
    missing = committed - seen.keys()
    assert not missing, f"{len(missing)} rows are missing, such as {sorted(missing)[:5]}"
    assert seen.keys() <= committed, "records of rows that nobody committed"
    repeated = sum(count - 1 for count in seen.values())
    say(f"{guarantee}, {kills} kills: 0 missing, {repeated:,} came twice")
    if kills == 0 or guarantee == "exactly_once":
        assert repeated == 0, f"{repeated} rows came twice"
    return repeated


class _Writers:
    """One connection that commits row by row, each key in the order of the ids."""

    def __init__(self, cluster):
        self._connection = cluster.connect()
        self._stop = threading.Event()
        self._written = 0
        self._thread = threading.Thread(target=self._write, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_unused):
        self.stop()

    def _write(self):
        with self._connection.cursor() as cursor:
            while not self._stop.is_set():
                cursor.execute("INSERT INTO outbox (aggregate_id, payload)"
                               " SELECT 'key-' || i, 'new' FROM generate_series(1, 5) AS i")
                self._written += 5
                time.sleep(0.01)

    def stop(self):
        self._stop.set()
        if self._thread.is_alive():
            self._thread.join(60)
            self._connection.close()
        return self._written
