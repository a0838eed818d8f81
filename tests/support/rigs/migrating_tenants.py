"""Tenants whose rows stay in their tables, migrations of them, and what the relay says of each."""

import contextlib
import json
import re
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from support.cleanup import wait_until
from support.rigs.footprint import COLUMNS
from support.rigs.positions import stored_position
from support.rigs.rig import merged
from support.rigs.tenants import Tenants
from support.rigs.timers import SHORT_TIMERS

_CREATE = "CREATE SCHEMA {schema}; CREATE TABLE {table} {columns}"
_ASIDE = "CREATE SCHEMA aside; CREATE TABLE aside.outbox {columns}"
_UNPUBLISH = "ALTER PUBLICATION {slot} DROP TABLE {table}"

#: Each is a list of transactions. {row} is the values of a new event.
SIGN_UPS = {
    "sign up": [_CREATE + "; {publish}"],
    "sign up with an event": [_CREATE + "; {publish}; INSERT INTO {table} {row}"],
    "publish next": [_CREATE, "{publish}"],
    "aside, empty": [_ASIDE, "ALTER SCHEMA aside RENAME TO {schema}; {publish}"],
    "overlapping sign-ups": [],
}
CHANGES = {
    "column type": [
        "ALTER TABLE {table} ALTER part TYPE bigint",
        "ALTER TABLE {table} ALTER part TYPE int",
    ],
    "new column": ["ALTER TABLE {table} ADD c{number} text"],
    "volatile default": ["ALTER TABLE {table} ADD c{number} float8 DEFAULT random()"],
    "index": ["CREATE INDEX ON {table} (created_at)"],
    "grant": ["GRANT USAGE ON SCHEMA {schema} TO pg_monitor"],
    "owner": ["ALTER TABLE {table} OWNER TO pg_monitor", "ALTER TABLE {table} OWNER TO postgres"],
    "vacuum full": ["VACUUM FULL {table}"],
    "publish again": [_UNPUBLISH + "; {add}"],
    "rename and back": [
        "ALTER TABLE {table} RENAME TO away; ALTER TABLE {schema}.away RENAME TO outbox"
    ],
    "drop": ["DROP SCHEMA {schema} CASCADE"],
}
HARMLESS = {**SIGN_UPS, **CHANGES}

#: Each writes a row that the stream lacks under some plugin.
HARMFUL_SIGN_UPS = {
    "seed": [_CREATE + "; INSERT INTO {table} {row}; {publish}"],
    "create table as": [
        "CREATE SCHEMA {schema}; CREATE TEMP TABLE seeds {columns} ON COMMIT DROP;"
        " INSERT INTO seeds {row}; CREATE TABLE {table} AS TABLE seeds;"
        " ALTER TABLE {table} ALTER id SET DEFAULT gen_random_uuid(), ALTER aggregate_id SET"
        " DEFAULT 'k', ALTER event_type SET DEFAULT 'made', ALTER created_at SET DEFAULT now();"
        " {publish}"
    ],
    "aside": [
        _ASIDE + "; INSERT INTO aside.outbox {row}",
        "ALTER SCHEMA aside RENAME TO {schema}; {publish}",
    ],
}
HARMFUL_CHANGES = {
    "rebuild": [
        "ALTER TABLE {table} RENAME TO old{number}; CREATE TABLE {table}"
        " (LIKE {schema}.old{number} INCLUDING DEFAULTS); INSERT INTO {table} {row}; {publish}"
    ],
    "unpublish": [_UNPUBLISH + "; INSERT INTO {table} {row}; {publish}"],
    "move away": [
        "ALTER SCHEMA {schema} RENAME TO away; INSERT INTO away.outbox {row};"
        " ALTER SCHEMA away RENAME TO {schema}"
    ],
}
HARMFUL = {**HARMFUL_SIGN_UPS, **HARMFUL_CHANGES}


class MigratingTenants(Tenants):
    """The clean-up is on. `written` has the tenant of each event, by its payload."""

    def __init__(self, cluster, kafka, *, over=None, **options):
        cleaning = {"cleanup": {"retention_ms": 1_000}, **SHORT_TIMERS}
        super().__init__(cluster, kafka, over=merged(cleaning, over or {}), **options)
        self.names = []
        self.written = {}
        self._migrations = 0

    def start_cleaning(self):
        self.start()
        ended = "\noutbox_cleanup_age_seconds"
        wait_until(lambda: ended in self.relay.get("/metrics")[1], 60, "the clean-up's first round")
        return self

    def publishing(self, name):
        table = f"tenant_{name}.outbox"
        return (
            f"ALTER PUBLICATION {self.slot} ADD TABLE {table};"
            f" GRANT USAGE ON SCHEMA tenant_{name} TO {self.role};"
            f" GRANT SELECT, DELETE ON {table} TO {self.role}"
        )

    def _row(self, name):
        payload = str(len(self.written))
        self.written[payload] = name
        return f"(payload) VALUES ('{payload}')"

    def write(self, name):
        self.sql(f"INSERT INTO tenant_{name}.outbox {self._row(name)}")

    def migrate(self, kind, name, kinds=HARMLESS):
        self._migrations += 1
        if kind == "drop":
            self.names.remove(name)
        elif name not in self.names:
            self.names.append(name)
        if kind == "overlapping sign-ups":
            self._sign_up_two(name, f"{name}_twin")
        names = {
            "schema": f"tenant_{name}",
            "table": f"tenant_{name}.outbox",
            "columns": COLUMNS,
            "slot": self.slot,
            "number": self._migrations,
            "publish": "SELECT" if self._has_trigger else self.publishing(name),
            # A repeated GRANT on the schema is the migration "grant".
            "add": "SELECT" if self._has_trigger else self.publishing(name).split(";")[0],
        }
        with contextlib.closing(self.cluster.connect(self.dbname)) as session:
            for statement in kinds[kind]:
                row = self._row(name) if "{row}" in statement else ""
                session.cursor().execute(statement.format(**names, row=row))

    def _sign_up_two(self, first, second):
        begin = "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1"
        self.names.append(second)
        with (
            contextlib.closing(self.cluster.connect(self.dbname)) as other,
            ThreadPoolExecutor(1) as pool,
        ):
            other.cursor().execute(begin)
            self.sql(f"{begin}; {self.creation(first)}")
            later = pool.submit(other.cursor().execute, f"{self.creation(second)}; COMMIT")
            self.sql("COMMIT")
            later.result()

    @contextlib.contextmanager
    def locked(self, name):
        with contextlib.closing(self.cluster.connect(self.dbname)) as holder:
            holder.cursor().execute(f"BEGIN; LOCK TABLE tenant_{name}.outbox")
            yield

    def wait_relayed(self, name):
        """Until the checkpoint lists the tenant's table as relayed."""
        ((oid,),) = self.sql(f"SELECT 'tenant_{name}.outbox'::regclass::oid")

        def is_listed():
            traces = stored_position(self)["catalog"]["check"]["traces"]
            return f"t{oid}" in traces and f"u{oid}" not in traces

        wait_until(is_listed, 30, "the table to be in the checkpoint")

    def left(self, name):
        return {payload for (payload,) in self.sql(f"SELECT payload FROM tenant_{name}.outbox")}

    def wait_emptied(self, names, timeout_s=60):
        def all_are_empty():
            assert self.relay.running(), self.relay.log_text()[-3000:]
            return not any(self.left(name) for name in names)

        wait_until(all_are_empty, timeout_s, "the clean-up to empty the tables", 0.2)

    def unsent(self):
        """By tenant, the events that a consumer does not find."""
        self.wait_confirmed(60)
        unsent = defaultdict(set)
        for payload in self.written.keys() - set(self.values()):
            unsent[self.written[payload]].add(payload)
        return dict(unsent)

    def reports(self, message):
        """The tenant of each finding in the warnings with this message."""
        lines = [json.loads(line) for line in self.complaints()]
        found = "; ".join(line["what"] for line in lines if line["message"].startswith(message))
        named = (re.search(r"tenant_(\w+)\.outbox", finding) for finding in found.split("; "))
        return [name[1] for name in named if name]

    def reported(self, message):
        return set(self.reports(message))
