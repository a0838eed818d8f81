"""Receipts alone find the rows that were hidden in any of 21 ways, and the clean-up keeps them.

The relay is a throw-away build whose catalog watch sees nothing (blind_relay.cmake), and there is
no event trigger. It has its default intervals. The short form takes the ordinary relay, and the
ways that leave no trace in the catalog.
"""

import contextlib
import os
import subprocess
import time
from pathlib import Path
from unittest import mock

import pytest

from support.cleanup import wait_until
from support.proofs import say
from support.rigs.hidden_rows import INDEPENDENT, KNOWN, run_steps
from support.rigs.published import CLEANING
from support.rigs.receipts import ReceiptRig
from support.rigs.relay import ROOT
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.usefixtures("reporting")

_SHORT = ("upsert over a delivered id", "recycled a microsecond later")


# Only an audit finds the upserted row, and each millisecond of one delays the next by a second.
@pytest.mark.alone
def prove(short):
    ways = {name: way for name, way in (KNOWN | INDEPENDENT).items() if not short or name in _SHORT}
    over = {**CLEANING, "source": {"watch_interval_ms": 100 if short else 1_000}}
    with (
        mock.patch.dict(os.environ, {} if short else {"OUTRIDER_BIN": _blind_relay()}),
        shared_broker() as kafka,
        PostgresCluster(dead_letters=False) as cluster,
    ):
        for name, (plugin, layout, steps) in ways.items():
            rig = ReceiptRig(cluster, kafka, layout, plugin=plugin, trigger=False, over=over)
            with contextlib.closing(rig):
                say(f"{name}: {_try(rig.init().start(), steps)}")


def _blind_relay():
    subprocess.run(["./dev", "build", "ci", "outrider_blind"], cwd=ROOT, check=True)
    return str(next(Path(ROOT, "build/ci/tests").rglob("outrider_blind")))


def _try(r, steps):
    r.write("first")
    r.wait_left([])
    run_steps(r, steps)
    began = time.monotonic()
    hidden = r.left(where="payload ~ '^hidden'")
    assert hidden
    r.write("last")
    r.wait_missing(len(hidden))
    took = time.monotonic() - began
    assert took <= 60, f"reported only after {took:.0f} s"
    wait_until(lambda: "last" not in r.left(), 60, "the clean-up", 0.2)
    assert set(hidden) <= set(r.left()), "an unsent row was deleted"
    before = r.arrived()
    assert not set(hidden) & set(before), "the rows were not hidden"
    r.send_missing()
    assert sorted(r.arrived()[len(before) :]) == sorted(hidden)
    return f"{len(hidden)} reported after {took:.0f} s, kept, and sent by --missing"
