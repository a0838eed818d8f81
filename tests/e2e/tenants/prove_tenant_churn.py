"""Tenants are created and dropped under load while the relay is killed: all arrive, in order.

Every row is deleted in its own transaction, and a third of the tenants get their first event in the
transaction that creates them. The relay may neither exit nor warn. SEED=N draws another run.
"""

import contextlib
import itertools
import os
import random
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from support.clients.consumer import Consumer
from support.proofs import PLUGINS, say
from support.rigs.footprint import counting_cluster
from support.rigs.rig import first_appearances
from support.rigs.tenants import Tenants
from support.servers.kafka_broker import shared_broker

GUARANTEES = ("at_least_once", "exactly_once")


def prove(short):
    runs = (
        zip(itertools.cycle(PLUGINS), GUARANTEES)
        if short
        else itertools.product(PLUGINS, GUARANTEES)
    )
    sizes = (20, 10, 2) if short else (200, 100, 20)
    with shared_broker() as kafka, counting_cluster() as cluster:
        for plugin, guarantee in runs:
            over = {"delivery": {"guarantee": guarantee}, "source": {"slot_poll_interval_ms": 100}}
            rig = Tenants(cluster, kafka, plugin=plugin, over=over, partitions=3)
            with contextlib.closing(rig):
                rig.consumer = Consumer(kafka.bootstrap_servers, read_committed=True)
                churn = _Churn(rig, int(os.environ.get("SEED", "1")))
                churn.play(*sizes)
                churn.judge(f"{plugin}, {guarantee}", guarantee == "exactly_once")


class _Churn:
    def __init__(self, rig, seed):
        self._rig = rig
        self._chance = random.Random(seed)
        self._written = {}
        self._alive = []
        self._lock = threading.Lock()
        self._done = threading.Event()

    def play(self, creations, drops, kills):
        steps = [self._create] * (creations - 3) + [self._drop] * drops + [self._kill] * kills
        self._chance.shuffle(steps)
        self._rig.start(timeout_s=120)
        with ThreadPoolExecutor(1) as pool:
            for _ in range(3):
                self._create()
            writer = pool.submit(self._write, random.Random(self._chance.random()))
            try:
                while steps:
                    step = steps.pop(0)
                    if step == self._drop and len(self._alive) < 2:
                        steps.append(step)
                        continue
                    step()
                    self._done.wait(0.05)
            finally:
                self._done.set()
        writer.result()
        self._rig.wait_confirmed(180)
        assert self._rig.relay.stop() == 0

    def _next_event(self, name):
        self._written[name] += 1
        return self._rig.event(name, self._written[name])

    def _create(self):
        name = str(len(self._written))
        self._written[name] = 0
        first = self._next_event(name) if self._chance.random() < 1 / 3 else "SELECT"
        self._rig.sql(f"{self._rig.creation(name)}; {first}")
        self._alive.append(name)

    def _drop(self):
        with self._lock:
            name = self._alive.pop(self._chance.randrange(len(self._alive)))
        self._rig.sql(f"{self._next_event(name)}; DROP SCHEMA tenant_{name} CASCADE")

    def _kill(self):
        """Tenants go on changing while the next relay starts."""
        relay = self._rig.relay
        if self._chance.random() < 0.7:
            relay.wait_ready(120)
        assert relay.running(), relay.log_text()[-3000:]
        relay.kill()
        relay.start(wait_ready=False)

    def _write(self, chance):
        with contextlib.closing(self._rig.cluster.connect(self._rig.dbname)) as connection:
            while not self._done.wait(0.002):
                with self._lock:
                    connection.cursor().execute(self._next_event(chance.choice(self._alive)))

    def judge(self, title, exactly_once):
        read = defaultdict(list)
        for record in self._rig.records():
            read[record.key.decode()].append(int(record.value))
        firsts = {name: first_appearances(read[name]) for name in self._written}
        lost = sum(count - len(firsts[name]) for name, count in self._written.items())
        inversions = sum(a > b for seen in firsts.values() for a, b in itertools.pairwise(seen))
        repeated = sum(len(read[name]) - len(seen) for name, seen in firsts.items())
        warnings = self._rig.complaints()
        say(
            f"{title}: {len(self._written)} tenants, {len(self._alive)} left,"
            f" {sum(self._written.values()):,} events, {lost} lost, {inversions} inversions,"
            f" {repeated} repeated, {len(warnings)} warnings"
        )
        assert (lost, inversions, warnings) == (0, 0, [])
        assert not (exactly_once and repeated)
