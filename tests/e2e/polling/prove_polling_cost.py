"""Polling beside the log: throughput and latency, what order costs, and what notifications do.

Medians of three rounds, in turns. A backlog counts only if each of its rows arrived once.
"""

import os
import re
import statistics
import subprocess

import pytest

from support.servers.kafka_broker import KafkaBroker
from support.rigs.polled import PolledRig, latencies
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import say
from support.rigs.rig import Rig

_ANY_ORDER = {"source": {"polling": {"ordering": "none"}}}
#: Name: (rig, relays, configuration).
_WAYS = {"the log": (Rig, 1, {}),
         "per_key, 1 relay": (PolledRig, 1, {}), "per_key, 3 relays": (PolledRig, 3, {}),
         "none, 1 relay": (PolledRig, 1, _ANY_ORDER), "none, 3 relays": (PolledRig, 3, _ANY_ORDER)}
WRITERS = 8


@pytest.mark.full
def prove(short):
    rounds, rows, seconds = (1, 2_000, 1) if short else (3, 50_000, 3)
    found = {name: [] for name in (["none, 3 relays"] if short else _WAYS)}
    with PostgresCluster() as cluster, \
            KafkaBroker(log_append_time=True, measured=not short) as kafka:
        for number in range(1, rounds + 1):
            for name, figures in found.items():
                say(f"… round {number} of {rounds}: {name}")
                figures.append(_measure(cluster, kafka, _WAYS[name], rows, seconds))
        say("                      rows/s   p50 ms   p99 ms   (insert to consumer at 500/s)")
        for name, figures in found.items():
            rate, middle, late = map(statistics.median, zip(*figures))
            say(f"{name:<18}{rate:>10,.0f}{middle:>9.1f}{late:>9.1f}")
        # Commits that notify wait for each other while each waits for the disk.
        cluster.query("ALTER SYSTEM SET fsync = on")
        cluster.reload()
        rates = [[_commits(cluster, kafka, notify, seconds) for notify in (False, True)]
                 for _ in range(rounds)]
        without, notifying = map(statistics.median, zip(*rates))
        say(f"{WRITERS} writers, fsync {cluster.scalar('SHOW fsync')}: {without:,.0f} commits a "
            f"second without the trigger, {notifying:,.0f} with it ({notifying / without:.2f})")


def _measure(cluster, kafka, way, rows, seconds):
    """(rows a second of a backlog, p50 and p99 in ms)."""
    make, relays, over = way
    rig = make(cluster, kafka, partitions=6, over=over)
    others = [rig.another_relay() for _ in range(relays - 1)]
    try:
        if make is Rig:
            rig.start()  # The slot sees what is written after it was made.
            rig.relay.stop()
        rig.numbers(rows, keys=1_000, filler=200)
        rig.sql("ANALYZE outbox")
        for relay in [rig.relay, *others]:
            relay.start(wait_ready=False)
        records = rig.records(rows, 300)
        assert len(records) == len({record.value for record in records}) == rows, "not once each"
        times = [record.timestamp_ms for record in records]
        delays = latencies(rig, 500, seconds)
        return (1000 * rows / (max(times) - min(times)), delays[len(delays) // 2],
                delays[len(delays) * 99 // 100])
    finally:
        for relay in others:
            relay.close()
        rig.close()


def _commits(cluster, kafka, notify, seconds):
    """Transactions of one event a second, with no relay running."""
    rig = PolledRig(cluster, kafka, notify=notify)
    try:
        said = subprocess.run(
            [os.path.join(cluster.bin_dir, "pgbench"), "-n", "-M", "prepared", "-c", str(WRITERS),
             "-T", str(seconds), "-f", "-", cluster.dsn(rig.dbname)], check=True, text=True,
            input="INSERT INTO outbox (aggregate_id, payload) VALUES ('k', 'x')\n",
            capture_output=True).stdout
        return float(re.search(r"^tps = ([\d.]+)", said, flags=re.M).group(1))
    finally:
        rig.close()
