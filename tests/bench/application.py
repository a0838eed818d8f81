"""What a relay costs the application: pgbench's own transaction, with one event, at full speed."""

import contextlib
import dataclasses
import time

from bench import cores, pgbench
from bench.goals import NO_RELAY
from bench.scenarios import Scenario

#: This divides the number of keys, so each key has one writer and the audit knows its order.
CLIENTS = 4
_EVENT = rf"""
\set number :base + :client_id
\set base :base + {CLIENTS}
INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
  SELECT 'order', r.key, r.event, r.body FROM row_of(:number, 160) AS r;
"""


@dataclasses.dataclass(frozen=True)
class Application(Scenario):
    transactions_per_client: int
    database_apart: bool = False  # The database has a core of its own.

    def prepare(self, stage):
        super().prepare(stage)
        return cores.obstacle() if self.database_apart else None

    def run(self, stage, contestant):
        pgbench.run(stage, "--initialize", f"--scale={CLIENTS}")
        stage.forget_rows()
        count = CLIENTS * self.transactions_per_client
        first = stage.take_numbers(count)
        if contestant.name == NO_RELAY:
            return self._load(stage, first, [])
        with self.contestant(stage, contestant, False) as (run, slot, topics):
            stage.wait_streaming(run, slot)
            figures = self._load(stage, first, run.sampler.processes())
            ended = time.time()
            stage.wait_records(run, topics, count)
            found = stage.audit(first, count, topics)
            stage.check_receipts(contestant, slot, count)
        # A relay that falls behind leaves more of the machine to pgbench, so its delay is shown.
        return {**figures, "catch_up_s": max(0.0, found["last_ms"] / 1000 - ended)}

    def _load(self, stage, first, relay):
        body, end = pgbench.run(stage, "--show-script=tpcb-like").split("END;")
        apart = cores.database_apart(stage.cluster, [stage.kafka.pid, *relay])
        with apart if self.database_apart else contextlib.nullcontext():
            return pgbench.run_script(
                stage,
                f"{body}{_EVENT}END;{end}",
                *(f"--define=base={first}", f"--scale={CLIENTS}", f"--client={CLIENTS}"),
                f"--transactions={self.transactions_per_client}",
            )
