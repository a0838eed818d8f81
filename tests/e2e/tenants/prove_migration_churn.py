"""Each tenant that lacks a row after a migration has a gap, and no unsent row goes.

A first run has harmless migrations only, and a second mixes in harmful ones. Without receipts a
harmless one may open a possible gap only if the catalog cannot tell it from a harmful one.
prove_receipt_churn.py has the run with receipts, which the clean-up needs in order to delete the
sent rows. SEED=N draws another run.
"""

import contextlib
import itertools
import os
import random
import time

from support.cleanup import wait_until
from support.proofs import PLUGINS, say
from support.rigs.footprint import counting_cluster
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.migrating_tenants import (
    CHANGES,
    HARMFUL,
    HARMFUL_SIGN_UPS,
    HARMLESS,
    SIGN_UPS,
    MigratingTenants,
)
from support.rigs.open_gaps import open_gaps
from support.servers.kafka_broker import shared_broker

_NO_RECEIPTS = {"delivery": {"receipts": "off"}}
#: Without the trigger's log these leave the same catalog as a migration that hides rows.
_AMBIGUOUS = {
    "pgoutput": {"publish next", "aside, empty", "publish again"},
    "wal2json": {
        "publish next",
        "aside, empty",
        "column type",
        "volatile default",
        "grant",
        "owner",
        "rename and back",
    },
}


def prove(short):
    runs = itertools.product(PLUGINS, (True, False), (0, 30))
    tenants, harmless = (10, 30) if short else (50, 200)
    with shared_broker() as kafka, counting_cluster() as cluster:
        for plugin, trigger, harmful in [("pgoutput", False, 6)] if short else runs:
            rig = MigratingTenants(
                cluster, kafka, plugin=plugin, trigger=trigger, over=_NO_RECEIPTS
            )
            with contextlib.closing(rig):
                chance = random.Random(int(os.environ.get("SEED", "1")))
                done = _churn(rig.start_cleaning(), chance, tenants, harmless, harmful)
                title = f"{plugin}, {'with' if trigger else 'without'} the trigger"
                doubted = _judge(
                    rig,
                    f"{title}, {harmless} harmless and {harmful} harmful",
                    done,
                    _AMBIGUOUS[plugin],
                )
                assert not trigger or doubted <= harmless / 10


def _churn(rig, chance, tenants, harmless, harmful):
    steps = [HARMLESS] * (harmless - tenants) + [HARMFUL] * harmful
    chance.shuffle(steps)
    harmed = set()
    done = []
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
        done.append((name, kind))
        for name in chance.sample(rig.names, min(3, len(rig.names))):
            rig.write(name)
        time.sleep(chance.random() / 10)
    return done


def _judge(rig, title, done, ambiguous):
    """Returns how many doubts were about tables that lack no row."""
    unsent = rig.unsent()

    def reported():
        return rig.reported(GAP_POSSIBLE)

    def are_reported(names):
        assert rig.relay.running(), rig.relay.log_text()[-3000:]
        return names <= reported()

    wait_until(lambda: are_reported(unsent.keys()), 90, "each table that lacks rows", 0.5)
    # The check that reports this table has seen every migration before it.
    rig.migrate("aside", "last", HARMFUL)
    wait_until(lambda: are_reported({"last"}), 90, "every doubt to be settled", 0.5)
    unsent = rig.unsent()
    excused = {"last"} | {name for name, kind in done if kind in ambiguous or kind in HARMFUL}
    false_alarms = reported() - excused
    doubted = [name for name in rig.reports(GAP_POSSIBLE) if name not in unsent]
    deleted = {name for name, rows in unsent.items() if not rows <= rig.left(name)}
    say(
        f"{title}: {len(rig.written)} events; {len(unsent)} tables lack rows;"
        f" {len(doubted)} doubts about others, {len(false_alarms)} tables doubted without a reason;"
        f" {len(deleted)} tables lost an unsent row"
    )
    assert not false_alarms and not deleted, [each for each in done if each[0] in false_alarms]
    tables = {gap["table"] for gap in open_gaps(rig.relay)}
    assert "" in tables or {f"tenant_{name}.outbox" for name in unsent} <= tables
    return len(doubted)
