"""The example keeps accounts through 100 seeded faults and 100,000 events, and loses no cent.

Two processes that set only their DSN, name, topics and broker read from a relay and from two
producers with serial ids. Poison events become dead letters, which are retried or discarded some
faults later. At the end all topics are read again. The short form has each kind of fault once.
"""

import collections
import contextlib
import itertools
import pathlib
import random
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, TopicPartition

from support import cleanup
from support.packaging import order_service
from support.process import freeze
from support.proofs import say
from support.rigs.bank import CONSUMERS, GROUP, PARTITIONS, SERIAL_TOPICS, TOPIC, Bank
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster
from support.servers.successors import lagging_standby

# These are the defaults of the inbox and of librdkafka.
ATTEMPTS = 5
ALL_ATTEMPTS_S = 15
SESSION_TIMEOUT_S = 45

TOO_MUCH = 10**9
GRANTS = (
    "INSERT ON entries",
    "UPDATE ON accounts",
    "INSERT ON outrider.processed_events",
    "INSERT, UPDATE, DELETE ON outrider.inbox_dead_letters",
)
#: The example gets a rare type, and one that only its next release handles.
MORE_HANDLERS = """handlers.on("Rebated", [](pqxx::work& work, const outrider::InboxEvent& event) {
    work.exec("SELECT 1 / rate FROM rebates");
    book(work, event, cents_of(event));
  });
  if (std::getenv("NEXT_RELEASE") != nullptr) {
    handlers.on("Refunded", [](pqxx::work& work, const outrider::InboxEvent& event) {
      book(work, event, cents_of(event));
    });
  }
  """
BUGS = (
    ("UPDATE rebates SET rate = 0", "UPDATE rebates SET rate = 1"),
    ("ALTER TABLE rebates RENAME rate TO share", "ALTER TABLE rebates RENAME share TO rate"),
)


class Faults:
    """Each method in KINDS is one fault, which meets consumers at work."""

    KINDS = (
        "kill_consumer",
        "kill_relay",
        "rebalance",
        "freeze_consumer",
        "lock_row",
        "revoke_grant",
        "bad_payload",
        "overdraw",
        "unknown_type",
        "kill_after_dead_letter",
        "kill_after_retry",
        "fail_over",
        "break_rare_handler",
    )

    def __init__(self, bank, dice):
        self.bank, self.server, self.dice = bank, bank.server, dice
        self.poison, self.discarded, self.retried = set(), set(), set()
        self.excused = set()  #: Healthy events that met a broken handler.
        self.unsettled = collections.deque()  #: Poison that awaits a person, oldest first.
        self.unhandled = []  #: Events that await a release with their handler.
        self.new_type = "Refunded"
        self.bugs = itertools.cycle(BUGS)
        self.promotions = 0
        self.grants = itertools.cycle(GRANTS)

    def kill_consumer(self):
        self.bank.kill_and_start(self.dice.choice(CONSUMERS))

    def kill_relay(self):
        self.bank.kill_and_start("relay")

    def rebalance(self):
        name = self.dice.choice(CONSUMERS)
        self.bank.stop(name)
        self.bank.start(name)

    def freeze_consumer(self):
        """Until its partitions have moved, and if possible within a transaction."""
        name = self.dice.choice(CONSUMERS)
        process = self.bank.running[name]
        writing = "SELECT backend_xid FROM pg_stat_activity WHERE application_name = %s"
        deadline = time.monotonic() + 1
        freeze(process.pid)
        while not self.server.scalar(writing, (name,)) and time.monotonic() < deadline:
            process.send_signal(signal.SIGCONT)
            time.sleep(0.002)
            freeze(process.pid)
        time.sleep(SESSION_TIMEOUT_S + 3)
        process.send_signal(signal.SIGCONT)

    def lock_row(self):
        """For more tries than an event has."""
        account = self.free_account()
        with contextlib.closing(self.server.connect(autocommit=False)) as holder:
            holder.cursor().execute("SELECT FROM accounts WHERE id = %s FOR UPDATE", (account,))
            self.bank.emit(("Credited", account, "1", 1))
            self.wait_for_errors("due to lock timeout", ATTEMPTS + 1)

    def revoke_grant(self):
        grant = next(self.grants)
        self.server.query(f"REVOKE {grant} FROM bank")
        self.bank.emit(("Credited", self.free_account(), "1", 1))
        if "inbox_dead_letters" in grant:
            self.bad_payload()
        self.wait_for_errors("permission denied", 1)
        time.sleep(ALL_ATTEMPTS_S + 1)
        # Without its own tables the inbox has to wait. A handler's events are held in them.
        gauge = "blocked_seconds" if "outrider." in grant else "broken_handlers"
        self.bank.wait(lambda: any(self.bank.metric(f"outrider_inbox_{gauge}")), gauge)
        self.server.query(f"GRANT {grant} TO bank")

    def bad_payload(self):
        """Sometimes behind other poison, where it fails only once that has gone."""
        shares = self.unsettled and self.dice.random() < 0.5
        account = self.unsettled[-1].account if shares else self.free_account()
        self.unsettled.append(self.emit_poison("Credited", account, "ten", 0))

    def overdraw(self):
        event = self.emit_poison("Debited", self.free_account(), str(TOO_MUCH), -TOO_MUCH)
        self.unsettled.append(event)
        return event

    def unknown_type(self):
        account = self.free_account()
        self.unhandled.append(self.bank.emit((self.new_type, account, "7", 7)))
        self.bank.emit(("Credited", account, "1", 1))

    def fail_over(self):
        """The standby lacks at least one booking of each account that has no letter."""
        bank = self.bank
        with lagging_standby(self.server):
            bank.emit(*[("Credited", account, "1", 1) for account in bank.accounts])
            bank.pay_with_serial_ids()
            bank.wait_until_all_are_known()
            bank.news()
        bank.listen()
        self.promotions += 1

    def break_rare_handler(self):
        """All other accounts go on, and nobody retries anything."""
        bug, mend = next(self.bugs)
        self.server.query(bug)
        accounts = self.dice.sample(self.free_accounts(), 6)
        rare = [self.bank.emit(("Rebated", account, "3", 3)).id for account in accounts]
        self.bank.emit(*[("Credited", account, "1", 1) for account in self.bank.accounts])
        self.bank.wait_until_all_are_known()
        self.excused.update(rare)
        letters = "SELECT count(*) FROM outrider.inbox_dead_letters WHERE event_id = ANY (%s)"
        self.bank.wait(lambda: self.server.scalar(f"{letters} AND is_held", (rare,)) == 6, "holds")
        self.server.query(mend)
        self.bank.wait(lambda: self.server.scalar(letters, (rare,)) == 0, "their release")

    def kill_after_dead_letter(self):
        self.bank.kill_and_start(self.bank.wait_for_news("failed", self.overdraw()))

    def kill_after_retry(self):
        """The kill meets the parked events as they follow."""
        event = self.overdraw()
        self.unsettled.pop()
        self.bank.emit(*[("Credited", event.account, "1", 1)] * 50)
        self.bank.wait_until_all_are_known()
        self.mend_and_retry(event)
        self.bank.kill_and_start(self.bank.wait_for_news("removed", event))

    def free_accounts(self):
        parked = {event.account for event in (*self.unsettled, *self.unhandled)}
        return [each for each in self.bank.accounts if each not in parked]

    def free_account(self):
        return self.dice.choice(self.free_accounts())

    def emit_poison(self, event_type, account, payload, cents):
        event = self.bank.emit((event_type, account, payload, cents))
        self.poison.add(event.id)
        self.bank.emit(("Credited", account, "1", 1))
        return event

    def wait_for_errors(self, text, count):
        goal = self.server.log_text().count(text) + count
        self.bank.wait(lambda: self.server.log_text().count(text) >= goal, text, 0.5)

    # What a person does -----------------------------------------------------------------------

    def retry(self, event):
        number = self.bank.failed_letter(event)
        assert self.server.scalar("SELECT outrider.retry_inbox_letter(%s)", (number,))

    def mend_and_retry(self, event):
        self.bank.failed_letter(event)
        allow = "UPDATE accounts SET overdraft = overdraft + %s WHERE id = %s"
        self.server.query(allow, (TOO_MUCH, event.account))
        self.retry(event)
        self.retried.add(event.id)

    def settle_oldest(self):
        event = self.unsettled.popleft()
        if self.dice.random() < 0.3:
            self.retry(event)  # Nothing was mended, so it fails again.
        if event.cents and self.dice.random() < 0.6:
            self.mend_and_retry(event)
        else:
            number = self.bank.failed_letter(event)
            assert self.server.scalar("SELECT outrider.discard_inbox_letter(%s)", (number,))
            self.discarded.add(event.id)

    def deploy(self):
        """Replaces one process after the other, while events of the new type come."""
        self.bank.release = {"NEXT_RELEASE": "1"}
        for name in CONSUMERS:
            self.unknown_type()
            self.bank.wait_until_all_are_known()
            self.bank.stop(name)
            self.bank.start(name)
        self.unhandled, self.new_type = [], "Audited"
        self.unknown_type()


def suffer(faults, events, count):
    bank = faults.bank
    kinds = list(itertools.islice(itertools.cycle(Faults.KINDS), count))
    faults.dice.shuffle(kinds)
    bank.pay(bank.accounts)
    with ThreadPoolExecutor() as pool:
        for number, kind in enumerate(kinds, 1):
            bank.wait_until_all_are_known()
            check_so_far(faults)
            if number == count * 2 // 3:
                faults.deploy()
            # The parked events then follow during the fault.
            while len(faults.unsettled) > 2:
                faults.settle_oldest()
            trading = pool.submit(bank.trade, events // count)
            time.sleep(faults.dice.uniform(0.1, 0.6))
            getattr(faults, kind)()
            if count < 20:
                say(f"… {kind}")
            trading.result()
            if number % 10 == 0:
                say(f"… {number} faults of {count}, {len(bank.sent):,} events")
    while faults.unsettled:
        faults.settle_oldest()


def read_everything_again(bank):
    """A repeat of a record must not book a discarded event, nor store a letter twice."""
    bank.wait_until_all_are_known()
    for name in CONSUMERS:
        bank.stop(name)
    topics = (TOPIC, *SERIAL_TOPICS)
    starts = [TopicPartition(topic, each, 0) for topic in topics for each in range(PARTITIONS)]
    settings = {"bootstrap.servers": bank.kafka.bootstrap_servers, "group.id": GROUP}
    with contextlib.closing(Consumer(settings)) as group:
        group.commit(offsets=starts, asynchronous=False)
    repeats = len(bank.sent)
    for name in CONSUMERS:
        bank.start(name)
    bank.pay(bank.accounts)  # These stand behind the repeats, in each partition.
    bank.pay_with_serial_ids()
    bank.wait_until_all_are_known()
    duplicates = "outrider_inbox_duplicates_total"
    bank.wait(lambda: sum(bank.metric(duplicates)) >= repeats, "the repeats in the metrics")


def check_so_far(faults):
    faults.bank.news()
    assert faults.bank.set_aside <= faults.poison | faults.excused, "a healthy event was set aside"
    both = "SELECT event_id FROM entries JOIN outrider.inbox_dead_letters USING (event_id)"
    both += " WHERE account::bytea = key"
    assert faults.server.query(both) == [], "an event is booked, and a letter too"
    failed = "SELECT event_id FROM outrider.inbox_dead_letters WHERE retry_at IS NULL"
    failed += " AND NOT is_held"
    failed_ids = {event for (event,) in faults.server.query(failed)}
    assert not failed_ids & (faults.retried | faults.excused), "a mended event was set aside again"


def judge(faults):
    """Works out each event's only right place, and compares the tables with that."""
    bank, server = faults.bank, faults.server
    unhandled = {event.id for event in faults.unhandled}
    booked, stored = [], collections.defaultdict(list)
    for event in sorted(bank.sent, key=lambda each: each.account):
        if event.id in unhandled or event.account in stored:
            stored[event.account].append(
                (event.id, "failed" if event.id in unhandled else "parked")
            )
        elif event.id not in faults.discarded:
            booked.append(event)
    letters = list(itertools.chain(*stored.values()))

    stored_count = "SELECT count(*) FROM outrider.inbox_dead_letters"
    bank.wait(lambda: server.scalar(stored_count) <= len(letters), "the parked events", 0.5)
    check_so_far(faults)
    assert faults.poison <= bank.set_aside | bank.held
    assert server.query("SELECT FROM outrider.inbox_gaps") == []
    entries = 'SELECT event_id, account, cents FROM entries ORDER BY account COLLATE "C", number'
    assert server.query(entries) == booked
    listed = (
        'SELECT event_id, state FROM outrider.list_inbox_letters() ORDER BY key COLLATE "C", number'
    )
    assert server.query(listed) == letters
    balances = dict.fromkeys(itertools.chain(bank.accounts, *bank.serial_accounts.values()), 0)
    for event in booked:
        balances[event.account] += event.cents
    assert dict(server.query("SELECT id, balance FROM accounts")) == balances
    assert faults.retried and faults.discarded and letters
    gauge = "outrider_inbox_stored_letters"
    bank.wait(lambda: bank.metric(gauge) == [len(letters)] * 2, "the letters in the metrics")
    say(
        f"{len(bank.sent):,} events: {len(booked):,} booked once and in order, "
        f"{len(faults.discarded)} discarded, {len(unhandled)} dead letters with "
        f"{len(letters) - len(unhandled):,} parked behind them"
    )
    say(
        f"{len(faults.poison)} poison events, of which {len(faults.retried)} were retried; "
        f"{len(faults.excused)} events of a broken handler followed by themselves; "
        f"{faults.promotions} promotions of a lagging standby"
    )


def build():
    copy = pathlib.Path(cleanup.temporary_directory("outrider-next-"), "source")
    shutil.copytree(order_service.SOURCE, copy)
    last, target = "return handlers;", "account_service"
    logic = copy / "accounts.h"
    logic.write_text(logic.read_text().replace(last, MORE_HANDLERS + last))
    headers = order_service.installed_headers()
    return order_service.build(headers, source=copy, targets=[target]) / target


def prove(short):
    events, count, accounts = (1_300, len(Faults.KINDS), 20) if short else (100_000, 100, 200)
    program = build()
    with contextlib.ExitStack() as stack:
        kafka = stack.enter_context(shared_broker())
        source, server = (
            stack.enter_context(PostgresCluster(fsync=True, dead_letters=False)) for _ in range(2)
        )
        bank = Bank(stack, source, server, kafka, program, accounts)
        faults = Faults(bank, random.Random(count))
        began = time.monotonic()
        suffer(faults, events, count)
        read_everything_again(faults.bank)
        say(f"{count} faults in {time.monotonic() - began:.0f} s")
        judge(faults)
