"""The example keeps accounts through 100 seeded faults and 100,000 events, and loses no cent.

Two processes with parked keys stand behind a relay. Poison events become dead letters, which are
retried or discarded some faults later. At the end the whole topic is read again. The short form has
each kind of fault once, and no deployment of a new handler, which needs a second build.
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
from support.rigs.bank import CONSUMERS, GROUP, PARTITIONS, TOPIC, Bank
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

# These follow from the options in account_service.cc.
ATTEMPTS = 3
ALL_ATTEMPTS_S = 3
SESSION_TIMEOUT_S = 6

TOO_MUCH = 10**9
GRANTS = (
    "INSERT ON entries",
    "UPDATE ON accounts",
    "INSERT ON outrider.processed_events",
    "INSERT, UPDATE, DELETE ON outrider.inbox_dead_letters",
)
NEW_HANDLER = """handlers.on("Refunded", [](pqxx::work& work, const outrider::InboxEvent& event) {
    book(work, event, cents_of(event));
  });
  """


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
    )

    def __init__(self, bank, dice):
        self.bank, self.server, self.dice = bank, bank.server, dice
        self.poison, self.discarded, self.retried = set(), set(), set()
        self.unsettled = collections.deque()  #: Poison that awaits a person, oldest first.
        self.unhandled = []  #: Events that await a release with their handler.
        self.new_type = "Refunded"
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
        blocked = "outrider_inbox_blocked_seconds"
        self.bank.wait(lambda: any(self.bank.metric(blocked)), "the metrics to show the wait")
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
        self.unhandled.append(self.emit_poison(self.new_type, self.free_account(), "7", 7))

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

    def free_account(self):
        parked = {event.account for event in (*self.unsettled, *self.unhandled)}
        return self.dice.choice([each for each in self.bank.accounts if each not in parked])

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

    def deploy(self, program):
        """Replaces one process after the other, and then retries the events of the new type."""
        self.bank.program = program
        for name in CONSUMERS:
            self.bank.stop(name)
            self.bank.start(name)
        for event in self.unhandled:
            self.retry(event)
            self.retried.add(event.id)
        self.unhandled, self.new_type = [], "Audited"


def suffer(faults, events, count, next_release):
    bank = faults.bank
    kinds = list(itertools.islice(itertools.cycle(Faults.KINDS), count))
    faults.dice.shuffle(kinds)
    bank.pay(bank.accounts)
    with ThreadPoolExecutor() as pool:
        for number, kind in enumerate(kinds, 1):
            bank.wait_until_all_are_known()
            check_so_far(faults)
            if next_release and number == count * 2 // 3:
                faults.deploy(next_release)
            # The parked events then follow during the fault.
            while len(faults.unsettled) > 2:
                faults.settle_oldest()
            trading = pool.submit(bank.trade, events // count)
            time.sleep(faults.dice.uniform(0.1, 0.6))
            getattr(faults, kind)()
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
    starts = [TopicPartition(TOPIC, number, 0) for number in range(PARTITIONS)]
    settings = {"bootstrap.servers": bank.kafka.bootstrap_servers, "group.id": GROUP}
    with contextlib.closing(Consumer(settings)) as group:
        group.commit(offsets=starts, asynchronous=False)
    repeats = len(bank.sent)
    for name in CONSUMERS:
        bank.start(name)
    bank.pay(bank.accounts)  # These stand behind the repeats, in each partition.
    bank.wait_until_all_are_known()
    duplicates = "outrider_inbox_duplicates_total"
    bank.wait(lambda: sum(bank.metric(duplicates)) >= repeats, "the repeats in the metrics")


def check_so_far(faults):
    faults.bank.news()
    assert faults.bank.set_aside <= faults.poison, "a healthy event was set aside"
    both = "SELECT event_id FROM entries JOIN outrider.inbox_dead_letters USING (event_id)"
    assert faults.server.query(both) == [], "an event is booked, and a letter too"
    failed = "SELECT event_id FROM outrider.inbox_dead_letters WHERE retry_at IS NULL"
    failed_ids = {event for (event,) in faults.server.query(failed)}
    assert not failed_ids & faults.retried, "a mended event was set aside again"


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

    due = "SELECT count(*) FROM outrider.list_inbox_letters() WHERE state = 'due'"
    bank.wait(lambda: server.scalar(due) == 0, "the parked events to follow", 0.5)
    check_so_far(faults)
    assert bank.set_aside == faults.poison
    entries = 'SELECT event_id, account, cents FROM entries ORDER BY account COLLATE "C", number'
    assert server.query(entries) == booked
    listed = (
        'SELECT event_id, state FROM outrider.list_inbox_letters() ORDER BY key COLLATE "C", number'
    )
    assert server.query(listed) == letters
    balances = dict.fromkeys(bank.accounts, 0)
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
    say(f"only the {len(faults.poison)} poison events failed; {len(faults.retried)} were retried")


def build(headers, source=order_service.SOURCE):
    target = "account_service"
    return order_service.build(headers, source=source, targets=[target]) / target


def build_next_release(headers):
    copy = pathlib.Path(cleanup.temporary_directory("outrider-next-"), "source")
    shutil.copytree(order_service.SOURCE, copy)
    last = "return handlers;"
    logic = copy / "accounts.h"
    logic.write_text(logic.read_text().replace(last, NEW_HANDLER + last))
    return build(headers, copy)


def prove(short):
    events, count, accounts = (1_100, len(Faults.KINDS), 20) if short else (100_000, 100, 200)
    headers = order_service.installed_headers()
    program = build(headers)
    next_release = None if short else build_next_release(headers)
    with contextlib.ExitStack() as stack:
        kafka = stack.enter_context(shared_broker())
        server = stack.enter_context(PostgresCluster(fsync=True, dead_letters=False))
        faults = Faults(Bank(stack, server, kafka, program, accounts), random.Random(count))
        began = time.monotonic()
        suffer(faults, events, count, next_release)
        read_everything_again(faults.bank)
        say(f"{count} faults in {time.monotonic() - began:.0f} s")
        judge(faults)
