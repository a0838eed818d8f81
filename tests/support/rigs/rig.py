"""What most end-to-end tests need: a database with an outbox, a topic and a relay between them.

Rig keeps the names together and gives the verbs of a test: insert rows, wait for records, read them
back, look at the slot. Each rig has a database, a slot and a topic of its own; close() ends the
relay and drops slot and database (which are slow to remove once they are cold).
"""

import collections
import contextlib
import copy
import itertools
import os
import re

import psycopg2

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.clients.sql_rows import rows_of
from support.unique_numbers import unique_numbers
from support.rigs.installation import (ASK_FOR_RECEIPTS, INIT, NO_RECEIPTS, create_outbox,
                                       create_receipt_tables)
from support.rigs.relay import EXIT_OK, Relay, pipeline
from support.servers import newest_postgres

# A test that runs alone gets names as long as in a whole run, and so the same allocations.
_numbers = unique_numbers(101)

# The first `count` records of read(), which a test has seen while the relay was that process.
_Expected = collections.namedtuple("_Expected", "count read process")

# A test names only the columns that it is about, and may give them any value.
_LENIENT = """
ALTER TABLE {table} ALTER payload TYPE {payload} USING NULL,
  ALTER aggregate_type SET DEFAULT 'order', ALTER aggregate_type DROP NOT NULL,
  ALTER aggregate_id SET DEFAULT 'k', ALTER aggregate_id DROP NOT NULL,
  ALTER event_type SET DEFAULT 'made', ALTER event_type DROP NOT NULL
"""
#: An application's own table, for tests that make theirs. It has no time, and so no receipts.
OUTBOX = """
CREATE TABLE {table} (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload {payload})
"""


def merged(base, over):
    """over laid over base, key by key and level by level.

    The result shares nothing with either, because tests change their pipeline in place.
    """
    result = copy.deepcopy(base)
    for name, value in copy.deepcopy(over).items():
        if isinstance(value, dict) and isinstance(result.get(name), dict):
            value = merged(result[name], value)
        result[name] = value
    return result


class Rig:
    """`over` is laid over the pipeline's configuration, `relay` goes to Relay.

    The table and the receipts are those that `init` gives, unless `setup` says otherwise (see
    installation.py). With table=None the test makes the table.
    With `tell` close() prints what the relay complained of: pytest shows it when the test fails.
    """

    runs_init = False  # A subclass that runs `init` leaves the receipts to it.
    _expected = None

    def __init__(self, cluster, kafka, *, plugin="pgoutput", payload="text", partitions=1,
                 table="public.outbox", port=None, create_topic=True, over=None, tell=False,
                 setup=INIT, **relay):
        newest_postgres.skip_without(plugin)
        number = next(_numbers)
        self.cluster = cluster
        self.kafka = kafka
        self.dbname = f"rig_{number}"
        self.slot = f"rig_{number}"
        self.topic = f"rig-{os.getpid()}-{number}"
        polls = (over or {}).get("source", {}).get("mode") == "polling"
        has_receipts = setup != NO_RECEIPTS and not self.runs_init and not polls
        self._create_database(table, payload, setup, has_receipts)
        self.connection = cluster.connect(self.dbname)
        sink = self._open_sink(create_topic, partitions)
        dsn = cluster.dsn(self.dbname)
        if port:
            dsn = dsn.replace(f"port={cluster.port}", f"port={port}")
        self.pipeline = merged(
            pipeline(dsn, **sink, slot=self.slot, plugin=plugin,
                     topic=self.topic, tables=[table or "public.outbox"],
                     source={"reconnect_first_ms": 20, "reconnect_max_ms": 400}),
            over or {})
        if has_receipts:
            self.sql(ASK_FOR_RECEIPTS, (self.pipeline["source"]["slot"],))
        self._relay_options = relay
        self._tell = tell
        self.relay = self.another_relay()

    def _create_database(self, table, payload, setup, has_receipts):
        def fill(dbname):
            if table:
                create_outbox(self.cluster, dbname, table, setup)
                self.cluster.query(_LENIENT.format(table=table, payload=payload), dbname=dbname)
            if has_receipts:
                # A template must not depend on a role, which a test may want to drop.
                create_receipt_tables(self.cluster, dbname, role="")

        contents = repr((table, payload, setup, has_receipts))
        self.cluster.create_filled_database(self.dbname, contents, fill)

    def _open_sink(self, create_topic, partitions):
        """Make the topic; returns the arguments of pipeline() that lead to it."""
        self.consumer = Consumer(self.kafka.bootstrap_servers)
        if create_topic:
            self.kafka.create_topics(self.topic, partitions=partitions)
        return {"bootstrap_servers": self.kafka.bootstrap_servers}

    def another_relay(self, **options):
        """A second process of the same configuration: a standby."""
        return Relay(self.pipeline, **{**self._relay_options, **options})

    def start(self, **options):
        self.relay.start(**options)
        return self

    def close(self):
        try:
            self._check_for_late_repeats()
        finally:
            self._clear_away()

    def _clear_away(self):
        if self._tell and os.path.exists(self.relay.log_path):
            print("\n".join(line for line in self.relay.log_text().splitlines()
                            if re.search(r" (warn|error) ", line)))
        if self.pipeline.get("delivery", {}).get("guarantee") == "exactly_once":
            # A killed relay may leave a transaction open on the position topic, which the next
            # tests share and would have to wait out.
            with contextlib.suppress(TimeoutError):
                self.relay.stop(timeout_s=5)
        self.relay.close()
        try:
            self.connection.close()
            if self.cluster.running():
                self.drop_slot()
                self.cluster.drop_database(self.dbname)
        except psycopg2.Error as error:
            print(f"database {self.dbname} is left behind: {error}")

    # The database -----------------------------------------------------------------------------

    def sql(self, text, parameters=None):
        """One statement (or several) in its own transaction; rows if there are any."""
        with self.connection.cursor() as cursor:
            cursor.execute(text, parameters)
            return rows_of(cursor)

    def reconnect(self):
        """After the server was away."""
        self.connection.close()
        self.connection = self.cluster.connect(self.dbname)

    def insert(self, *payloads, key="k"):
        """One row and one transaction for each."""
        for payload in payloads:
            self.sql("INSERT INTO outbox (aggregate_id, payload) VALUES (%s, %s)", (key, payload))

    def numbers(self, count, start=1, keys=1, filler=0):
        """One transaction of so many rows with payload "number" (and filler behind a blank)."""
        tail = f" || ' ' || repeat('x', {filler})" if filler else ""
        self.sql(f"INSERT INTO outbox (aggregate_id, payload) SELECT 'k' || (i %% {keys}),"
                 f" i::text{tail} FROM generate_series(%s, %s) AS i", (start, start + count - 1))

    def singles(self, count, start=1, keys=1, filler=0):
        """So many transactions of one row."""
        tail = f" || ' ' || repeat('x', {filler})" if filler else ""
        self.sql(f"DO $body$ BEGIN FOR i IN {start}..{start + count - 1} LOOP"
                 f" INSERT INTO outbox (aggregate_id, payload) VALUES ('k' || (i % {keys}),"
                 f" i::text{tail}); COMMIT; END LOOP; END $body$")

    def slot_state(self):
        return self.cluster.slot(self.slot)

    def wait_confirmed(self, timeout_s=15):
        """Until the slot's confirmed position has passed everything written so far."""
        ((target,),) = self.cluster.observe("SELECT pg_current_wal_insert_lsn()::text")
        # What an open transaction has written is flushed, and so sent, only behind a commit.
        self.cluster.query("SELECT pg_current_xact_id()")

        def reached():
            if self.relay.exit_code() is not None:
                raise RuntimeError(f"the relay ended\n{self.relay.log_text()[-3000:]}")
            rows = self.cluster.observe(
                "SELECT confirmed_flush_lsn::text FROM pg_replication_slots"
                " WHERE slot_name = %s AND confirmed_flush_lsn >= %s::pg_lsn",
                (self.slot, target))
            return rows[0][0] if rows else None

        return wait_until(reached, timeout_s, f"slot {self.slot} to reach {target}")

    def hold_restart_lsn(self):
        """Opens a transaction, which ends with the rig. Without one, the background writer's record
        may let restart_lsn pass the relay's position, and an advanced slot looks recreated."""
        self._holder = self.cluster.connect(self.dbname, autocommit=False)
        self._holder.cursor().execute("SELECT pg_logical_emit_message(true, 'holder', '')")

    def drop_slot(self):
        def dropped():
            state = self.slot_state()
            if state is None:
                return True
            if not state["active"]:
                self.cluster.query("SELECT pg_drop_replication_slot(%s)", (self.slot,))
                return True
            self.cluster.query("SELECT pg_terminate_backend(%s)", (state["active_pid"],))
            return False

        wait_until(dropped, 10, f"slot {self.slot} to be free")

    # The topic --------------------------------------------------------------------------------

    def records(self, count=None, timeout_s=30):
        """All records there are, after at least `count` are."""
        if count is not None:
            try:
                return self.consumer.read_until(self.topic, count, timeout_s)
            except TimeoutError as error:
                raise TimeoutError(f"{error}\n{self.relay.log_text()[-3000:]}") from None
        return self.consumer.read(self.topic)

    def values(self, count=None, timeout_s=30):
        """Payloads as text (None for null), up to a blank."""
        return [None if record.value is None else record.value.split(b" ")[0].decode()
                for record in self.records(count, timeout_s)]

    def expect(self, values, timeout_s=30):
        """Exactly these payloads in this order. close() checks that none of them came again."""
        values = [str(value) for value in values]
        seen = self.values(len(values), timeout_s)
        assert seen == values, f"{len(seen)} records, {len(values)} expected: {difference(seen, values)}"
        self.expect_no_repeat(len(values), self.records)

    def expect_no_repeat(self, count, read):
        """At close(), no record of read() may repeat one of its first `count`."""
        if count:
            self._expected = _Expected(count, read, self.relay.process)

    def _sink_runs(self):
        return self.kafka.running()

    def _check_for_late_repeats(self):
        expected, self._expected = self._expected, None
        if expected is None or not self._sink_runs():
            return
        # The contract allows repeats after a crash or a forced stop.
        if expected.process is not None and expected.process.poll() not in (None, EXIT_OK):
            return
        if self.relay.running() and self.relay.ready():
            with contextlib.suppress(TimeoutError):
                self.relay.stop(timeout_s=5)  # What it has in flight arrives first.
        events = [(record.value, repr(record.headers)) for record in expected.read()]
        first = set(events[:expected.count])
        repeats = [event for event in events[expected.count:] if event in first]
        assert not repeats, f"{len(repeats)} expected records came again: {repeats[0]!r:.300}"


def difference(seen, wanted):
    """The first place where two lists differ."""
    for at, (left, right) in enumerate(itertools.zip_longest(seen, wanted)):
        if left != right:
            return f"at {at}: {left!r}, not {right!r}"
    return "none"


def first_appearances(values):
    """The list without repeats."""
    return list(dict.fromkeys(values))
