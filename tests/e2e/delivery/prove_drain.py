"""A backlog drains near the limit that one slot has, and in little memory; each row is audited.

A backlog of one-row transactions, beside the bare reader and pg_recvlogical, on the same log.
"""

import os

import pytest

from audit.report import plain
from bench import contestants, goals, plans
from bench.report import failures, rows
from bench.runner import Runner, State
from bench.scenarios import Drain
from bench.stage import DataSet, programs_folder
from support.proofs import by_form, say, with_medium_form
from support.rigs.relay import ROOT, binary

CONTESTANTS = ("paced-reader-pgoutput", "pg-recvlogical-pgoutput", "outrider-pgoutput",
               "paced-reader-wal2json", "outrider-wal2json", "outrider-pgoutput-exactly-once")
GOALS = [goals.ratio(f"{ours}: {figure} of {other}", "single", figure, ours, other, **limit)
         for ours, figure, other, limit in (
             (goals.OURS, "rows_per_s", "paced-reader-pgoutput", {"at_least": 0.8}),
             (goals.OURS, "rows_per_s", "pg-recvlogical-pgoutput", {"at_least": 1.5}),
             (goals.OURS_JSON, "rows_per_s", "paced-reader-wal2json", {"at_least": 0.85}),
             (goals.OURS_JSON, "walsender_s_per_million", "paced-reader-wal2json", {"at_most": 1.1}),
             (goals.OURS_ONCE, "rows_per_s", goals.OURS, {"at_least": 0.7}))]


@pytest.mark.full
@with_medium_form
def prove(short):
    size, rounds = by_form(short, (4_000, 1), (20_000, 1), (300_000, 3))
    state = State(os.path.join(ROOT, "build", "bench", "drain.json"), {"rows": size})
    drain = Drain("single", "backlog of one-row transactions", DataSet(size))
    items = [plans.Item(drain, CONTESTANTS, rounds)]
    Runner(state, items, contestants.find(),
           programs_folder(binary()), binary(),
           measured=not short).run(() if short else plans.warm_up(size, items))
    print(plain(rows(state.runs, drain.name)), flush=True)
    assert not failures(state.data), "\n".join(failures(state.data))
    # A short run is mostly starting up: it shows that the bench works, not how fast.
    missed = [f"{what}: {reached}, wanted {limit}"
              for what, limit, reached, holds
              in goals.lines(state.runs, GOALS) + goals.memory_lines(state.runs) if holds is False]
    for line in missed:
        say(line)
    assert short or not missed, "; ".join(missed)
