"""Relays that are held up in the middle of their work, with the table and role that `init` gives.

An *activity* is what the active relay does, and a *state* is why it gets no further. All timeouts
are the defaults, unless a test overrides them.
"""

import contextlib
import itertools
import json
import os
import threading
import time

import psycopg2

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.clients.sql_rows import rows_of
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.control import obeyed, socket_in
from support.rigs.neighbours import outrider
from support.rigs.receipts import status_of
from support.rigs.relay import EXIT_FATAL, Relay
from support.rigs.rig import first_appearances, merged

PATIENCE_S = 120
KEYS = 8
#: Five pages of a snapshot, and more than the buffers of a socket take.
BACKLOG = 5_000
_FILLER_BYTES = 4_000
_numbers = itertools.count(1)

ACTIVITIES = {
    "streaming": {"delivery": {"on_missed_rows": "send"}},
    "snapshot": {"source": {"snapshot": "initial"}},
    "recovery": {"delivery": {"on_missed_rows": "send"}},
    "polling": {"source": {"mode": "polling"}},
}


def address_of(cluster):
    return f"host={cluster.host} port={cluster.port}"


class WaitingRelays:
    """`server` has the host and port, or several, that lead to the primary."""

    def __init__(self, server, kafka, activity="streaming", over=None):
        self.name = f"waiting_{os.getpid()}_{next(_numbers)}"
        self.server = self.source = server
        self.activity = activity
        self.written = 0
        self._kafka = kafka
        self._released = threading.Event()
        self.proxy = KafkaProxy(kafka.bootstrap_servers)
        kafka.create_topics(self.name, partitions=1)
        pipeline = {
            "name": "shop",
            "source": {"dsn": self.dsn(self.name), "slot": self.name},
            "route": {"topic": self.name},
            "delivery": {"position_topic": f"{self.name}.positions"},
            "limits": {"in_flight_bytes_max": 500_000},
            "kafka": {
                "bootstrap_servers": self.proxy.bootstrap_servers,
                "properties": {"reconnect.backoff.max.ms": "1000"},
            },
        }
        self.first, self.second = self.relays = [Relay(pipeline) for _ in range(2)]
        self.configure(merged(ACTIVITIES[activity], over or {}))
        self.sql(f"CREATE DATABASE {self.name}", dbname="postgres")

    def __enter__(self):
        return self

    def __exit__(self, failure, *_unused):
        self._released.set()
        for relay in self.relays:
            if failure and os.path.exists(relay.log_path):
                print(f"--- a relay of {self.name}\n{relay.log_text()[-6_000:]}")
            relay.close()
        self.proxy.close()
        self._kafka.delete_topics(self.name)

    # Setting up -------------------------------------------------------------------------------

    def configure(self, over):
        for relay in self.relays:
            relay.config["pipelines"] = [merged(relay.config["pipelines"][0], over)]
            socket_in(relay)

    def run(self, *words, code=0):
        return outrider(*words, "-c", self.first.config_path, code=code).stdout

    def init(self, *flags):
        return self.run("init", "--apply", "--role", self.name, "--dsn", self.dsn(), *flags)

    def init_on_standby(self, standby):
        """Follows "Reading from a standby server" of the manual."""
        self.configure({"delivery": {"receipts": "off", "on_missed_rows": "report"}})
        self.init()
        self.drop_slot()
        standby.wait_replayed()
        self.source = address_of(standby)
        source = {"dsn": self.dsn(self.name, server=self.source), "create_slot": True}
        self.configure({"source": source, "dead_letters": {"dsn": self.dsn(self.name)}})
        self.first.start(wait_ready=False)

        def is_ready():
            self.sql("SELECT pg_log_standby_snapshot()")
            return self.first.ready()

        wait_until(is_ready, PATIENCE_S, "a slot on the standby", 0.3)

    # The database -----------------------------------------------------------------------------

    def dsn(self, user="postgres", dbname=None, server=None):
        return f"{server or self.server} dbname={dbname or self.name} user={user}"

    def sql(self, text, **where):
        with contextlib.closing(psycopg2.connect(self.dsn(**where))) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(text)
            return rows_of(cursor)

    def write(self, count, filler=_FILLER_BYTES):
        """The ids grow, so that a snapshot keeps the order too."""
        self.sql(
            "INSERT INTO outbox (id, aggregate_type, aggregate_id, event_type, payload) SELECT"
            f" lpad(to_hex(n), 32, '0')::uuid, 'order', n % {KEYS}, 'made', jsonb_build_array(n,"
            f" repeat('x', {filler})) FROM generate_series({self.written + 1},"
            f" {self.written + count}) n"
        )
        self.written += count

    def drop_slot(self):
        wait_until(lambda: self.sender() is None, PATIENCE_S, "the slot to be free")
        self.sql(f"SELECT pg_drop_replication_slot('{self.name}')")

    def sender(self, column="pid"):
        """A column of the WAL sender's row in pg_stat_activity."""
        rows = self.sql(
            f"SELECT {column} FROM pg_stat_activity JOIN pg_replication_slots ON pid = active_pid"
            f" WHERE slot_name = '{self.name}'",
            server=self.source,
        )
        return rows[0][0] if rows else None

    def sessions(self, application, condition="true"):
        return self.sql(
            f"SELECT pid FROM pg_stat_activity WHERE usename = '{self.name}'"
            f" AND application_name = 'outrider_{application}' AND {condition}"
        )

    # Holding the relay up ---------------------------------------------------------------------

    def hold(self, state):
        """Begins the activity, and leaves the first relay in that state in the middle of it.

        The states are "unacknowledged", "paused", "broker down", and "frozen" beside a partner.
        """
        self._begin_activity()
        if state == "paused":
            obeyed(self.first, "pause")
            self._released.set()
        if self.activity != "polling":
            self.fill_socket()
        if state == "broker down":
            self.proxy.script = lambda _request: Action(drop_request=True)
            self.proxy.cut()
        if state == "frozen":
            self.second.start(timeout_s=PATIENCE_S)
            self.freeze(within_page=self.activity in ("snapshot", "recovery"))
        return self

    def withhold_acknowledgements(self):
        """Returns an Event that is set once records wait for theirs."""
        reached = threading.Event()
        self._released.clear()

        def script(request):
            if request.topic != self.name:
                return None
            reached.set()
            return Action(hold=self._released)

        self.proxy.script = script
        return reached

    def _begin_activity(self):
        if self.activity != "snapshot":
            self._start_first()
            self.first.wait_ready(PATIENCE_S)
            self.write(1)
            self.wait_delivered()
        if self.activity == "recovery":
            self.first.stop()
            self.drop_slot()
        reached = self.withhold_acknowledgements()
        self.write(BACKLOG)
        self._start_first()
        assert reached.wait(PATIENCE_S), "the relay has sent nothing"

    def _start_first(self):
        if not self.first.running():
            self.first.start(wait_ready=False)

    def fill_socket(self):
        def stays_full():
            time.sleep(0.2)
            return self.sender("lower(wait_event)") == "walsenderwritedata"

        def is_full():
            if self.sender("lower(wait_event)") == "walsenderwaitforwal":
                self.write(BACKLOG // 2)
            return all(stays_full() for _sample in range(3))

        wait_until(is_full, PATIENCE_S, "the WAL sender's socket to be full")

    def freeze(self, within_page):
        """A lock holds the next page back until the relay is frozen, so that it never reads it."""
        with contextlib.closing(psycopg2.connect(self.dsn())) as connection:
            if within_page:
                connection.cursor().execute("LOCK TABLE outbox")
                self._released.set()
                waits = "wait_event_type = 'Lock'"
                wait_until(lambda: self.sessions("snapshot", waits), PATIENCE_S, "the next page")
            self.first.freeze()
        self._released.set()

    def release(self):
        self.proxy.script = None
        self._released.set()
        if self.first.running():
            self.first.thaw()
            self.run("resume", code=None)

    # The outcome ------------------------------------------------------------------------------

    def arrived(self):
        records = Consumer(self._kafka.bootstrap_servers).stream(self.name)
        return [json.loads(record.value)[0] for record in records]

    def _has_all(self):
        is_possible = self._kafka.count(self.name) >= self.written
        return is_possible and len(set(self.arrived())) == self.written

    def wait_delivered(self):
        """Until every event has arrived, in the order of its key. Returns the number of repeats."""
        wait_until(self._has_all, PATIENCE_S, f"{self.written} events", 0.5)
        arrived = self.arrived()
        for key in range(KEYS):
            of_key = [number for number in first_appearances(arrived) if number % KEYS == key]
            assert of_key == sorted(of_key), f"key {key} is out of order"
        return len(arrived) - self.written

    def wait_reported_lost(self):
        """Until a relay has stopped, and says that events may be missing."""

        def stopped():
            return [relay for relay in self.relays if relay.exit_code() == EXIT_FATAL]

        relay, *_others = wait_until(stopped, PATIENCE_S, "a stop for the lost slot", 0.2)
        told = outrider("status", "-c", relay.config_path, code=None)
        assert "EVENTS MAY BE MISSING" in told.stdout + told.stderr, told

    def recent_codes(self):
        return {error["code"] for error in status_of(self.first)["recent_errors"]}
