"""A pair with a bare file loses and reorders nothing, through lost slots, poison and long outages.

PAIR_SEED sets the seed, which fixes the faults and their order, but not their timing.
"""

import os

from audit.bare_pair import BareAudit, BarePair
from support.proofs import say
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

#: The longest pause between two retries of a parked key, and a minute for its release.
SETTLING_S = 660


def prove(short):
    seed = int(os.environ.get("PAIR_SEED", "1"))
    with (
        PostgresCluster(dead_letters=False) as cluster,
        KafkaBroker(settings={"log.retention.check.interval.ms": "500"}) as kafka,
        BarePair(cluster, kafka) as rig,
    ):
        counts, breaches = BareAudit(rig, seed).run(8 if short else 40, SETTLING_S)
        if breaches:
            rig.print_logs()
    say(", ".join(f"{what}: {count}" for what, count in sorted(counts.items())))
    assert not breaches, breaches[:10]
    assert counts["large events"] > 0
