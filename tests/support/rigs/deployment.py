"""A small production set-up under steady load, on which operations can be carried out.

Two relays run the same four pipelines (both plugins, guarantees and table layouts), with the event
trigger and the clean-up. They reach PostgreSQL through a balancer, over TLS, as a role without
superuser rights whose connection string is in a file.
"""

import contextlib
import itertools
import os
import threading
from dataclasses import dataclass

import psycopg2

from support import cleanup
from support.clients.sql_rows import rows_of
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.changing_outbox import CREATE_PUBLICATION
from support.rigs.relay import Relay, pipeline
from support.rigs.shipped_sql import run_file
from support.servers.certificates import Authority
from support.servers.secure_postgres import SecurePostgres

DATABASE = "shop"
#: Holds the relay's grants; the roles that log in come and go.
GROUP = "relays"
_COLUMNS = """(id uuid NOT NULL DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text, event_type text, payload text, created_at timestamptz NOT NULL DEFAULT now(),
  part int NOT NULL, note text, PRIMARY KEY (id, part))"""
# In the shape that support/audit.py reads. The event type is the pipeline's name.
_ORACLE = """CREATE SCHEMA workload; CREATE TABLE workload.oracle (id uuid, key text, number int,
  event_type text, payload_md5 text, payload_bytes int)"""
_WRITE = """WITH event AS (
  INSERT INTO {table} (aggregate_id, event_type, payload, part)
  VALUES (%(key)s, %(name)s, %(number)s::text, %(part)s) RETURNING *)
INSERT INTO workload.oracle
SELECT id, aggregate_id, %(number)s, event_type, md5(payload), length(payload) FROM event"""
_KEYS = 7
_WRITE_PAUSE_S = 0.2


@dataclass
class Outbox:
    """`name` is that of its schema, pipeline, slot, publication and topic."""

    name: str
    plugin: str
    guarantee: str
    partitioned: bool
    part: int = 0  # Where new rows go.

    @property
    def table(self):
        return f"{self.name}.outbox"

    def create_table(self, number):
        """`number` makes the partition's name unique."""
        sql = f"CREATE TABLE {self.table} {_COLUMNS}"
        if self.partitioned:
            sql += f" PARTITION BY LIST (part); {self.create_partition(self.part, number)}"
        return sql

    def create_partition(self, part, number):
        name = f"{self.name}.leaf_{number}"
        return f"CREATE TABLE {name} PARTITION OF {self.table} FOR VALUES IN ({part})"

    def create_publication(self):
        return CREATE_PUBLICATION.format(slot=self.name, members=f"TABLE {self.table}")


class Deployment(contextlib.ExitStack):
    """Owns PostgreSQL, the balancer, the relays and the load; `kafka` is the caller's."""

    def __init__(self, kafka, replicas):
        super().__init__()
        self.kafka = kafka
        self.numbers = itertools.count(1)
        self.outboxes = [
            Outbox("orders", "pgoutput", "at_least_once", partitioned=False),
            Outbox("payments", "pgoutput", "exactly_once", partitioned=True),
            Outbox("stock", "wal2json", "at_least_once", partitioned=True),
            Outbox("mail", "wal2json", "exactly_once", partitioned=False),
        ]
        self.cluster = self.enter_context(SecurePostgres(Authority()))
        self.balancer = self.enter_context(TcpProxy(self.cluster.port))
        self._dsn_path = os.path.join(cleanup.temporary_directory("outrider-dsn-"), "dsn")
        self._create_objects()
        self.role = self.create_login()
        pipelines = [self._pipeline(outbox, replicas) for outbox in self.outboxes]
        # As in the examples. Otherwise a relay exits when the standby wins a slot and fences it.
        options = {"log_format": "json", "config": {"on_pipeline_failure": "isolate"}}
        self.relays = [self.enter_context(Relay(*pipelines, **options)) for _ in range(2)]
        self._load_ends = threading.Event()
        self._load = threading.Thread(target=self._write, daemon=True)
        self.callback(self._load_ends.set)

    def start(self):
        for relay in self.relays:
            relay.start(timeout_s=180)
        self._load.start()

    def stop_load(self):
        self._load_ends.set()
        self._load.join()

    def sql(self, *statements):
        """Each in a transaction of its own, which waits for no standby."""
        with contextlib.closing(self._connect()) as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return rows_of(cursor)

    def create_login(self):
        """A new role, which the relays use from their next connection on."""
        role = f"relay_{next(self.numbers)}"
        self.sql(f"CREATE ROLE {role} LOGIN REPLICATION PASSWORD '{role}' IN ROLE {GROUP}")
        self.write_dsn(role, role)
        return role

    def write_dsn(self, role, password):
        dsn = self.cluster.encrypted_dsn(DATABASE, role, password, port=self.balancer.port)
        with open(self._dsn_path + ".new", "w", encoding="utf-8") as out:
            out.write(dsn)
        os.chmod(out.name, 0o600)
        os.replace(out.name, self._dsn_path)

    def end_sessions(self):
        """All of the database, the application's too."""
        self.cluster.query(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %s", (DATABASE,)
        )

    def _connect(self):
        connection = self.cluster.connect(DATABASE)
        connection.cursor().execute("SET synchronous_commit = local")
        return connection

    def _create_objects(self):
        self.cluster.create_database(DATABASE)
        self.sql(
            _ORACLE,
            f"CREATE ROLE {GROUP}",
            f"REVOKE CONNECT ON DATABASE {DATABASE} FROM PUBLIC",
            f"GRANT CONNECT ON DATABASE {DATABASE} TO {GROUP}",
            f"ALTER DEFAULT PRIVILEGES GRANT SELECT, DELETE ON TABLES TO {GROUP}",
        )
        self.cluster.install_dead_letters(DATABASE, GROUP)
        for outbox in self.outboxes:
            name = outbox.name
            self.sql(
                f"CREATE SCHEMA {name}; GRANT USAGE ON SCHEMA {name} TO {GROUP}",
                outbox.create_table(next(self.numbers)),
                outbox.create_publication(),
            )
            names = {"slot": name, "publication": name, "schema": name}
            run_file(self.cluster, DATABASE, "event_trigger.sql", **names)
            self.sql(f"SELECT pg_create_logical_replication_slot('{name}', '{outbox.plugin}')")

    def _pipeline(self, outbox, replicas):
        settings = pipeline(
            "${file:" + self._dsn_path + "}",
            self.kafka.bootstrap_servers,
            name=outbox.name,
            slot=outbox.name,
            plugin=outbox.plugin,
            topic=outbox.name,
            tables=[outbox.table],
            source={"create_slot": False, "create_publication": False, "reconnect_max_ms": 2_000},
            kafka={"topics": {"create": True, "partitions": 3, "replication_factor": replicas}},
        )
        return {
            **settings,
            "delivery": {"guarantee": outbox.guarantee},
            "cleanup": {"retention_ms": 60_000},
        }

    def _write(self):
        """One session, so the numbers rise in commit order. A refused event is not repeated."""
        numbers = itertools.count(1)
        while not self._load_ends.wait(_WRITE_PAUSE_S):
            with (
                contextlib.suppress(psycopg2.Error),
                contextlib.closing(self._connect()) as connection,
            ):
                while not self._load_ends.wait(_WRITE_PAUSE_S):
                    for outbox in self.outboxes:
                        number = next(numbers)
                        values = {"key": f"k{number % _KEYS}", "number": number, **vars(outbox)}
                        connection.cursor().execute(_WRITE.format(table=outbox.table), values)
