"""Scenarios that need the outbox table itself: polling, a snapshot and receipts.

Each run gets a new table in a database of its own, and the role and indexes that `outrider init`
gives. The server's CPU is that of all sessions of this role.
"""

import contextlib
import dataclasses
import time

from bench import run_receipts
from bench.contestants import Run
from bench.scenarios import WARM_UP_S, Scenario, latency, monotonic
from bench.stage import KEYS, ROW_OF_SQL, judged
from support.rigs.installation import create_outbox

DATABASE = "bench_tables"
ROLE = "bench_relay"
# These statements change the table of `init` for a scenario.
NUMBERED = ""
TIME_ALONE = "ALTER TABLE outbox DROP number, DROP attempts; DROP INDEX outbox_created_at_idx"
#: A snapshot goes by the primary key.
KEYED_BY_NUMBER = "ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ADD PRIMARY KEY (number)"
POLLED = ("--set", "source.mode=polling")

# Autovacuum would analyse the seed at some later time, at the cost of whichever run is then timed.
_SEED = """
CREATE UNLOGGED TABLE seed WITH (autovacuum_enabled = off) AS
SELECT i, r.* FROM generate_series(1, {rows}) i, row_of(i, 160) r
"""
_FILL = """
DO $body$ DECLARE r seed; BEGIN FOR r IN SELECT * FROM seed ORDER BY i LOOP
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
    VALUES ('order', 'key-' || r.i % {keys}, r.event, r.body);
  COMMIT;
END LOOP; END $body$
"""


def _sql(stage, text):
    with contextlib.closing(stage.cluster.connect(DATABASE)) as connection:
        connection.cursor().execute(text)


@dataclasses.dataclass(frozen=True)
class TableDrain(Scenario):
    """A backlog in the table. `init` has the flags that prepare it."""

    rows: int
    init: tuple
    change: str = NUMBERED
    keys: int = KEYS

    def prepare(self, stage):
        stage.drop_data()
        stage.cluster.query(f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)")
        stage.cluster.query(f"CREATE DATABASE {DATABASE}")
        _sql(stage, ROW_OF_SQL + _SEED.format(rows=self.rows))

    def _make_table(self, stage, contestant, slot):
        _sql(
            stage,
            "DROP TABLE IF EXISTS outbox CASCADE; DROP SCHEMA IF EXISTS outrider CASCADE;"
            " DROP PUBLICATION IF EXISTS outrider",
        )
        if self.change:
            create_outbox(stage.cluster, DATABASE)
            _sql(stage, self.change)
        receipts = "auto" if contestant.receipts else "off"
        flags = ["--role", ROLE, "--set", f"delivery.receipts={receipts}", *self.init]
        dsn = stage.cluster.dsn(DATABASE)
        # A release gets its own indexes, or a slower index would slow both builds alike.
        program = stage.released if contestant.name.startswith("released") else stage.outrider
        run_receipts.init(program, dsn, slot, contestant.plugin, *flags)
        _sql(stage, "ALTER TABLE outbox SET (autovacuum_enabled = off)")
        for statement in (_FILL.format(keys=self.keys), "VACUUM ANALYZE outbox", "CHECKPOINT"):
            _sql(stage, statement)

    @contextlib.contextmanager
    def started(self, stage, contestant):
        """(run, topics); all is gone afterwards."""
        slot = stage.run_name()
        prefix, topics = stage.topics(slot)
        try:
            self._make_table(stage, contestant, slot)
            places = {
                **stage.environment(contestant.plugin, slot, prefix),
                "BENCH_DSN": stage.cluster.dsn(DATABASE, user=ROLE),
                "BENCH_ORDER_BY": "number" if self.change == NUMBERED else "created_at",
            }
            with Run(contestant, places, lambda: stage.sessions(ROLE), stage.kafka.pid) as run:
                yield run, topics
                stage.check_receipts(contestant, slot, self.rows, DATABASE)
        finally:
            stage.remove(slot, [*topics, prefix + "positions"])

    def run(self, stage, contestant):
        with self.started(stage, contestant) as (run, topics):
            stage.wait_records(run, topics, self.rows)
            drained = time.monotonic()
            found = judged(stage.probe("audit", 1, self.rows, topics, keys=self.keys))
            if contestant.receipts:
                run.sampler.wait_for_quiet_server()
            run.sampler.end()
        relay = run.sampler.used(monotonic(found["first_ms"]), drained).relay
        used = run.sampler.used(until=None if contestant.receipts else drained)
        per_million = 1e6 / self.rows
        return {
            "rows_per_s": 1000 * self.rows / max(1, found["last_ms"] - found["first_ms"]),
            "cpu_s_per_million": relay * per_million,
            "server_s_per_million": used.server * per_million,
            "sessions_s_per_million": (used.server - used.walsender) * per_million,
            "peak_mb": run.sampler.peak_kb() / 1024,
            "duplicates": found["duplicates"],
        }


@dataclasses.dataclass(frozen=True)
class PolledLive(TableDrain):
    """Events at a steady rate into a table that starts empty, timed as in Live."""

    rate: int = 500
    seconds: int = 10

    def run(self, stage, contestant):
        warm_up = self.rate * WARM_UP_S
        count = warm_up + self.rate * self.seconds
        load = {"rate": self.rate, "warm_up": warm_up, "outbox_dsn": stage.cluster.dsn(DATABASE)}
        with self.started(stage, contestant) as (run, topics):
            while not stage.sessions(ROLE):
                run.check()
                time.sleep(0.05)
            return latency(judged(stage.probe("live", 1, count, topics, **load)))
