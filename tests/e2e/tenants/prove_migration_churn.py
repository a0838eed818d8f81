"""Migrations of tenants raise an alarm only for a table that lacks a row, and no unsent row goes.

A first run has harmless migrations only, of which at most a tenth may end as unknown. A second
mixes in harmful ones. The clean-up has to empty every table that was not reported. SEED=N draws
another run.
"""

import contextlib
import itertools
import os
import random
import time

from support.cleanup import wait_until
from support.proofs import PLUGINS, say
from support.rigs.footprint import counting_cluster
from support.rigs.log_messages import GAP_FOUND, GAP_POSSIBLE
from support.rigs.migrating_tenants import (
    CHANGES,
    HARMFUL,
    HARMFUL_SIGN_UPS,
    HARMLESS,
    SIGN_UPS,
    MigratingTenants,
)
from support.servers.kafka_broker import shared_broker


def prove(short):
    runs = itertools.product(PLUGINS, (True, False), (0, 30))
    tenants, harmless = (10, 30) if short else (50, 200)
    with shared_broker() as kafka, counting_cluster() as cluster:
        for plugin, trigger, harmful in [("pgoutput", False, 6)] if short else runs:
            rig = MigratingTenants(cluster, kafka, plugin=plugin, trigger=trigger)
            with contextlib.closing(rig):
                chance = random.Random(int(os.environ.get("SEED", "1")))
                _churn(rig.start_cleaning(), chance, tenants, harmless, harmful)
                title = f"{plugin}, {'with' if trigger else 'without'} the trigger"
                _judge(rig, f"{title}, {harmless} harmless and {harmful} harmful", harmless)


def _churn(rig, chance, tenants, harmless, harmful):
    steps = [HARMLESS] * (harmless - tenants) + [HARMFUL] * harmful
    chance.shuffle(steps)
    harmed = set()
    for number, kinds in enumerate([SIGN_UPS] * tenants + steps):
        kind = chance.choice(list(CHANGES if kinds is HARMLESS else kinds))
        if kind in SIGN_UPS or kind in HARMFUL_SIGN_UPS:
            name = str(number)
        else:
            # The rows of a harmful migration stay in their table, which is left alone afterwards.
            name = chance.choice([name for name in rig.names if name not in harmed])
        if kinds is HARMFUL:
            harmed.add(name)
        rig.migrate(kind, name, kinds)
        for name in chance.sample(rig.names, min(3, len(rig.names))):
            rig.write(name)
        time.sleep(chance.random() / 10)


def _judge(rig, title, harmless):
    unsent = rig.unsent()

    def reported():
        return rig.reported(GAP_FOUND) | rig.reported(GAP_POSSIBLE)

    def is_settled():
        assert rig.relay.running(), rig.relay.log_text()[-3000:]
        others = set(rig.names) - reported()
        return unsent.keys() <= reported() and not any(rig.left(name) for name in others)

    wait_until(is_settled, 90, "each table to be reported or emptied", 0.5)
    # The clean-up leaves a table in doubt alone, so a last row of each shows that none is left.
    for name in set(rig.names) - reported():
        rig.write(name)
    wait_until(is_settled, 90, "every doubt to be settled", 0.5)
    false_alarms = rig.reported(GAP_FOUND) - unsent.keys()
    unknown = [name for name in rig.reports(GAP_POSSIBLE) if name not in unsent]
    deleted = {name for name, rows in unsent.items() if not rows <= rig.left(name)}
    say(
        f"{title}: {len(rig.written)} events; {len(unsent)} tables lack rows, of which"
        f" {len(rig.reported(GAP_FOUND) & unsent.keys())} are an alarm and the others unknown;"
        f" {len(false_alarms)} false alarms, {len(unknown)} harmless ones unknown,"
        f" {len(deleted)} tables lost an unsent row"
    )
    assert not false_alarms and not deleted
    assert len(unknown) <= harmless / 10
