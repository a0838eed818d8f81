"""What a relay costs the application: pgbench's own transaction, with one event, at full speed."""

import dataclasses
import re
import subprocess
import time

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


def _pgbench(stage, *words, script=""):
    # Planning row_of anew for each event would hide the relay's share of the time.
    dsn = f"{stage.cluster.dsn()} options=-cplan_cache_mode=force_generic_plan"
    command = [f"{stage.cluster.bin_dir}/pgbench", *words, dsn]
    done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"pgbench failed: {done.stderr}")
    return done.stdout + done.stderr


@dataclasses.dataclass(frozen=True)
class Application(Scenario):
    transactions_per_client: int

    def run(self, stage, contestant):
        _pgbench(stage, "--initialize", f"--scale={CLIENTS}")
        stage.forget_rows()
        count = CLIENTS * self.transactions_per_client
        first = stage.take_numbers(count)
        if contestant.name == NO_RELAY:
            return self._load(stage, first)
        with self.contestant(stage, contestant, False) as (run, slot, topics):
            stage.wait_streaming(run, slot)
            figures = self._load(stage, first)
            ended = time.time()
            stage.wait_records(run, topics, count)
            found = stage.audit(first, count, topics)
            stage.check_receipts(contestant, slot, count)
        # A relay that falls behind leaves more of the machine to pgbench, so its delay is shown.
        return {**figures, "catch_up_s": max(0.0, found["last_ms"] / 1000 - ended)}

    def _load(self, stage, first):
        body, end = _pgbench(stage, "--show-script=tpcb-like").split("END;")
        said = _pgbench(
            stage,
            *("--no-vacuum", "--protocol=prepared", "--file=-", f"--define=base={first}"),
            *(f"--scale={CLIENTS}", f"--client={CLIENTS}"),
            f"--transactions={self.transactions_per_client}",
            script=f"{body}{_EVENT}END;{end}",
        )
        return {
            "transactions_per_s": float(re.search(r"tps = ([\d.]+)", said)[1]),
            "transaction_ms": float(re.search(r"latency average = ([\d.]+)", said)[1]),
        }
