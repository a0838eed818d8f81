"""A bank whose relays recover a lost slot: the table and role of `init`, two relays, the clean-up.

Each event's transaction locks its account and notes the event in a ledger, which nothing deletes.
So the ledger of the last server says which events are owed, and in which order.
"""

import collections
import contextlib
import itertools
import os
import random
import threading
import time

import psycopg2

from support.cleanup import wait_until
from support.clients.sql_rows import rows_of
from support.rigs.control import socket_in
from support.rigs.neighbours import outrider
from support.rigs.receipts import status_of
from support.rigs.relay import Relay
from support.rigs.rig import merged
from support.servers.webhook_receiver import WebhookDestination

PATIENCE_S = 120
KEYS = 10
SENDING = {"delivery": {"on_missed_rows": "send"}}
_numbers = itertools.count(1)

_TABLES = f"""
CREATE TABLE accounts (key int PRIMARY KEY, version int NOT NULL DEFAULT 0);
INSERT INTO accounts SELECT generate_series(0, {KEYS - 1});
CREATE TABLE ledger (token int PRIMARY KEY, key int, version int, id uuid, created_at timestamptz);
CREATE FUNCTION book(token int, account int) RETURNS void LANGUAGE plpgsql AS $$
DECLARE next int; event outbox;
BEGIN
  UPDATE accounts SET version = version + 1 WHERE key = account RETURNING version INTO next;
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
    VALUES ('account', account, 'Booked', to_jsonb(token)) RETURNING * INTO event;
  INSERT INTO ledger VALUES (token, account, next, event.id, event.created_at);
END $$"""

_SEIZE = """DO $$ BEGIN
  WHILE EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '{slot}') LOOP
    BEGIN
      PERFORM pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = '{slot}';
      PERFORM {action};
      EXIT;
    EXCEPTION WHEN object_in_use OR undefined_object THEN PERFORM pg_sleep(0.002);
    END;
  END LOOP;
END $$"""


def drop_sql(slot):
    """Drops the slot under a relay that keeps reconnecting."""
    return _SEIZE.format(slot=slot, action=f"pg_drop_replication_slot('{slot}')")


def advance_sql(slot):
    action = f"pg_replication_slot_advance('{slot}', pg_current_wal_lsn())"
    return _SEIZE.format(slot=slot, action=action)


class EveryRequest(WebhookDestination):
    """Keeps the repeats that a receiver would drop by their id."""

    def take(self, topic):
        events = enumerate(self.receiver.accepted())
        fresh = {n: each for n, each in events if each.topic == topic and n not in self._taken}
        self._taken.update(fresh)
        return list(fresh.values())


class Bank:
    """`server` has the host and port, or several, that lead to the present primary."""

    def __init__(self, server, destination, *overs, wait_for_replay=lambda: None, init_flags=()):
        self.name = f"bank_{os.getpid()}_{next(_numbers)}"
        self.server, self.destination = server, destination
        self.arrivals = []
        self._tokens = itertools.count()
        self._writers = []
        self._writing = threading.Event()
        destination.declare(self.name)
        own = {"slot": self.name, "watch_interval_ms": 200, "reconnect_max_ms": 500}
        self.pipeline = {
            "name": "bank",
            "source": {"dsn": self.dsn(self.name), **own},
            "route": {"topic": self.name},
            "cleanup": {"retention_ms": 2_000},
            **SENDING,
            **destination.section(self.name),
        }
        if "kafka" in self.pipeline:  # An open transaction there would hold up other pipelines.
            overs = ({"delivery": {"position_topic": f"{self.name}.positions"}}, *overs)
        for over in overs:
            self.pipeline = merged(self.pipeline, over)
        self.relays = [Relay(self.pipeline, env=getattr(destination, "env", {})) for _ in range(2)]
        for relay in self.relays:
            socket_in(relay)
        self.sql(f"CREATE DATABASE {self.name}", dbname="postgres")
        wait_for_replay()
        as_admin = ("--role", self.name, "--dsn", self.dsn())
        self.init_output = self.run("init", "--apply", *as_admin, *init_flags).stdout
        self.sql(_TABLES)
        wait_for_replay()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_unused):
        self.stop_writers()
        if failure:
            self.print_logs()
        for relay in self.relays:
            relay.close()
        self.destination.delete(self.name)

    def print_logs(self):
        for relay in self.relays:
            with contextlib.suppress(FileNotFoundError):
                print(f"--- a relay of {self.name}\n{relay.log_text()[-12_000:]}")

    def dsn(self, user="postgres", dbname=None):
        return f"{self.server} dbname={dbname or self.name} user={user}"

    def sql(self, text, dbname=None):
        with contextlib.closing(psycopg2.connect(self.dsn(dbname=dbname))) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(text)
            return rows_of(cursor)

    def run(self, *words, code=0):
        return outrider(*words, "-c", self.relays[0].config_path, code=code)

    def start(self):
        """Also starts again a relay that has ended, as a supervisor would."""
        for relay in self.relays:
            if not relay.running():
                relay.start(wait_ready=False)
        return self

    def start_writers(self):
        self._writing.set()
        self._writers = [threading.Thread(target=self._write, args=(n,)) for n in range(3)]
        for writer in self._writers:
            writer.start()
        return self

    def stop_writers(self):
        self._writing.clear()
        for writer in self._writers:
            writer.join()

    def _write(self, seed):
        """A transaction waits before it locks, so that now() is not in the order of the commits."""
        chance = random.Random(seed)
        while self._writing.is_set():
            time.sleep(0.05)
            with (
                contextlib.suppress(psycopg2.Error),
                contextlib.closing(psycopg2.connect(self.dsn(), connect_timeout=2)) as connection,
            ):
                connection.autocommit = True
                while self._writing.is_set():
                    connection.cursor().execute(
                        "SELECT pg_sleep(%s); SELECT book(%s, %s)",
                        (chance.random() * 0.2, next(self._tokens), chance.randrange(KEYS)),
                    )

    def burst(self, count):
        """Returns the SQL of one transaction with so many events."""
        tokens = ",".join(map(str, itertools.islice(self._tokens, count)))
        return (
            "SELECT FROM accounts ORDER BY key FOR UPDATE;"
            f" SELECT book(token, token % {KEYS}) FROM unnest(ARRAY[{tokens}]) token"
        )

    def booked(self):
        return {token for (token,) in self.sql("SELECT token FROM ledger")}

    def wait_booked(self, more):
        goal = len(self.booked()) + more
        wait_until(lambda: len(self.booked()) >= goal, PATIENCE_S, "the writers", 0.1)

    def receipted(self):
        rows = self.sql(
            "SELECT token FROM ledger JOIN (SELECT unnest(hashes) FROM outrider.receipts) r (hash)"
            " ON hash = hashtextextended(id::text, (date_part('epoch', created_at) * 1e6)::bigint)"
        )
        return {token for (token,) in rows}

    def arrived(self):
        self.arrivals += [int(each.value) for each in self.destination.take(self.name)]
        return collections.Counter(self.arrivals)

    def exit_codes(self):
        return [relay.exit_code() for relay in self.relays if not relay.running()]

    def catch_up(self):
        """Until all that is booked by now has arrived. No relay may end meanwhile."""
        owed = self.booked()
        wait_until(
            lambda: self.exit_codes() or owed <= self.arrived().keys(), PATIENCE_S, "events", 0.2
        )
        assert not self.exit_codes(), f"relays ended with {self.exit_codes()}"
        return self

    def recoveries(self):
        return sum(relay.log_text().count("the recovery is complete") for relay in self.relays)

    def assert_in_order(self):
        """The first arrivals of each key are its events from the first on, without a hole."""
        self.arrived()
        ledger = {row[0]: row[1:] for row in self.sql("SELECT token, key, version FROM ledger")}
        versions = collections.Counter()
        for key, version in filter(None, map(ledger.get, dict.fromkeys(self.arrivals))):
            versions[key] += 1
            assert version == versions[key], f"key {key}: {version} came as {versions[key]}"

    def audit(self):
        """None is lost or out of order, and no row or gap stays. Returns the number of repeats."""
        self.stop_writers()
        self.catch_up().assert_in_order()
        wait_until(lambda: not self.sql("SELECT 1 FROM outbox"), PATIENCE_S, "the clean-up", 0.3)
        for relay in self.relays:
            relay.wait_ready(PATIENCE_S)
            wait_until(lambda r=relay: not status_of(r)["gaps"], PATIENCE_S, "no gap", 0.3)
        counts = self.arrived()
        return counts.total() - len(counts)
