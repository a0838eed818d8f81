"""Migrations of tenants beside two relays with receipts: exactly the hidden rows are reported.

The relays take turns. After `republish --missing` the clean-up empties every table. No gap stays
open, except where a migration has dropped or replaced a table, which may have taken rows along.
SEED=N draws another run.
"""

import collections
import contextlib
import itertools
import os
import random

import pytest

from e2e.tenants.prove_migration_churn import _churn
from support.cleanup import wait_until
from support.proofs import PLUGINS, say
from support.rigs.control import obeyed, socket_in
from support.rigs.footprint import counting_cluster
from support.rigs.migrating_tenants import HARMLESS, MigratingTenants
from support.rigs.receipts import active_of, missing_rows, status_of
from support.servers.kafka_broker import shared_broker

pytestmark = pytest.mark.usefixtures("reporting")

_KEY = "; ALTER TABLE {table} ALTER part SET DEFAULT 0, ADD PRIMARY KEY (id, part)"


class _Pair(MigratingTenants):
    """Every table has a primary key, and the slot changes hands after each 25 migrations."""

    second = None

    def migrate(self, kind, name, kinds=HARMLESS):
        if kind in ("create table as", "rebuild"):
            kinds = {kind: [kinds[kind][0] + _KEY]}
        super().migrate(kind, name, kinds)
        if self._migrations % 25 == 0:
            active = active_of(self.relay, self.second)
            active.kill() if self._migrations % 50 else active.stop()
            active.start(timeout_s=90)


def prove(short):
    sizes = (10, 30, 6) if short else (50, 200, 30)
    runs = [("pgoutput", False)] if short else itertools.product(PLUGINS, (True, False))
    with shared_broker() as kafka, counting_cluster() as cluster:
        for plugin, trigger in runs:
            rig = _Pair(cluster, kafka, plugin=plugin, trigger=trigger)
            with contextlib.closing(rig), rig.another_relay() as rig.second:
                for relay in (rig.relay, rig.second):
                    socket_in(relay)
                    relay.start()
                done = _churn(rig, random.Random(int(os.environ.get("SEED", "1"))), *sizes)
                title = f"{plugin}, {'with' if trigger else 'without'} the trigger"
                say(f"{title}: {_repair(rig, done)}")


def _repair(rig, done):
    # An empty table proves nothing, so each gets a row.
    for name in rig.names:
        rig.write(name)
    unsent = rig.unsent()
    active = active_of(rig.relay, rig.second)
    obeyed(active, "republish", "--missing", "--dry-run")
    hidden = {f"tenant_{name}.outbox": len(rows) for name, rows in unsent.items()}
    assert missing_rows(active) == hidden, f"{missing_rows(active)} in place of {hidden}"
    assert obeyed(active, "republish", "--missing")["delivered"] == sum(hidden.values())
    assert not rig.unsent()
    rig.wait_emptied(rig.names)
    replaced = {f"tenant_{name}.outbox" for name, kind in done if kind in ("drop", "rebuild")}

    def false_alarms():
        return [gap for gap in status_of(active)["gaps"] if gap["table"] not in replaced]

    with contextlib.suppress(TimeoutError):
        wait_until(lambda: not false_alarms(), 30, "the gaps to end", 0.5)
    assert not false_alarms(), false_alarms()
    left = collections.Counter(gap["kind"] for gap in status_of(active)["gaps"])
    assert left["missing"] == 0
    return (
        f"{len(rig.written)} events, {sum(hidden.values())} hidden, reported and sent; all tables"
        f" emptied; {left['possible']} possible gaps of dropped or replaced tables"
    )
