"""The load on three brokers: its event types and record timestamps change while it runs."""

from audit.load import AuditLoad
from support.rigs.installation import DELETED, create_outbox
from support.rigs.shipped_sql import run_file

TIMESTAMP_COLUMN = "occurred_at"
_KEYS = 24  # Few, so that neighbouring batches share keys and a swap of two is an inversion.
_EVENT_TYPES = """
ALTER TABLE workload.control ADD event_types text[];
ALTER FUNCTION workload.emit RENAME TO emit_one_of;
CREATE FUNCTION workload.emit(k text, size int, kind text, unused text[]) RETURNS void
LANGUAGE plpgsql AS $$ BEGIN
  PERFORM workload.emit_one_of(k, size, kind, (SELECT event_types FROM workload.control));
END $$;
"""
_TIMESTAMPS = f"""
ALTER TABLE workload.control ADD age interval;
CREATE FUNCTION workload.occurred_at() RETURNS timestamptz LANGUAGE plpgsql AS
  $$ BEGIN RETURN (SELECT now() - age FROM workload.control); END $$;
ALTER TABLE public.outbox ADD {TIMESTAMP_COLUMN} timestamptz DEFAULT workload.occurred_at();
"""


class SteeredLoad(AuditLoad):
    """Writes to an existing outbox table, with the event types that were set last."""

    def __init__(self, cluster, dbname, rate, **options):
        super().__init__(cluster, dbname, rate, keys=_KEYS, **options)
        self.sql(_EVENT_TYPES)
        self.set_event_types(self.options["event_types"])

    def sql(self, text, parameters=None):
        return self.cluster.query(text, parameters, dbname=self.dbname)

    def set_event_types(self, names):
        self.event_types = list(names)
        self.sql("UPDATE workload.control SET event_types = %s", (self.event_types,))


class ClusterLoad(SteeredLoad):
    """Creates the shipped outbox table, and adds a column for the record's timestamp."""

    def __init__(self, cluster, dbname, rate, polling, setup):
        self.deletes_all = setup == DELETED
        options = {}
        if polling:
            run_file(cluster, dbname, "outbox_table.sql", polling="on")
            run_file(cluster, dbname, "outbox_notify.sql")
            options["deleted"] = 0  # Polling never sees a row that its own transaction deletes.
        else:
            create_outbox(cluster, dbname, setup=setup)
        super().__init__(cluster, dbname, rate, **options)
        self.sql(_TIMESTAMPS)

    def set_age(self, age):
        """Date new events back by an SQL interval; None leaves the timestamp to the relay."""
        self.sql("UPDATE workload.control SET age = %s", (age,))

    def numbers(self):
        """{key: number of its newest committed event}."""
        return dict(self.sql("SELECT key, number FROM workload.keys"))

    def cleaned_up(self):
        """How many rows somebody other than the writers has deleted."""
        if self.deletes_all:
            return 0
        tables = self.sql(
            "SELECT oid::regclass FROM pg_class WHERE relkind = 'r' AND relname LIKE 'outbox%'"
            " AND relnamespace = 'public'::regnamespace"
        )
        left = sum(self.sql(f"SELECT count(*) FROM {table}")[0][0] for (table,) in tables)
        return self.sql("SELECT count(*) FROM workload.oracle WHERE kind <> 'deleted'")[0][0] - left
