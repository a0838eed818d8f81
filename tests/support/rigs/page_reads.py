"""Counts the pages that the clean-up and `verify` touch, and what they leave in the cache.

The relay has no receipts, whose own reads would be counted too, so the rows that go are those of
cleanup.other_types. Its role has its rights on the outbox tables alone. All counts come from
pg_stat_statements and pg_buffercache.
"""

import contextlib

from support.cleanup import wait_until
from support.rigs.installation import NO_RECEIPTS
from support.rigs.rig import Rig, merged
from support.servers.postgres_majors import INSTALLED, MajorCluster

ROLE = "counted_relay"
#: Rounds are then a second apart.
RETENTION_MS = 10_000
#: Rows of this age are not due under any retention.
NOT_DUE = "-1 day"
#: Rows of the default type then go by their age, and those of type "kept" stay.
BY_AGE = {"filter": {"include": ["kept"]}, "cleanup": {"other_slots": [], "other_types": ["made"]}}
COLUMNS = """(
  id uuid NOT NULL DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload text,
  created_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY ({key}))"""
_OF_ROLE = f"""FROM pg_stat_statements WHERE userid = '{ROLE}'::regrole
  AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())"""
#: The clean-up calls the table that it reads "o".
_READS_ROWS = r"query ~ 'FROM (ONLY )?public\.\w+ o\s'"
_BEGINS_A_ROUND = "query LIKE '%AS may_delete%'"


def counting_cluster(shared_buffers, major=INSTALLED):
    cluster = MajorCluster(
        major,
        settings={
            "shared_preload_libraries": "pg_stat_statements",
            "shared_buffers": shared_buffers,
            "autovacuum": "off",
        },
    )
    cluster.query(f"CREATE ROLE {ROLE} LOGIN REPLICATION")
    return cluster


class CountedRig(Rig):
    """`create` is the SQL that makes the tables, by default one plain outbox."""

    def __init__(self, cluster, kafka, *, create=None, tables=("outbox",), over=None):
        super().__init__(
            cluster,
            kafka,
            table=None,
            setup=NO_RECEIPTS,
            tell=True,
            over=merged(
                {
                    "cleanup": {"retention_ms": RETENTION_MS, "rows_per_second": 1_000_000},
                    "outbox": {"tables": [f"public.{table}" for table in tables]},
                    "dead_letters": {"on_poison": "stop"},
                    "source": {"watch_interval_ms": 500},
                },
                over or {},
            ),
        )
        self._loaded = 0
        self.sql("CREATE EXTENSION pg_stat_statements; CREATE EXTENSION pg_buffercache")
        self.sql(create or "CREATE TABLE outbox " + COLUMNS.format(key="id"))
        names = ", ".join(tables)
        self.sql(
            f"GRANT SELECT, DELETE ON {names} TO {ROLE};"
            f" CREATE PUBLICATION {self.slot} FOR TABLE {names}"
            " WITH (publish = 'insert', publish_via_partition_root = true)"
        )
        self.configure("source", dsn=cluster.dsn(self.dbname, user=ROLE))

    def start(self, **options):
        """PostgreSQL 14 counts rows late, and the relay would search for them as for new ones."""
        counted = "SELECT sum(n_tup_ins) FROM pg_stat_user_tables WHERE relname <> 'neighbour'"
        wait_until(lambda: self.sql(counted)[0][0] >= self._loaded, 60, "the rows to be counted")
        return super().start(**options)

    def configure(self, section, **values):
        self.relay.config["pipelines"][0][section].update(values)
        self.relay.write_config()

    def write(self, sql, parameters=None):
        """In a session of its own, because the server counts its rows for certain when it ends."""
        with contextlib.closing(self.cluster.connect(self.dbname)) as writer:
            writer.cursor().execute(sql, parameters)

    def load(self, rows, age="0 s", spread="0 s", table="outbox", kind="made"):
        """Rows of 43 to a page; the last one has that age, and the first is `spread` older."""
        self.write(
            f"INSERT INTO {table} (event_type, payload, created_at) SELECT %s, repeat('x', 110),"
            " now() - %s::interval - %s::interval * (1 - i::float8 / %s)"
            " FROM generate_series(1, %s) i",
            (kind, age, spread, rows, rows),
        )
        self._loaded += rows

    def rows(self, where="true", table="outbox"):
        return self.sql(f"SELECT count(*) FROM {table} WHERE {where}")[0][0]

    def pages(self):
        """Of all tables whose names begin with "outbox"."""
        return int(
            self.sql(
                "SELECT sum(pg_relation_size(oid)) / 8192 FROM pg_class"
                " WHERE relname LIKE 'outbox%' AND relkind = 'r'"
            )[0][0]
        )

    def reset(self):
        self.sql("SELECT pg_stat_statements_reset()")

    def total(self, what, where="true"):
        return int(self.sql(f"SELECT coalesce(sum({what}), 0) {_OF_ROLE} AND {where}")[0][0])

    def touched(self, where=_READS_ROWS):
        """Buffers hit or read since reset(), by default by the clean-up in the outbox tables."""
        return self.total("shared_blks_hit + shared_blks_read", where)

    def touched_by_facts(self):
        """In the catalog, for each round."""
        return self.touched(_BEGINS_A_ROUND) // self.rounds()

    def rounds(self):
        return self.total("calls", _BEGINS_A_ROUND)

    def wait_first_round(self, timeout_s=120):
        wait_until(
            lambda: "outbox_cleanup_age_seconds{" in self.relay.get("/metrics")[1],
            timeout_s,
            "the first round",
            0.2,
        )

    def wait_rounds(self, count, meanwhile=lambda: None):
        """Until so many more rounds have begun."""
        end = self.rounds() + count

        def reached():
            meanwhile()
            return self.rounds() >= end

        wait_until(reached, 60 + 10 * count, f"{count} rounds", 0.2)

    def touched_a_round(self, meanwhile=lambda: None):
        self.reset()
        self.wait_rounds(4, meanwhile)
        touched, rounds = self.touched(), self.rounds()
        each = f"SELECT calls, shared_blks_hit + shared_blks_read, left(query, 80) {_OF_ROLE}"
        print(f"{rounds} rounds; calls and pages:", self.sql(f"{each} AND {_READS_ROWS}"))
        return touched / (rounds - 1)

    def cache_neighbour(self, pages):
        """Another table, in the cache as one that the application uses; returns its pages there."""
        self.sql(
            "CREATE TABLE IF NOT EXISTS neighbour AS SELECT repeat('x', 1000)"
            " FROM generate_series(1, %s)",
            (7 * pages,),
        )
        self.sql("CHECKPOINT")
        for _ in range(5):
            self.rows(table="neighbour")
        return self.cached()

    def cached(self):
        return self.sql(
            "SELECT count(*) FROM pg_buffercache"
            " WHERE relfilenode = pg_relation_filenode('neighbour') AND reldatabase ="
            " (SELECT oid FROM pg_database WHERE datname = current_database())"
        )[0][0]
