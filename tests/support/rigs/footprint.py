"""Databases that `outrider init` has set up, on a server that counts statements and buffers."""

import contextlib
import json
import statistics

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.rig import Rig, merged
from support.servers.postgres_cluster import PostgresCluster

COLUMNS = """(id uuid DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload text,
  part int DEFAULT 0, created_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (id, part))"""

STATE_QUERY = "%AS sync_state%"
CATALOG_QUERY = "%SELECT w.lsn%"
_RECEIPT_TABLES_QUERY = "%AS has_time_index%"
_RECONCILED_AT = """SELECT state_change FROM pg_stat_activity
  WHERE datname = current_database() AND application_name = 'outrider_reconcile'"""

NO_MATCH_YET = "no table matches the pattern"
_USUAL = (
    "max_slot_wal_keep_size",
    "wal2json sends the inserts",
    NO_MATCH_YET,  # The relay may start before the first tenant.
    "librdkafka: GETPID",  # The coordinator loads, or ends a killed relay's transaction.
)


def counting_cluster():
    """pg_stat_statements also counts what functions and triggers run."""
    settings = {
        "shared_preload_libraries": "pg_stat_statements",
        "pg_stat_statements.track": "all",
        "max_locks_per_transaction": 512,
        "autovacuum": "off",  # Its invalidations would make a warm session cold.
    }
    return PostgresCluster(dead_letters=False, settings=settings)


class Installed(Rig):
    """`layout` makes the tables. `init` makes the rest, and the role that the relay has."""

    runs_init = True

    def __init__(self, cluster, kafka, layout, tables, *, trigger=True, over=None, **options):
        over = merged({"outbox": {"tables": list(tables)}}, over or {})
        super().__init__(cluster, kafka, table=None, over=over, log_format="json", **options)
        self.role = self.slot
        self.sql(f"CREATE EXTENSION pg_stat_statements; {layout}")
        self.pipeline["source"]["dsn"] = cluster.dsn(self.dbname, self.role)
        self.init(*([] if trigger else ["--no-event-trigger"]))

    def init(self, *flags):
        self.relay.write_config()
        admin = ["--dsn", self.cluster.dsn(self.dbname), "--role", self.role]
        return outrider("init", "--apply", "-c", self.relay.config_path, *admin, *flags).stdout

    def close(self):
        print(*self.complaints(), sep="\n")
        super().close()

    def complaints(self):
        """Warnings and errors, but for those that any start on new test servers may give."""
        with contextlib.suppress(FileNotFoundError):
            lines = [json.loads(line) for line in self.relay.log_text().splitlines()]
            loud = [json.dumps(line) for line in lines if line["level"] in ("warn", "error")]
            return [line for line in loud if not any(text in line for text in _USUAL)]
        return []

    def reset_counts(self):
        self.sql("SELECT pg_stat_statements_reset()")

    def relay_counts(self, like="%"):
        """(statements, buffers) of the relay's role. A statement's buffers include nested ones."""
        ((calls, buffers),) = self.sql(
            "SELECT coalesce(sum(calls), 0),"
            " coalesce(sum(shared_blks_hit + shared_blks_read) FILTER (WHERE toplevel), 0)"
            " FROM pg_stat_statements WHERE userid = to_regrole(%s) AND query LIKE %s",
            (self.role, like),
        )
        return int(calls), int(buffers)


def many_tables(count):
    """(layout, names) of so many outbox tables."""
    names = ["public.outbox", *(f"public.outbox_{number}" for number in range(1, count))]
    return "; ".join(f"CREATE TABLE {name} {COLUMNS}" for name in names), names


def many_tenants(count):
    """(layout, pattern) of so many schemas with an outbox each."""
    made = (f"CREATE SCHEMA t_{n}; CREATE TABLE t_{n}.outbox {COLUMNS}" for n in range(count))
    return "; ".join(made), ["t_*.outbox"]


def many_partitions(count):
    """(layout, names) of one outbox table with so many partitions."""
    parts = (f"CREATE TABLE part_{n} PARTITION OF outbox FOR VALUES IN ({n})" for n in range(count))
    parent = f"CREATE TABLE outbox {COLUMNS} PARTITION BY LIST (part)"
    return "; ".join([parent, *parts]), ["public.outbox"]


#: Statements on objects that are no outbox; they leave the database as they found it.
OTHER_DDL = [
    "CREATE TEMP TABLE scratch (a int)",
    "ALTER TABLE scratch ADD b int",
    "DROP TABLE scratch",
    "DROP TABLE IF EXISTS nothing",
    "CREATE SCHEMA other",
    "CREATE TABLE other.t (id serial PRIMARY KEY, a text) PARTITION BY HASH (id)",
    "CREATE TABLE other.t0 PARTITION OF other.t FOR VALUES WITH (modulus 2, remainder 0)",
    "CREATE TABLE IF NOT EXISTS other.t ()",
    "COMMENT ON TABLE other.t IS 'set unlogged'",
    "ALTER TABLE other.t ADD b int",
    "ALTER TABLE other.t0 SET UNLOGGED",
    "CREATE INDEX ON other.t (a)",
    "GRANT SELECT ON other.t TO PUBLIC",
    "CREATE TABLE public.neighbour (a int)",
    "CREATE PUBLICATION theirs",
    "ALTER PUBLICATION theirs ADD TABLE public.neighbour",
    "DROP PUBLICATION theirs",
    "DROP TABLE public.neighbour",
    "CREATE FUNCTION other.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
    "ALTER SCHEMA other RENAME TO renamed",
    "DROP SCHEMA renamed CASCADE",
]


def _buffers_of(r, statement, newest_outbox):
    """Insists that the statement locks no outbox."""
    r.reset_counts()
    r.sql(f"BEGIN; {statement}")
    locked = r.sql(
        "SELECT relname FROM pg_locks l JOIN pg_class c ON c.oid = l.relation"
        " WHERE pid = pg_backend_pid() AND c.oid <= %s AND relname ~ '^(outbox|part_)'",
        (newest_outbox,),
    )
    assert locked == [], statement
    r.sql("COMMIT")
    counted = "SELECT sum(shared_blks_hit + shared_blks_read) FROM pg_stat_statements"
    return int(r.sql(f"{counted} WHERE toplevel AND query = %s", (statement,))[0][0])


def added_by_trigger(r):
    """{statement: buffers} in a warm session. The trigger is disabled afterwards.

    Rounds with and without it alternate, because each leaves dead rows in the catalogs.
    """
    r.relay.stop()
    # The slot of a stopped relay would keep those rows, and each round would read them all.
    r.drop_slot()
    ((newest,),) = r.sql("SELECT max(oid) FROM pg_class")
    added = {statement: [] for statement in OTHER_DDL}
    for _ in range(8):
        costs = []
        for state in ("ENABLE ALWAYS", "DISABLE"):
            for (name,) in r.sql("SELECT evtname FROM pg_event_trigger"):
                r.sql(f"ALTER EVENT TRIGGER {name} {state}")
            costs.append([_buffers_of(r, statement, newest) for statement in OTHER_DDL])
        for statement, with_it, without in zip(OTHER_DDL, *costs, strict=True):
            added[statement].append(with_it - without)
    return {statement: statistics.median(rounds[1:]) for statement, rounds in added.items()}


def idle_buffers(r, per=STATE_QUERY):
    """Buffers that the running relay reads in each watch_interval_ms, or for each query `per`."""

    def measure(turns):
        r.reset_counts()
        wait_until(lambda: r.relay_counts(STATE_QUERY)[0] >= turns, 120, "turns", 0.2)
        return r.relay_counts()[1] / max(r.relay_counts(per)[0], 1)

    def measure_if_idle():
        before = r.sql(_RECONCILED_AT)
        buffers = measure(30)
        idle = r.sql(_RECONCILED_AT) == before and not r.relay_counts(_RECEIPT_TABLES_QUERY)[0]
        return [buffers] if idle else None

    measure(24)  # The first turns warm the session.
    # The relay is not idle while it reconciles the last write, which it may do some time later.
    (buffers,) = wait_until(measure_if_idle, 120, "the relay to end reconciling its last write")
    return buffers
