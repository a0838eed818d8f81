"""A snapshot with random keys, killed again and again, keeps newer events in commit order.

Writers go on throughout, older and newer rows are updated, and the table is rewritten once. Each
kill falls within the snapshot, because a gate further on is still closed. The relay has the role
that `init` gives, and kcat is the judge.
"""

import collections
import contextlib
import random
import threading
import time

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proofs import say
from support.rigs.footprint import Installed
from support.rigs.log_messages import SNAPSHOT_END
from support.rigs.rig import OUTBOX, merged
from support.rigs.snapshot_gates import SNAPSHOT, Gates
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

FIRST_PAGE = "publishing rows from the outbox tables"
KEYS_PER_WRITER = 10


class _Quiet(Installed):
    def complaints(self):
        """Each gate and each kill gives warnings, which would bury the figures."""
        return []


def prove(short):
    rows, kills = (25_000, 3) if short else (200_000, 20)
    runs = [("exactly_once", "pgoutput")]
    if not short:
        runs += [("at_least_once", "wal2json"), ("at_least_once", "pgoutput")]
        runs += [("exactly_once", "wal2json")]
    with shared_broker() as kafka, PostgresCluster(dead_letters=False) as cluster:
        for guarantee, plugin in runs:
            over = merged(SNAPSHOT, {"delivery": {"guarantee": guarantee}})
            layout = OUTBOX.format(table="outbox", payload="text")
            r = _Quiet(cluster, kafka, layout, ["public.outbox"], over=over, plugin=plugin)
            with contextlib.closing(r):
                say(f"{guarantee}, {plugin}: {_run(r, rows, kills, guarantee == 'exactly_once')}")


def _run(r, rows, kills, once):
    gates = Gates(r, partitions=6)
    names = [f"gate{number:02}" for number in range(kills + 1)]
    shares = {name: number / (len(names) + 1) for number, name in enumerate(names, start=1)}
    gates.put_among(rows, shares, keys=1_000)
    r.start(wait_ready=False).relay.wait_for_log('"streaming"', 120)
    with _Writer(r, "a") as first, _Writer(r, "b") as second:
        before_pages = _interrupt(r, gates, names, first)
        r.relay.wait_for_log(SNAPSHOT_END, 300)
    r.wait_confirmed(300)
    topics = [r.topic, *map(gates.topic, names)]
    records = Consumer(r.kafka.bootstrap_servers, read_committed=once).stream(topics)
    newer = [*first.committed, *second.committed]
    lost, inversions, repeats = _judge(records, r.topic, rows, newer, len(names))
    figures = (
        f"{rows:,} older rows, {len(newer):,} newer ones, {kills} kills ({before_pages} before the"
        f" first page), 1 VACUUM FULL: {lost} lost, {inversions} inversions, {repeats:,} repeats"
    )
    assert lost == inversions == 0 and (repeats == 0 or not once), figures
    return figures


def _interrupt(r, gates, names, writer):
    """Opens one gate for each interruption. Returns how many kills came before a relay's pages."""
    chance = random.Random(1)
    started = before_pages = 0
    for number, gate in enumerate(names):
        if number == len(names) // 2:
            gates.reached(gate)
            writer.wait_for_more()
            seen = len(r.relay.log_text())
            r.sql("VACUUM FULL outbox")
            gates.open(gate)
            r.relay.wait_for_log("replaced or rewritten", 120, after=seen)
            continue
        if number % 3 == 0:
            gates.reached(gate)
        else:  # While it reads the WAL ahead, or with pages in flight.
            _wait_briskly(r, '"streaming"' if number % 3 == 1 else FIRST_PAGE, started)
            time.sleep(chance.uniform(0, 0.03))
        r.relay.kill()
        log = r.relay.log_text()
        assert SNAPSHOT_END not in log, "the kill fell behind the snapshot"
        before_pages += FIRST_PAGE not in log[started:]
        started = len(log)
        writer.wait_for_more()
        r.sql("UPDATE outbox SET aggregate_type = 'touched' WHERE random() < 0.02")
        gates.open(gate)
        r.start(wait_ready=False)
    return before_pages


def _wait_briskly(r, text, after):
    wait_until(lambda: text in r.relay.log_text()[after:], 120, text, 0.005)


def _judge(records, topic, rows, newer, gates):
    """(lost, inversions, repeats). An inversion is a first appearance behind a later event's."""
    seen = collections.Counter()
    last = collections.defaultdict(int)
    inversions = 0
    for record in records:
        value = record.value.decode() if record.topic == topic else record.topic
        seen[value] += 1
        if seen[value] == 1 and value.startswith("new-"):
            number = int(value.rpartition("-")[2])
            inversions += number < last[record.key]
            last[record.key] = max(last[record.key], number)
    wanted = {*map(str, range(1, rows + 1)), *newer}
    others = seen.keys() - wanted
    assert all("-gate" in each for each in others), "events that nobody committed"
    lost = len(wanted - seen.keys()) + gates - len(others)
    return lost, inversions, seen.total() - len(seen)


class _Writer:
    """Commits the events of its own keys in the order of their numbers.

    Some are deleted in their own transaction, and some transactions are rolled back.
    """

    def __init__(self, r, name):
        self.committed = []
        self._name = name
        self._connection = r.cluster.connect(r.dbname)
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_unused):
        alive = self._thread.is_alive()
        self._stop.set()
        self._thread.join(120)
        self._connection.close()
        assert alive, "a writer has failed"

    def wait_for_more(self):
        wanted = len(self.committed) + 100
        wait_until(lambda: len(self.committed) >= wanted, 120, "more events", 0.01)

    def _write(self):
        cursor = self._connection.cursor()
        turn = 0
        while not self._stop.wait(0.005):
            turn += 1
            key = f"{self._name}{turn % KEYS_PER_WRITER}"
            events = [f"new-{self._name}-{3 * turn + each}" for each in range(3)]
            cursor.execute(
                "BEGIN; INSERT INTO outbox (aggregate_id, payload) SELECT %s, unnest(%s)"
                " RETURNING id",
                (key, events),
            )
            if turn % 7 == 0:
                cursor.execute("DELETE FROM outbox WHERE id = %s", cursor.fetchone())
            cursor.execute("COMMIT" if turn % 13 else "ROLLBACK")
            self.committed += events if turn % 13 else []
