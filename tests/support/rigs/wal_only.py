"""A pipeline of `init` whose events exist only in the WAL: deleted rows, or logical messages.

Each event's transaction notes its number and its place in the WAL in a ledger, which says what the
last server has committed.
"""

import contextlib
import itertools
import json
import os
import re

import psycopg2

from support.cleanup import wait_until
from support.clients.sql_rows import rows_of
from support.rigs.control import socket_in
from support.rigs.failovers import PATIENCE_S, lsn_number, refused_start, reported_gaps
from support.rigs.neighbours import outrider
from support.rigs.recovering import drop_sql
from support.rigs.relay import EXIT_FATAL, Relay
from support.rigs.rig import first_appearances, merged

MESSAGES = {"outbox": {"tables": [], "messages": {"prefixes": ["outrider"]}}}
NO_RECEIPTS = {"delivery": {"receipts": "off"}}
EXACTLY_ONCE = {"delivery": {"guarantee": "exactly_once"}}
RECREATE = {"delivery": {"on_slot_lost": "recreate"}}
PGOUTPUT = {"source": {"plugin": "pgoutput"}}
WAL2JSON = {"source": {"plugin": "wal2json"}}
RETAINS_WAL = "a new slot keeps later events, and retains WAL"

INSERT = (
    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
    " VALUES ('order', 'k', 'Made', to_jsonb({0}))"
)
_DELETED_ROW = f"{INSERT.format('n')} RETURNING id INTO made; DELETE FROM outbox WHERE id = made"
_MESSAGE = "made := outrider.emit_message('Made', 'k', to_jsonb(n))"
_APPLICATION = """
CREATE TABLE ledger (number int, lsn pg_lsn DEFAULT pg_current_wal_insert_lsn());
CREATE PROCEDURE commit_events(numbers int[]) LANGUAGE plpgsql AS $$
DECLARE n int; made uuid;
BEGIN
  FOREACH n IN ARRAY numbers LOOP
    SET LOCAL enable_seqscan = off;
    {event};
    INSERT INTO ledger VALUES (n);
    COMMIT;
  END LOOP;
END $$"""
_numbers = itertools.count(1)


class WalOnly:
    """The first of `servers` is the primary. `overs` are laid over the configuration."""

    def __init__(self, servers, destination, *overs, init_flags=()):
        self.name = f"wal_only_{os.getpid()}_{next(_numbers)}"
        self.servers, self.cluster, self.destination = servers, servers[0], destination
        self._events = itertools.count()
        self._arrivals = []
        destination.declare(self.name)
        self.pipeline = {
            "name": "orders",
            "source": {"dsn": self.dsn(self.name), "slot": self.name},
            "route": {"topic": self.name},
            **destination.section(self.name),
        }
        if "kafka" in self.pipeline:
            overs = ({"delivery": {"position_topic": f"{self.name}.positions"}}, *overs)
        self.relay, self.partner = Relay(), Relay()
        for over in ({}, *overs):
            self.configure(over)
        self.cluster.query(f"CREATE DATABASE {self.name}")
        self.sql(_APPLICATION.format(event=_MESSAGE if MESSAGES in overs else _DELETED_ROW))
        self.init_text = self.init(*init_flags)

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        for relay in (self.relay, self.partner):
            with contextlib.suppress(FileNotFoundError):
                print(*re.findall(r".* (?:warn|error) .*", relay.log_text())[-25:], sep="\n")
            relay.close()
        self.drop_slot()
        self.destination.delete(self.name)

    def dsn(self, user="postgres"):
        hosts = ",".join(server.host for server in self.servers)
        ports = ",".join(str(server.port) for server in self.servers)
        login = f"dbname={self.name} user={user} target_session_attrs=read-write"
        return f"host={hosts} port={ports} {login}"

    def configure(self, over):
        self.pipeline = merged(self.pipeline, over)
        for relay in (self.relay, self.partner):
            relay.config["pipelines"] = [self.pipeline]
            socket_in(relay)

    def run(self, *words, code=0):
        return outrider(*words, "-c", self.relay.config_path, code=code).stdout

    def init(self, *flags):
        return self.run("init", "--apply", "--role", self.name, "--dsn", self.dsn(), *flags)

    def check(self, number):
        report = json.loads(self.run("doctor", "--json", code=None))
        return next(each for each in report["checks"] if each["number"] == number)

    def sql(self, text):
        with contextlib.closing(self.cluster.connect(self.name)) as connection:
            cursor = connection.cursor()
            cursor.execute(text)
            return rows_of(cursor)

    @contextlib.contextmanager
    def open_transaction(self, statement):
        with contextlib.closing(psycopg2.connect(self.dsn())) as connection:
            connection.cursor().execute(statement)
            yield connection

    # The application and the consumer -------------------------------------------------------------

    def write(self, count, execute=None):
        """Commits a transaction for each event, and returns their numbers."""
        numbers = list(itertools.islice(self._events, count))
        (execute or self.sql)(f"CALL commit_events(ARRAY{numbers})")
        return set(numbers)

    def arrived(self):
        self._arrivals += [int(each.value) for each in self.destination.take(self.name)]
        return first_appearances(self._arrivals)

    def catch_up(self):
        last = self.write(1)
        wait_until(lambda: last <= set(self.arrived()), PATIENCE_S, "the last event", 0.1)

    def start(self):
        """Until an event has arrived and is confirmed."""
        self.relay.start(timeout_s=PATIENCE_S)
        self.catch_up()
        confirmed = (
            f"SELECT FROM pg_replication_slots WHERE slot_name = '{self.name}'"
            " AND confirmed_flush_lsn > (SELECT max(lsn) FROM ledger)"
        )
        wait_until(lambda: self.sql(confirmed), PATIENCE_S, "the confirmation", 0.1)
        return self

    def lost(self, gap=(0, 0)):
        """The committed events that never arrive. They lie in `gap`, and the others in order."""
        self.catch_up()
        arrived = self.arrived()
        assert arrived == sorted(arrived), "events arrived out of order"
        ledger = dict(self.sql("SELECT number, lsn::text FROM ledger ORDER BY 1"))
        lost = ledger.keys() - arrived
        # A commit lies between the places of its own ledger row and of the next one.
        for number, following in itertools.pairwise(ledger):
            inside = gap[0] <= lsn_number(ledger[following]) and lsn_number(ledger[number]) < gap[1]
            assert inside or number not in lost, f"event {number} is lost outside the gap"
        return lost

    # The slot and the operator --------------------------------------------------------------------

    def slot(self):
        """The slot's row as a dict, if it is complete and valid."""
        rows = self.sql(
            f"SELECT to_jsonb(s) FROM pg_replication_slots s WHERE slot_name = '{self.name}'"
            " AND wal_status <> 'lost' AND confirmed_flush_lsn IS NOT NULL"
        )
        return rows[0][0] if rows else None

    def drop_slot(self):
        self.sql(drop_sql(self.name))

    def invalidate_slot(self):
        """No relay may be reading. Afterwards the limit is one that no test reaches."""
        self.sql(f"SELECT pg_terminate_backend({self.slot()['active_pid'] or 'NULL'})")
        self.cluster.set("max_slot_wal_keep_size", "0")

        def is_lost():
            self.sql("SELECT pg_logical_emit_message(true, 'noise', ''), pg_switch_wal()")
            self.sql("CHECKPOINT")
            return not self.slot()

        wait_until(is_lost, PATIENCE_S, "the slot to be invalidated")
        self.cluster.set("max_slot_wal_keep_size", "1GB")

    def fail_over(self):
        self.cluster.kill()
        self.cluster = self.servers[1]
        self.cluster.promote()

    def stops(self):
        assert self.relay.wait(PATIENCE_S) == EXIT_FATAL
        return self.relay.log_text()

    def repair(self):
        """A further start stops too, and then a person comes. Returns the events that are lost."""
        log = refused_start(self.relay)
        assert RETAINS_WAL in log
        self.configure(RECREATE)
        self.relay.start(timeout_s=PATIENCE_S)
        lost = self.lost(reported_gaps(log)[-1])
        assert json.loads(self.run("status", "--json", code=None))["pipelines"][0]["gaps"]
        return lost
