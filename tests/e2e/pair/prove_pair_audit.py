"""A pair of relays keeps the contract through 500 seeded faults, with an operator at work.

The long form covers PostgreSQL 15 and 18, both plugins and both guarantees. PAIR_SEED sets the seed
of the first of its eight runs. A seed fixes the faults and their order, but not their timing.
"""

import collections
import contextlib
import itertools
import os
from concurrent.futures import ThreadPoolExecutor

from audit.pair import PairAudit
from support.proofs import by_form, say
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.pair import PARKING, PairRig
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_majors import INSTALLED, cluster_with_wal2json


def audit(kafka, seed, faults, major, plugin, delivery):
    name = (
        f"seed {seed}, PostgreSQL {major}, {plugin}, {'exactly' if delivery else 'at least'} once"
    )
    own = {
        "source": {"wal_sender_timeout_ms": 3_000},
        "delivery": {"position_topic": f"positions.{seed}"},
        "limits": {"shutdown_timeout_ms": 5_000},
    }
    with (
        cluster_with_wal2json(major, dead_letters=False) as cluster,
        contextlib.closing(PairRig(cluster, kafka, PARKING, delivery, own, plugin=plugin)) as rig,
    ):
        counts, breaches = PairAudit(rig.start(), seed, bool(delivery)).run(faults)
        if breaches:
            rig.print_logs()
    say(
        f"{name}: {counts['events']} events, {counts['repeats']} repeats, {breaches[:5] or 'holds'}"
    )
    return counts, [f"{name}: {breach}" for breach in breaches]


def prove(short):
    majors, plugins = ([INSTALLED], ["pgoutput"]) if short else ([15, 18], ["pgoutput", "wal2json"])
    cells = itertools.product(majors, plugins, ({}, EXACTLY_ONCE))
    faults = by_form(short, 10, 30, 63)
    with KafkaBroker() as kafka, ThreadPoolExecutor(4) as pool:
        seeded = enumerate(cells, int(os.environ.get("PAIR_SEED", "1")))
        runs = [pool.submit(audit, kafka, seed, faults, *cell) for seed, cell in seeded]
        counts, breaches = zip(*(run.result() for run in runs), strict=True)
    total = sum(counts, collections.Counter())
    say(", ".join(f"{what}: {count}" for what, count in sorted(total.items())))
    assert not any(breaches), [found[0] for found in breaches if found]
    assert short or all(total[what] for what in ("discarded", "retried", "held by a pause"))
