"""Seeded workloads in which large savepoints fail while others commit DDL on the outbox."""

import itertools
import random

from support.rigs.large_transactions import TOASTED, bulk

TABLES = """
CREATE TABLE outbox (
  id uuid NOT NULL DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload text,
  part int NOT NULL DEFAULT 0, PRIMARY KEY (id, part)) PARTITION BY LIST (part);
CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES IN (0);
CREATE TABLE bulk (filler text); ALTER TABLE bulk ALTER filler SET STORAGE EXTERNAL;
CREATE TABLE staging (n int)"""
#: The server looks a table up at its first row, and only then notices a rollback.
STAGING = "INSERT INTO staging VALUES (1)"


def spare(part):
    return f"CREATE TABLE outbox_{part} (LIKE outbox INCLUDING ALL)"


def attach(part):
    return f"ALTER TABLE outbox ATTACH PARTITION outbox_{part} FOR VALUES IN ({part})"


class Workloads:
    """One thread drives all sessions, so `expected` has the payloads in commit order.

    A payload is "SEED.NUMBER". Two jobs take turns at random, and a third session commits the DDL.
    """

    def __init__(self, cluster, dbname):
        self.expected = []
        self._other, *self._jobs = (cluster.connect(dbname).cursor().execute for _ in range(3))
        self._other("SET lock_timeout = '60s'")
        self._numbers = itertools.count(1)
        self._chance = random.Random()
        self._seed = self._part = 0
        self._spare = None
        self._writers = set()

    def run(self, seed, interrupt):
        """Calls interrupt() once, before one of the steps at which a savepoint is open."""
        self._seed = seed
        self._chance.seed(seed)
        if self._spare is None:
            self._spare = next(self._numbers)
            self._other(spare(self._spare))
        running = [self._job(run) for run in self._jobs[: self._chance.choice([1, 1, 2])]]
        interrupt_at = self._chance.randrange(1, 3)
        for step in itertools.count():
            if step == interrupt_at:
                interrupt()
            job = self._chance.choice(running)
            if not next(job, False):
                running.remove(job)
            if not running:
                return

    def _job(self, run):
        """Yields wherever the other job may go on."""
        chance = self._chance
        run(f"BEGIN; {bulk(chance.choice([1, 1, 700]))}")
        kept = self._events(run) if chance.random() < 0.3 else []
        for _ in range(chance.choice([1, 1, 2])):
            run(f"SAVEPOINT load; {self._load()}")
            inner = self._events(run) if chance.random() < 0.3 else []
            yield True
            self._ddl()
            yield True
            run(self._load())
            if chance.random() < 0.85:
                run("ROLLBACK TO load")
            else:
                kept += inner
            run("RELEASE load")
            kept += self._events(run)
            yield True
        commits = chance.random() < 0.9
        run("COMMIT" if commits else "ROLLBACK")
        self._writers.discard(run)
        self.expected += kept if commits else []
        self.expected += self._events(self._other)
        self._writers.discard(self._other)

    def _load(self):
        nested = f"SAVEPOINT part; {bulk(700)}; RELEASE part"
        forgettable = f"{bulk(4_200)}; {STAGING}"
        loads = {STAGING: 6, bulk(700): 6, nested: 2, TOASTED: 1, forgettable: 1}
        return self._chance.choices(list(loads), list(loads.values()))[0]

    def _events(self, run):
        count = self._chance.choice([1, 3])
        payloads = [f"{self._seed}.{next(self._numbers)}" for _ in range(count)]
        # A session that has the outbox locked may not see a new partition of it yet.
        table = f"outbox_{self._part}" if run in self._writers else "outbox"
        run(f"INSERT INTO {table} (part, payload) SELECT {self._part}, unnest(%s)", (payloads,))
        self._writers.add(run)
        return payloads

    def _ddl(self):
        """Only ATTACH and settings leave the open writers of the outbox alone."""
        kind = self._chance.choice(["attach", "attach", "create", "column", "rewrite", "setting"])
        table = f"outbox_{self._part}"
        if self._spare is not None and (kind == "attach" or self._writers):
            self._part, self._spare = self._spare, None
            self._other(attach(self._part))
        elif kind == "create" and not self._writers:
            self._part = part = next(self._numbers)
            self._other(f"CREATE TABLE outbox_{part} PARTITION OF outbox FOR VALUES IN ({part})")
        elif kind == "column" and not self._writers:
            change = self._chance.choice(["ADD IF NOT EXISTS extra int", "DROP IF EXISTS extra"])
            tables = ["outbox"] + ([f"outbox_{self._spare}"] if self._spare else [])
            self._other("; ".join(f"ALTER TABLE {each} {change}" for each in tables))
        elif kind == "rewrite" and not self._writers:
            self._other(f"VACUUM FULL {table}")
        else:
            self._other(f"ALTER TABLE {table} SET (fillfactor = {self._chance.randrange(50, 100)})")
