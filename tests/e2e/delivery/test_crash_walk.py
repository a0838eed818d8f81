"""Every crash point from the application's transaction to the effect in a consumer: exactly once.

An event goes from outrider.emit() through a relay and a topic
to a consumer with an inbox, whose effect is a row without a unique column.
docs/reference/delivery.md promises that effect once for these crashes, each with its test:

- The application, before its commit: no record is sent.
  `application_dies_before_its_commit`
- The application, the relay and the server, after the commit: the relay reads the row later.
  `application_and_server_die_after_the_commit_before_the_relay_has_it`
- The broker: the relay's idempotent producer retries.
  `broker_dies_and_comes_back`
- The relay, after sending and before confirming: the inbox skips the duplicate.
  `relay_dies_after_the_record_is_in_kafka_before_it_is_noted`
- The consumer, during its work: the work is rolled back and done again.
  `consumer_dies_in_the_middle_of_its_work`
- The consumer, before committing its offset: the inbox skips the duplicate.
  `consumer_dies_after_its_effect_before_its_offset`
"""

import re

import psycopg2
import pytest

from support.cleanup import wait_until
from support.clients.inbox import EFFECTS, InboxConsumer
from support.rigs.polled import POLLING
from support.rigs.shipped_sql import run_file

#: What the relay's configuration says in each mode.
MODES = {"wal": {}, "polling": POLLING["source"]}


class Walk:
    """One rig with the shipped tables, and a consumer."""

    def __init__(self, rig, mode):
        self.mode = mode
        self.r = rig(table=None, over={"source": MODES[mode]})
        for file in ("outbox_table.sql", "emit.sql", "inbox.sql"):
            run_file(self.r.cluster, self.r.dbname, file, polling="on")
        if mode == "polling":
            run_file(self.r.cluster, self.r.dbname, "outbox_notify.sql")
        self.r.sql(EFFECTS)
        self.consumer = InboxConsumer(
            self.r.cluster.dsn(self.r.dbname), self.r.kafka.bootstrap_servers, self.r.topic,
            consumer=self.r.topic, auto_commit_interval_ms=600_000)

    def emit(self, number, connection=None):
        """In a transaction of its own, unless a connection is in one."""
        with (connection or self.r.connection).cursor() as cursor:
            cursor.execute("SELECT outrider.emit('made', 'k', %s::jsonb)::text", (str(number),))
            return cursor.fetchone()[0]

    def delay_what_follows_the_record(self):
        """The relay gets a record acknowledged, but does not get to confirm or mark it."""
        if self.mode == "wal":
            self.r.pipeline["source"].update(
                confirm_interval_ms=600_000, status_interval_ms=600_000,
                wal_sender_timeout_ms=1_800_000)
            self.r.relay.write_config()
        else:
            self.r.sql("SELECT pg_advisory_lock(1)")
            self.r.sql("CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS"
                       " $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END $$;"
                       " CREATE TRIGGER wait"
                       " BEFORE UPDATE ON outbox FOR EACH ROW EXECUTE FUNCTION wait()")

    def effects(self):
        return [int(payload) for (payload,) in
                self.r.sql("SELECT payload FROM effects ORDER BY number")]

    def expect(self, *numbers):
        """These effects and no other, in order; then one event more, behind which no repeat can hide."""
        last = max(numbers, default=0) + 1_000
        self.emit(last)
        try:
            wait_until(lambda: last in self.effects(), 40, f"the effect of {last}")
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {self.effects()}\n{self.r.relay.log_text()[-2000:]}\n"
                               + self.consumer.log_text()) from None
        assert self.effects() == [*numbers, last]


@pytest.fixture(params=MODES)
def walk(request, rig):
    made = []

    def make():
        made.append(Walk(rig, request.param))
        return made[-1]

    yield make
    for one in made:
        one.consumer.kill()


def test_application_dies_before_its_commit(walk):
    w = walk()
    w.r.start()
    w.consumer.start()
    application = w.r.cluster.connect(w.r.dbname, autocommit=False)
    w.emit(1, application)
    w.r.sql("SELECT pg_terminate_backend(%s)", (application.get_backend_pid(),))
    with pytest.raises(psycopg2.Error):
        application.commit()
    w.emit(2)
    w.expect(2)


def test_application_and_server_die_after_the_commit_before_the_relay_has_it(walk):
    w = walk()
    w.r.start()
    w.r.relay.kill()
    w.emit(1)
    w.r.cluster.kill()
    w.r.cluster.start()
    w.r.reconnect()
    w.r.relay.start()
    w.consumer.start()
    w.expect(1)


def test_relay_dies_after_the_record_is_in_kafka_before_it_is_noted(walk):
    w = walk()
    w.delay_what_follows_the_record()
    w.consumer.start()
    w.r.start()
    event = w.emit(1)
    w.r.records(1)
    marking = "FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
    if w.mode == "polling":
        wait_until(lambda: w.r.sql("SELECT pid " + marking), 20, "the mark to wait")
    w.r.relay.kill()
    # The dead relay's session would still commit the mark if it got the lock.
    w.r.sql("SELECT pg_terminate_backend(pid, 10000) " + marking)
    w.r.sql("SELECT pg_advisory_unlock_all()")
    w.r.relay.start()
    w.expect(1)
    ids = [record.header("id").decode() for record in w.r.records()]
    assert ids.count(event) == 2, "the crash point was missed: nothing was repeated"


def test_broker_dies_and_comes_back(walk):
    w = walk()
    w.r.start()
    w.consumer.start()
    w.emit(1)
    w.r.records(1)
    w.r.kafka.kill()
    w.emit(2)
    w.emit(3)
    w.r.kafka.start()
    w.expect(1, 2, 3)


def test_consumer_dies_in_the_middle_of_its_work(walk):
    w = walk()
    w.r.start()
    w.consumer.start()
    with w.r.cluster.connect(w.r.dbname, autocommit=False) as held, held.cursor() as cursor:
        cursor.execute("LOCK TABLE effects IN SHARE MODE")
        w.emit(1)
        wait_until(lambda: w.r.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), 20,
                   "the consumer in the middle of event 1")
        w.consumer.kill()
    held.close()
    w.consumer.start()
    w.expect(1)


def test_consumer_dies_after_its_effect_before_its_offset(walk):
    w = walk()
    w.r.start()
    w.consumer.start()
    first, second = w.emit(1), w.emit(2)
    wait_until(lambda: w.effects() == [1, 2], 20, "both effects")
    w.consumer.kill()
    # The record does come again: without its id in the inbox it has its effect once more.
    w.r.sql("DELETE FROM outrider.processed_events WHERE event_id = %s", (second,))
    w.consumer.start()
    w.expect(1, 2, 2)
    assert first != second


def test_every_crash_point_is_in_the_list_above():
    rows = re.findall(r"^  `(\w+)`$", __doc__, flags=re.M)
    assert sorted(rows) == sorted(name[5:] for name, test in globals().items()
                                  if name.startswith("test_") and "walk" in
                                  test.__code__.co_varnames)
