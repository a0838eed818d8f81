"""In 112 histories, a slot that is lost around one of the manual's procedures hides no event.

PROCEDURE_SEEDS names some of the histories. A seed fixes the steps, but not their timing.
"""

import collections
import os
import traceback
from concurrent.futures import ThreadPoolExecutor

from audit.histories import History
from support.proofs import say
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

HISTORIES = 112
SERVERS = 4
SHORT = (9, 22)


def run_in_turn(seeds, kafka):
    counts = collections.Counter()
    with PostgresCluster() as cluster:
        for history in map(History, seeds):
            try:
                counts += history.run(cluster, kafka)
            except Exception:
                say(f"FAILED {history.name}\n{traceback.format_exc()}")
                counts["failures"] += 1
            else:
                say(f"{history.name}: {dict(history.counts)}")
    return counts


def prove(short):
    chosen = [int(seed) for seed in os.environ.get("PROCEDURE_SEEDS", "").split()]
    seeds = chosen or (SHORT if short else range(HISTORIES))
    servers = 1 if seeds is SHORT else SERVERS
    with shared_broker() as kafka, ThreadPoolExecutor(servers) as pool:
        runs = [pool.submit(run_in_turn, seeds[first::servers], kafka) for first in range(servers)]
    total = sum((run.result() for run in runs), collections.Counter())
    say(", ".join(f"{what}: {count}" for what, count in sorted(total.items())))
    assert total["histories"] == len(seeds)
