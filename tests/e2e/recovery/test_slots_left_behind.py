"""A switchover leaves the slot on the former primary, where it retains WAL and falls behind."""

import re

import pytest

from support.cleanup import wait_until
from support.rigs.copied_slots import CopyingPair
from support.rigs.failovers import refused_start
from support.rigs.matrix_site import KafkaDestination
from support.rigs.receipts import status_of
from support.rigs.recovering import PATIENCE_S, EveryRequest
from support.servers import postgres_majors
from support.servers.postgres_majors import INSTALLED
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")

QUICK = {"source": {"watch_interval_ms": 100}}


@pytest.mark.parametrize("major", postgres_majors.each(postgres_majors.ALL))
def test_doctor_and_the_status_name_it_until_a_person_drops_it(major):
    with CopyingPair(major) as pair, WebhookReceiver() as receiver:
        bank = pair.bank(EveryRequest(receiver), QUICK)
        relay = bank.relays[0].start()
        bank.sql(bank.burst(10))
        assert bank.check(140)["verdict"] == "pass"
        pair.swap_roles()
        bank.sql(bank.burst(10))
        named = f'lies unread at \\S+ on standby "127.0.0.1:{pair.standby.port}"'
        relay.wait_for_log("lies unread", PATIENCE_S)
        check = bank.check(140)
        assert check["verdict"] == "warn" and re.search(named, check["found"]), check
        wait_until(lambda: re.search(named, bank.status()), PATIENCE_S, "the status", 0.2)
        relay.wait_ready(PATIENCE_S)
        pair.standby.query(check["fix"]["note"].rpartition(": ")[2])
        assert bank.check(140)["verdict"] == "pass"
        wait_until(lambda: "lies unread" not in bank.status(), PATIENCE_S, "the status", 0.5)


@pytest.mark.parametrize("sink", ["kafka", "webhook"])
def test_a_switch_back_does_not_send_delivered_events_again(kafka, sink):
    with CopyingPair(INSTALLED) as pair, WebhookReceiver() as receiver:
        bank = pair.bank(KafkaDestination(kafka) if sink == "kafka" else EveryRequest(receiver))
        bank.start().sql(bank.burst(10))
        bank.catch_up().stop()
        pair.swap_roles()
        bank.start().sql(bank.burst(10))
        wait_until(bank.recoveries, PATIENCE_S, "the new slot")
        bank.sql(bank.burst(500))
        bank.catch_up().stop()
        bank.sql(bank.burst(10))
        pair.swap_roles()
        bank.sql(bank.burst(10))
        assert bank.start().audit() == 0


def test_a_switch_back_replays_the_deleted_rows_of_an_open_gap(kafka):
    # Without feedback, a standby of version 16 or later invalidates the slot that was left on it.
    with CopyingPair(INSTALLED, settings={"hot_standby_feedback": "on"}) as pair:
        bank = pair.bank(KafkaDestination(kafka), deletes=True)
        bank.start().sql(bank.burst(10))
        bank.catch_up().stop()
        pair.swap_roles()
        bank.sql(bank.burst(10))
        assert "SLOT_MISSING" in refused_start(bank.relays[0])
        assert len(bank.give_up_gap()) == 10
        bank.stop()
        pair.swap_roles()
        bank.start().catch_up()
        wait_until(lambda: status_of(bank.relays[0])["gaps"], PATIENCE_S, "the gap, still open")
