"""The example's account service in two processes behind a relay, and what it should have booked.

The service has a server of its own, which one process reaches through PgBouncer. Two more producers
have serial ids and topics of their own, to which they send records like a relay's.
"""

import collections
import itertools
import pathlib
import random
import select
import threading
import time
from typing import NamedTuple

from confluent_kafka import Producer

from support import cleanup
from support.packaging import order_service
from support.packaging.client_project import run
from support.process import start_server
from support.rigs.relay import binary, environment
from support.servers.pgbouncer import PgBouncer

TOPIC = "outbox.event.account"
SERIAL_TOPICS = (f"{TOPIC}.cards", f"{TOPIC}.transfers")
GROUP = "account-service"
CONSUMERS = ("one", "two")
PARTITIONS = 6

_SETUP = """
CREATE ROLE bank LOGIN;
GRANT SELECT, UPDATE ON accounts TO bank;
GRANT INSERT ON entries TO bank;
CREATE TABLE rebates AS SELECT 1 AS rate;
GRANT SELECT ON rebates TO bank;
"""
# A notification comes as its transaction commits, and names the process that made the change.
_TELL_OF_LETTERS = """
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_notify('letters', concat_ws(
    ' ', TG_NAME, coalesce(NEW.event_id, OLD.event_id), current_setting('application_name')));
  RETURN NULL;
END $$;
CREATE TRIGGER failed AFTER INSERT OR UPDATE ON outrider.inbox_dead_letters
  FOR EACH ROW WHEN (NEW.retry_at IS NULL AND NOT NEW.is_held) EXECUTE FUNCTION tell();
CREATE TRIGGER held AFTER INSERT OR UPDATE ON outrider.inbox_dead_letters
  FOR EACH ROW WHEN (NEW.is_held) EXECUTE FUNCTION tell();
CREATE TRIGGER removed AFTER DELETE ON outrider.inbox_dead_letters
  FOR EACH ROW WHEN (OLD.error IS NOT NULL) EXECUTE FUNCTION tell();
"""
_EMIT = """
SELECT outrider.emit_bytes(type, account, convert_to(payload, 'UTF8'), NULL, 'account')::text
FROM unnest(%s, %s, %s) AS event(type, account, payload)
"""
# What a wait shows when it times out.
_STATE = {
    "ids that are known": "SELECT count(*) FROM outrider.processed_events",
    "letters that are not parked": """
        SELECT number, state, event_id, event_type, key, partition, attempts, left(error, 60)
        FROM outrider.list_inbox_letters() WHERE state <> 'parked'""",
    "the consumers' sessions": """
        SELECT application_name, state, wait_event, (now() - state_change)::text, left(query, 60)
        FROM pg_stat_activity WHERE usename = 'bank'""",
}
_STATE_METRICS = (
    *("lag", "blocked_seconds", "kafka_silent_seconds", "parked_letters"),
    *("processed_total", "failures_total", "postponed_total", "dead_letters_total"),
)


class Event(NamedTuple):
    id: str
    account: str
    cents: int  #: What it adds to the balance if it takes effect.


class Bank:
    def __init__(self, stack, source, server, kafka, program, accounts):
        self.source, self.server, self.kafka, self.program = source, server, kafka, program
        self.release = {}  #: The variables by which the program plays a later release.
        self.folder = pathlib.Path(cleanup.temporary_directory("outrider-bank-"))
        self.accounts = [f"account-{number}" for number in range(accounts)]
        self.serial_accounts = {
            topic: [f"{topic.rpartition('.')[2]}-{number}" for number in range(5)]
            for topic in SERIAL_TOPICS
        }
        self._serial_ids = {topic: itertools.count(1) for topic in SERIAL_TOPICS}
        self._producer = Producer(
            {"bootstrap.servers": kafka.bootstrap_servers, "enable.idempotence": True}
        )
        self.sent = []  #: In the order of their commits.
        self.set_aside = set()  #: The ids of all events that were ever left to a person.
        self.held = set()  #: Those that ever waited for their handler.
        self.running = {}
        self._dice = random.Random(accounts)
        self._covered = collections.Counter()
        self._writing = threading.Lock()
        self._install()
        self._pooler = stack.enter_context(PgBouncer(server, ["bank"], "server_login_retry = 1"))
        self._writer = source.connect()
        self.listen()
        stack.callback(self._close)
        for name in ("relay", *CONSUMERS):
            self.start(name)

    def listen(self):
        self._listener = self.server.connect()
        self._listener.cursor().execute("LISTEN letters")

    def _install(self):
        self.kafka.create_topics(TOPIC, *SERIAL_TOPICS, partitions=PARTITIONS)
        self.server.psql(order_service.SCHEMA + _SETUP)
        accounts = list(itertools.chain(self.accounts, *self.serial_accounts.values()))
        self.server.query("INSERT INTO accounts SELECT unnest(%s)", (accounts,))
        run(
            *(binary(), "init", "--dsn", self.server.dsn(), "--apply", "--app-role", "bank"),
            *("--only", "inbox"),
            env=environment(),
        )
        run(
            *(binary(), "init", "--dsn", self.source.dsn(), "--apply"),
            *("--with", "emit", "--payload-type", "bytea"),
            *("--write-config", self.folder / "outrider.yaml"),
            *("--bootstrap-servers", self.kafka.bootstrap_servers),
            *("--set", "pipelines.0.route.by=aggregate_type", "--set", "http.listen="),
            *("--set", f"pipelines.0.source.dsn={self.source.dsn(user='outrider_relay')}"),
            env=environment(),
        )
        self.server.psql(_TELL_OF_LETTERS)

    def _close(self):
        for process in self.running.values():
            process.kill()
            process.wait()
        self._writer.close()
        self._listener.close()

    # Processes --------------------------------------------------------------------------------

    def start(self, name):
        if name == "relay":
            command = [binary(), "run", "-c", f"{self.folder}/outrider.yaml"]
        else:
            port = self._pooler.port if name == CONSUMERS[0] else self.server.port
            dsn = self.server.dsn(user="bank", application_name=name, port=port)
            metrics = self.folder / f"{name}.prom"
            metrics.unlink(missing_ok=True)
            command = [str(self.program), dsn, self.kafka.bootstrap_servers, str(metrics)]
        variables = {**environment(), **self.release}
        self.running[name] = start_server(command, self.folder / f"{name}.log", env=variables)

    def stop(self, name):
        # A consumer that has only just started has no handler for the signal yet.
        self.wait((self.folder / f"{name}.prom").exists, f"{name} to start")
        self.running[name].terminate()
        assert self.running[name].wait(60) == 0, self.log_tail(name)
        del self.running[name]

    def kill_and_start(self, name):
        self.check_alive()
        self.running[name].kill()
        self.running[name].wait(60)
        self.start(name)

    def log_tail(self, name):
        lines = run("tail", "-20", self.folder / f"{name}.log")
        return f"{name}, with exit code {self.running[name].poll()}:\n{lines}"

    def check_alive(self):
        for name, process in self.running.items():
            assert process.poll() is None, self.log_tail(name)

    def metric(self, name):
        """Its value in each consumer's file."""
        files = (self.folder / f"{consumer}.prom" for consumer in CONSUMERS)
        lines = [line for file in files if file.exists() for line in file.read_text().splitlines()]
        return [float(line.split()[-1]) for line in lines if line.startswith(name + "{")]

    def wait(self, condition, what, interval_s=0.2):
        def holds():
            self.check_alive()
            return condition()

        try:
            return cleanup.wait_until(holds, 150, what, interval_s)
        except TimeoutError as error:
            tails = map(self.log_tail, self.running)
            # What was awaited comes last too, where the end of a long output still shows it.
            raise TimeoutError(
                "\n".join([str(error), *tails, *self._state(), str(error)])
            ) from None

    def _state(self):
        yield f"{len(self.sent)} events were sent"
        for title, sql in _STATE.items():
            yield f"{title}:"
            yield from (f"  {row}" for row in self.server.query(sql))
        yield f"the relay's slot: {self.source.slot('outrider')}"
        for name in _STATE_METRICS:
            yield f"{name}: {self.metric('outrider_inbox_' + name)}"

    # Events -----------------------------------------------------------------------------------

    def emit(self, *events):
        """Commits events of the form (type, account, payload, cents), and returns the last."""
        types, accounts, payloads, amounts = map(list, zip(*events, strict=True))
        with self._writing, self._writer.cursor() as cursor:
            cursor.execute(_EMIT, (types, accounts, payloads))
            self.sent += map(Event, [row[0] for row in cursor], accounts, amounts)
            return self.sent[-1]

    def _payment(self, account):
        """A debit needs every earlier credit of its account."""
        covered = self._covered[account]
        debits = covered > 0 and self._dice.random() < 0.5
        cents = -covered if debits else self._dice.randint(1, 10_000)
        self._covered[account] += cents
        return "Debited" if debits else "Credited", account, str(abs(cents)), cents

    def pay(self, accounts):
        """Emits a healthy event for each."""
        self.emit(*map(self._payment, accounts))

    def pay_with_serial_ids(self):
        """Both producers send a healthy event for each of their accounts, under the same ids."""
        with self._writing:
            for topic, accounts in self.serial_accounts.items():
                for event_type, account, payload, cents in map(self._payment, accounts):
                    event = Event(str(next(self._serial_ids[topic])), account, cents)
                    headers = {"id": event.id, "outrider.event_type": event_type}
                    self._producer.produce(topic, payload, account, headers=headers)
                    self.sent.append(event)
            assert self._producer.flush(120) == 0

    def trade(self, count):
        """Emits healthy events for about two seconds."""
        rounds = 20
        for number in range(rounds):
            if number % 5 == 0:
                self.pay_with_serial_ids()
            self.pay(self._dice.choices(self.accounts, k=count // rounds))
            time.sleep(0.1)

    def wait_until_all_are_known(self):
        known = "SELECT count(*) FROM outrider.processed_events"
        self.wait(lambda: self.server.scalar(known) >= len(self.sent), "each event's id")

    # Letters ----------------------------------------------------------------------------------

    def news(self, wait_s=0):
        """Returns {(what happened, event id): process} since the last call."""
        select.select([self._listener], [], [], wait_s)
        self._listener.cursor().execute("SELECT")  # What was committed comes before the answer.
        told = [each.payload.split() for each in self._listener.notifies]
        self._listener.notifies.clear()
        self.set_aside |= {event for what, event, _process in told if what == "failed"}
        self.held |= {event for what, event, _process in told if what == "held"}
        return {(what, event): process for what, event, process in told}

    def wait_for_news(self, what, event):
        """Returns the process at once, when it has committed that to the event's letter."""
        return self.wait(lambda: self.news(0.2).get((what, event.id)), f"{event} {what}", 0)

    def failed_letter(self, event):
        """Waits until the event is a failed letter, and returns its number."""
        sql = "SELECT number FROM outrider.inbox_dead_letters WHERE event_id = %s"
        sql += " AND retry_at IS NULL"
        return self.wait(lambda: self.server.scalar(sql, (event.id,)), f"{event} to fail")
