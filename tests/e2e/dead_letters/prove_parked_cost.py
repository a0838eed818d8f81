"""Waiting letters cost the server nothing, and a retry costs about as much as storing them.

The figures are CPU time: of the relay's sessions at the server, and for a retry also of the relay.
"""

import contextlib
import time
from pathlib import Path

from support.cleanup import wait_until
from support.proofs import say
from support.rigs.control import obeyed, socket_in
from support.rigs.rig import Rig
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

IDLE_RATIO_MAX = 2
RETRY_RATIO_MAX = 3
_OVER = {
    "kafka": {"properties": {"compression.codec": "none"}},
    "dead_letters": {"burst": 1_000_000, "retry_first_ms": 600_000},
}


def _cpu_s(process):
    threads = Path(f"/proc/{process}/task").glob("*/schedstat")
    return sum(int(each.read_text(encoding="ascii").split()[0]) for each in threads) / 1e9


class Stage(Rig):
    """Its topic takes 300 bytes, until mend()."""

    def __init__(self, cluster, kafka, on_poison):
        super().__init__(cluster, kafka, create_topic=False, over=_OVER)
        self.pipeline["dead_letters"] = {**_OVER["dead_letters"], "on_poison": on_poison}
        kafka.create_topics(self.topic, partitions=1, config={"max.message.bytes": 300})
        socket_in(self.relay)
        self.start().insert("first")
        self.wait_confirmed()

    def _sessions(self):
        return self.sql(
            "SELECT pid FROM pg_stat_activity WHERE datname = current_database()"
            " AND application_name LIKE 'outrider%'"
        )

    def cost(self, action, with_relay):
        def now():
            processes = [pid for (pid,) in self._sessions()] + [self.relay.pid] * with_relay
            return {pid: _cpu_s(pid) for pid in processes}

        before = now()
        action()
        after = now()
        assert set(before) <= set(after), "a session has ended, and its time is lost"
        return sum(after.values()) - sum(before.values())

    def stored(self):
        return obeyed(self.relay, "status")["pipelines"][0]["dead_letters"]["in_table"]

    def store(self, refused, followers):
        self.numbers(refused, keys=refused, filler=400)
        if followers:
            self.numbers(followers, start=refused + 1)
        self.wait_confirmed(600)

    def mend(self):
        self.kafka.admin.alter_topic(self.topic, {"max.message.bytes": 1_000_000})


def measure(cluster, kafka, name, on_poison, refused, followers, idle_s):
    count = refused + followers
    with contextlib.closing(Stage(cluster, kafka, on_poison)) as stage:
        time.sleep(idle_s / 2)  # The start's own work.
        empty = stage.cost(lambda: time.sleep(idle_s), with_relay=False)
        storing = stage.cost(lambda: stage.store(refused, followers), with_relay=True)
        wait_until(lambda: stage.stored() == count, 120, "the letters to be counted", 1)
        waiting = stage.cost(lambda: time.sleep(idle_s), with_relay=False)
        stage.mend()
        retry = ("dead-letters", "retry", "--all", "--timeout", "100")
        retrying = stage.cost(lambda: obeyed(stage.relay, *retry), with_relay=True)
        assert kafka.admin.count([stage.topic]) == count + 1
    say(
        f"{name}: idle {waiting * 1e3:.0f} ms against {empty * 1e3:.0f} ms in {idle_s} s"
        f" ({waiting / empty:.2f}); retrying {retrying:.2f} s against storing {storing:.2f} s"
        f" ({retrying / storing:.2f})"
    )
    return waiting / empty, retrying / storing


def prove(short):
    keys, followers, idle_s = (2_000, 20_000, 12) if short else (10_000, 100_000, 40)
    cases = {
        f"{keys:,} parked keys": ("park_key", keys, 0),
        f"{followers:,} letters behind one": ("park_key", 1, followers),
        f"{keys:,} letters that park nothing": ("dead_letter", keys, 0),
    }
    with PostgresCluster() as cluster, KafkaBroker() as kafka:
        ratios = [measure(cluster, kafka, name, *case, idle_s) for name, case in cases.items()]
    assert max(idle for idle, _ in ratios) <= IDLE_RATIO_MAX
    assert max(retry for _, retry in ratios) <= RETRY_RATIO_MAX
