"""A slot and a polled table have an owner, and a pair knows whether it agrees.

The files set no option for safety and share the default slot. Their role has what `init` grants.
"""

import contextlib
import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, socket_in
from support.rigs.open_gaps import open_gaps, wait_gaps
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, Relay, binary, environment
from support.rigs.rig import first_appearances, merged
from support.servers.webhook_receiver import WebhookReceiver

ROLE = "owner_relay"
PATIENCE_S = 40
REFUSAL = "OTHER_OWNER"
POLLING = {"source": {"mode": "polling"}}
ONLY_PLACED = {"filter": {"include": ["Placed"]}}
#: An application's table without a time, which gets no receipts.
TIMELESS = """CREATE TABLE {} (id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  aggregate_type text, aggregate_id text, event_type text, payload jsonb)"""


class Site:
    def __init__(self, postgres, database, kafka, consumer, topic, stack):
        self.postgres, self.database, self.kafka = postgres, database, kafka
        self.consumer, self.topic, self.stack = consumer, topic, stack
        kafka.create_topics(topic, partitions=1)

    def sql(self, text, *values):
        return self.postgres.query(text, values or None, self.database)

    def file(self, name, *overs, table="orders", webhook=None):
        """A relay that has not been started. It sends to the site's topic, or to `webhook`."""
        pipeline = {
            "name": name,
            "source": {"dsn": self.postgres.dsn(self.database, user=ROLE)},
            "outbox": {"tables": [table]},
            "route": {"topic": self.topic},
        }
        if webhook:
            pipeline["webhook"] = {"url": webhook.url}
        else:
            pipeline["kafka"] = {"bootstrap_servers": self.kafka.bootstrap_servers}
            # Other tests' databases on this broker have the default slot too.
            pipeline["delivery"] = {"position_topic": f"{self.topic}.positions"}
        for over in overs:
            pipeline = merged(pipeline, over)
        relay = self.stack.enter_context(Relay(pipeline))
        socket_in(relay)
        return relay

    def webhook(self):
        return self.stack.enter_context(WebhookReceiver())

    def run(self, relay, *words):
        return subprocess.run(
            [binary(), *words, "-c", relay.config_path],
            capture_output=True,
            text=True,
            timeout=180,
            check=False,
            env=environment(),
        )

    def as_administrator(self, relay, *words):
        return self.run(relay, *words, "--dsn", self.postgres.dsn(self.database))

    def try_init(self, relay):
        return self.as_administrator(relay, "init", "--apply", "--role", ROLE)

    def init(self, relay):
        done = self.try_init(relay)
        assert done.returncode == EXIT_OK, done.stdout + done.stderr
        return relay

    def check(self, relay, number):
        checks = json.loads(self.run(relay, "doctor", "--json").stdout)["checks"]
        return next(check for check in checks if check["number"] == number)

    def write(self, *numbers, table="orders", kind="Placed"):
        for number in numbers:
            self.sql(
                f"INSERT INTO {table} (aggregate_type, aggregate_id, event_type, payload)"
                " VALUES ('order', 'k', %s, %s)",
                kind,
                str(number),
            )

    def expect(self, *numbers):
        def arrived():
            return first_appearances(int(each.value) for each in self.consumer.read(self.topic))

        wait_until(lambda: numbers[-1] in arrived(), PATIENCE_S, f"event {numbers[-1]}", 0.2)
        assert arrived() == list(numbers)

    def has_run(self, relay):
        """The relay has delivered event 1 and stopped."""
        start(relay)
        self.write(1)
        self.expect(1)
        stop(relay)
        return relay

    def release_for(self, relay):
        """Runs the statement that the refusal of this file gives."""
        self.sql(self.try_init(relay).stderr.partition("relays and run ")[2].splitlines()[0])

    def as_prepared_by_an_earlier_release(self):
        self.sql("DROP TABLE outrider.owners")


def start(relay):
    return relay.start(timeout_s=PATIENCE_S)


def stop(relay):
    assert relay.stop() == EXIT_OK, relay.log_text()


def refusal_of(relay):
    relay.start(wait_ready=False)
    assert relay.wait(PATIENCE_S) == EXIT_CONFIGURATION, relay.log_text()
    assert REFUSAL in relay.log_text(), relay.log_text()
    return relay.log_text()


def wait_for_role(relay, role):
    wait_until(lambda: relay.role() == role, PATIENCE_S, f"the relay to be {role}", 0.1)


def wait_disagrees(relay, value):
    wait_until(
        lambda: relay.metric("outbox_pair_disagrees") == value,
        PATIENCE_S,
        f"the gauge {value}",
        0.2,
    )


@pytest.fixture
def site(postgres, database, kafka, consumer, topic):
    with contextlib.ExitStack() as stack:
        yield Site(postgres, database, kafka, consumer, topic, stack)


# A slot ------------------------------------------------------------------------------------------


def test_a_second_service_is_refused_and_the_advice_gives_it_its_own_slot(site):
    orders = site.init(site.file("orders"))
    webhook = site.webhook()
    billing = site.file("billing", table="invoices", webhook=webhook)
    site.write(1)
    before_first_start = site.try_init(billing)
    assert before_first_start.returncode == EXIT_CONFIGURATION, before_first_start.stdout
    assert site.sql("SELECT to_regclass('invoices')") == [(None,)]

    start(orders)
    site.expect(1)
    site.sql("CREATE TABLE invoices (LIKE orders INCLUDING ALL)")
    assert "has none of its tables" in refusal_of(billing)
    assert site.check(billing, 150)["verdict"] == "fail"
    assert site.check(orders, 150)["verdict"] == "pass"

    name = site.try_init(billing).stderr.partition('"slot: ')[2].partition('"')[0]
    own = {"source": {"slot": name, "publication": name}}
    start(site.init(site.file("billing", own, table="invoices", webhook=webhook)))
    site.write(7, table="invoices")
    site.write(2)
    assert [event.value for event in webhook.wait_for(1)] == [b"7"]
    site.expect(1, 2)


@pytest.mark.parametrize("has_receipts", [True, False])
def test_no_other_file_takes_the_slot_of_a_stopped_relay(site, has_receipts):
    """Neither of the other two files has the owner's checkpoint store."""
    if not has_receipts:
        site.sql(TIMELESS.format("orders"))
    orders = site.has_run(site.init(site.file("orders")))
    site.write(2)
    webhook = site.webhook()
    elsewhere = {"route": {"topic": "copies"}, "delivery": {"position_topic": "copies.positions"}}
    for other in (site.file("orders", webhook=webhook), site.file("copies", elsewhere)):
        assert site.try_init(other).returncode == EXIT_CONFIGURATION
        refusal_of(other)
    start(orders)
    site.expect(1, 2)
    assert not webhook.requests
    assert not open_gaps(orders)


def test_another_file_gives_up_none_of_the_owners_events(site):
    orders = site.has_run(site.init(site.file("orders")))
    site.write(2)
    site.sql("CREATE TABLE invoices (LIKE orders INCLUDING ALL)")
    billing = site.file("billing", table="invoices")
    for done in (
        site.as_administrator(billing, "teardown", "--yes"),
        site.run(billing, "forget-position"),
    ):
        assert done.returncode == EXIT_CONFIGURATION, done.stdout + done.stderr
        assert REFUSAL in done.stderr and "--accept-loss" in done.stderr
    start(orders)
    site.expect(1, 2)
    assert not open_gaps(orders)


def test_the_owner_may_be_renamed_changed_and_replaced(site):
    site.has_run(site.init(site.file("orders")))
    site.write(2)
    renamed = start(site.file("shop"))
    site.expect(1, 2)
    stop(renamed)

    site.sql("ALTER TABLE orders RENAME TO events")
    moved = start(site.init(site.file("shop", table="events")))
    site.write(3, table="events")
    site.expect(1, 2, 3)
    stop(moved)

    webhook = site.webhook()
    successor = site.file("shop", table="events", webhook=webhook)
    site.release_for(successor)
    site.write(4, table="events")
    start(site.init(successor))
    assert [event.value for event in webhook.wait_for(1)] == [b"4"]


def test_teardown_frees_the_name_of_the_slot(site):
    orders = site.has_run(site.init(site.file("orders")))
    done = site.as_administrator(orders, "teardown", "--yes")
    assert done.returncode == EXIT_OK, done.stdout + done.stderr
    webhook = site.webhook()
    site.sql("DROP TABLE orders")  # Else init would ask about an outbox that nobody reads.
    start(site.init(site.file("billing", table="invoices", webhook=webhook)))
    site.write(7, table="invoices")
    assert [event.value for event in webhook.wait_for(1)] == [b"7"]


def test_an_upgraded_slot_with_receipts_gets_its_owner_without_init(site):
    orders = site.init(site.file("orders"))
    site.as_prepared_by_an_earlier_release()
    site.sql("CREATE TABLE invoices (LIKE orders INCLUDING ALL)")
    webhook = site.webhook()
    # It has no owner yet, but its receipts name another table, which is in use.
    site.write(1)
    refusal_of(site.file("billing", table="invoices", webhook=webhook))

    site.has_run(orders)
    site.write(2)
    other = site.file("orders", webhook=webhook)
    assert site.try_init(other).returncode == EXIT_CONFIGURATION
    refusal_of(other)
    start(orders)
    site.expect(1, 2)
    stop(orders)
    assert not webhook.requests

    site.release_for(other)
    site.write(3)
    start(site.init(other))
    assert [event.value for event in webhook.wait_for(1)] == [b"3"]
    refusal_of(orders)


def test_an_upgraded_slot_without_receipts_is_guarded_by_its_holder_and_checkpoint(site):
    site.sql(TIMELESS.format("orders"))
    orders = site.init(site.file("orders"))
    site.as_prepared_by_an_earlier_release()
    start(orders)
    site.write(1)
    site.expect(1)
    webhook = site.webhook()
    refusal_of(site.file("orders", webhook=webhook))

    stop(orders)
    site.write(2, kind="Paid")
    refusal_of(site.file("placed", ONLY_PLACED))
    start(orders)
    site.expect(1, 2)
    assert not webhook.requests
    assert not open_gaps(orders)


# A polled table ----------------------------------------------------------------------------------


def test_a_polled_table_has_an_owner_also_while_that_is_stopped(site):
    orders = site.has_run(site.init(site.file("orders", POLLING)))
    site.write(2)
    webhook = site.webhook()
    other = site.file("billing", POLLING, webhook=webhook)
    assert site.try_init(other).returncode == EXIT_CONFIGURATION
    assert "outbox.tables" in refusal_of(other)

    start(orders)
    start(site.file("renamed", POLLING))
    site.write(3)
    site.expect(1, 2, 3)
    assert not webhook.requests


def test_a_poller_notices_another_with_a_different_route(site):
    first = start(site.init(site.file("orders", POLLING)))
    second = start(site.file("orders", POLLING, {"route": {"topic": "elsewhere"}}))
    # A new connection examines the table at once, and not only after a minute.
    reconnect = (
        "SELECT pg_terminate_backend(min(pid)) FROM pg_stat_activity"
        " WHERE datname = current_database() AND application_name = 'outrider_polling'"
    )
    stop(second)
    site.sql(reconnect)
    wait_disagrees(first, 1)
    site.sql(reconnect)
    wait_disagrees(first, 0)


# A pair ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("has_owners", [True, False])
def test_a_standby_that_differs_is_ready_and_says_so(site, has_owners):
    active = site.init(site.file("orders"))
    if not has_owners:
        site.as_prepared_by_an_earlier_release()
    start(active)
    narrower = start(site.file("orders", ONLY_PLACED))
    wait_disagrees(narrower, 1)
    assert narrower.ready()
    assert "differs from another running relay's in: filter" in site.run(narrower, "status").stdout
    assert site.check(narrower, 151)["verdict"] == "warn"
    assert site.check(active, 151)["verdict"] == "pass"

    # The rollout ends: the active relay is replaced by one with the new file.
    stop(active)
    wait_for_role(narrower, "active")
    same = start(site.file("orders", ONLY_PLACED))
    site.write(1)
    site.expect(1)
    assert site.check(same, 151)["verdict"] == "pass"
    assert same.metric("outbox_pair_disagrees") == narrower.metric("outbox_pair_disagrees") == 0
    assert not open_gaps(narrower)


@pytest.mark.parametrize("has_receipts", [True, False])
def test_a_return_to_a_wider_filter_opens_a_gap_and_sends_nothing_unasked(site, has_receipts):
    if not has_receipts:
        site.sql(TIMELESS.format("orders"))
    wide = site.has_run(site.init(site.file("orders")))
    narrow = start(site.file("orders", ONLY_PLACED))
    site.write(2, kind="Paid")
    site.write(3)
    site.expect(1, 3)
    assert not open_gaps(narrow)
    stop(narrow)

    start(wide)
    (gap,) = wait_gaps(wide)
    assert "narrower filter" in gap["cause"]
    stop(wide)
    start(wide)
    site.write(4, kind="Paid")
    site.expect(1, 3, 4)
    assert [each["number"] for each in wait_gaps(wide)] == [gap["number"]]

    site.run(wide, "repair", "--apply")
    site.expect(1, 3, 4, 2)
    assert command(wide, "gaps", "accept", "--number", str(gap["number"]))[0] == EXIT_OK
    stop(wide)
    start(wide)
    site.write(5)
    site.expect(1, 3, 4, 2, 5)
    assert not open_gaps(wide)


def test_a_first_widening_and_its_undoing_open_no_gap(site):
    narrow = start(site.init(site.file("orders", ONLY_PLACED)))
    site.write(1, kind="Paid")
    site.write(2)
    site.expect(2)
    stop(narrow)
    for relay, numbers in ((site.file("orders"), (2, 3)), (narrow, (2, 3, 4))):
        start(relay)
        site.write(numbers[-1])
        site.expect(*numbers)
        assert not open_gaps(relay)
        stop(relay)
