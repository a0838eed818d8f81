"""Steady loads that leave the cores to the contestant, alone and beside other work.

No consumer runs meanwhile. Each event is timed from the return of its commit to the broker's append
time.
"""

import concurrent.futures
import dataclasses
import time

from bench import pgbench
from bench.scenarios import WARM_UP_S, Steady

_FOREIGN_COMMIT = "INSERT INTO orders VALUES (:client_id, 'c', 'other');"
_FOREIGN_CLIENTS = 2
_JOB_PARTS = 100
_JOB_TYPE = "BatchDone"
_JOB = f"""
DO $body$ BEGIN FOR part IN 0..{_JOB_PARTS - 1} LOOP
  INSERT INTO orders SELECT i, 'customer ' || i, 'imported by the nightly job'
    FROM generate_series(1, %(rows)s / {_JOB_PARTS}) AS i;
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
    SELECT 'order', r.key, '{_JOB_TYPE}', r.body FROM row_of(%(first)s + part, 160) AS r
    WHERE part < %(events)s;
END LOOP; END $body$
"""


@dataclasses.dataclass(frozen=True)
class Sustained(Steady):
    def run(self, stage, contestant):
        stage.forget_rows()
        with self.contestant(stage, contestant, False) as (run, slot, topics):
            stage.wait_streaming(run, slot)
            return self.measure(stage, run, slot, topics)

    def measure(self, stage, run, _slot, topics):
        found = self.timed(stage, topics, "sustained")
        run.check()
        run.sampler.end()
        used = run.sampler.used(found["began_s"], found["ended_s"])
        return {
            **{name: found[name] for name in ("p50_ms", "p99_ms", "written_per_s", "duplicates")},
            **self.onset(found),
            **used.per_million(self.rate * self.seconds),
            "peak_mb": run.sampler.peak_kb() / 1024,
        }


@dataclasses.dataclass(frozen=True)
class BesideForeignCommits(Sustained):
    """Meanwhile, one-row transactions go into a table that is not published."""

    foreign_per_s: int

    def measure(self, stage, run, slot, topics):
        # The extra second covers the time that the writers of events need to connect.
        flags = (
            f"--rate={self.foreign_per_s}",
            f"--client={_FOREIGN_CLIENTS}",
            f"--time={WARM_UP_S + self.seconds + 1}",
        )
        with concurrent.futures.ThreadPoolExecutor() as pool:
            foreign = pool.submit(pgbench.run_script, stage, _FOREIGN_COMMIT, *flags)
            figures = super().measure(stage, run, slot, topics)
        return {**figures, "foreign_per_s": foreign.result()["transactions_per_s"]}


@dataclasses.dataclass(frozen=True)
class BesideBulkJob(Sustained):
    """After the warm-up, one transaction fills a table that is not published."""

    job_rows: int
    job_events: int  # At most _JOB_PARTS; they are audited, but not timed.

    def measure(self, stage, run, slot, topics):
        first, job_topic = stage.take_numbers(self.job_events), f"{slot}.{_JOB_TYPE}"
        stage.kafka.create_topics(job_topic, partitions=1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            job = pool.submit(self._run_job, stage, first)
            figures = super().measure(stage, run, slot, topics)
        stage.wait_records(run, [job_topic], self.job_events)
        stage.audit(first, self.job_events, [job_topic])
        stage.kafka.delete_topics(job_topic)
        spilled = stage.cluster.scalar(
            "SELECT spill_bytes FROM pg_stat_replication_slots WHERE slot_name = %s", (slot,)
        )
        kept = {name: value for name, value in figures.items() if "per_million" not in name}
        return {**kept, "job_s": job.result(), "spilled_mb": spilled / 2**20}

    def _run_job(self, stage, first):
        time.sleep(WARM_UP_S)
        began = time.monotonic()
        stage.cluster.query(
            _JOB, {"rows": self.job_rows, "first": first, "events": self.job_events}
        )
        return time.monotonic() - began
