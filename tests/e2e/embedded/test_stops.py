"""A service's stop waits only for what its handler can still take, and ends within 30 s."""

import time

import pytest

from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK
from support.rigs.webhook_site import until

LONG_STOP = {"limits": {"shutdown_timeout_ms": 600_000}}
AN_HOUR = "later 3600000"


@pytest.mark.parametrize("others", [20, 0])
def test_a_stop_parks_a_delayed_key_and_confirms_the_rest(make_site, handler, others):
    handler.script = lambda call: AN_HOUR if call.has(1) else None
    site = make_site(over=LONG_STOP).start()
    waiting = site.write("anna", "anna")
    site.call_with(1)
    if others:
        site.write(*range(others))
    site.assert_all_arrive_in_order(but=waiting)
    assert site.relay.stop() == EXIT_OK
    assert site.letters("reason") == {1: "postponed"}
    handler.script = lambda _call: None
    site.start().assert_all_arrive_in_order()
    assert len(handler.accepted()) == len(site.keys)


def test_one_delayed_key_leaves_the_relay_ready_and_an_outage_does_not(make_site, handler):
    handler.script = lambda _call: AN_HOUR
    limits = {"shutdown_timeout_ms": 600_000, "stall_timeout_ms": 3_000}
    site = make_site(over={"limits": limits}).start()
    site.write("anna")
    site.relay.wait_for_log("an event waits for its receiver")
    assert site.status()["ready"] and "stalled" not in site.relay.log_text()

    site.write("ben")
    site.wait_not_ready("again later")
    assert site.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    assert site.letters() == {}
    handler.script = lambda _call: None
    site.start().assert_all_arrive_in_order()


def test_a_service_gives_a_stop_half_of_kubernetes_grace(make_site):
    site = make_site()
    assert "shutdown_timeout_ms: 15000" in site.command("check-config", "--print")
    site.pipeline["limits"] = {"shutdown_timeout_ms": 30_000}
    assert "shutdown_timeout_ms: 30000" in site.command("check-config", "--print")


@pytest.mark.full
@pytest.mark.alone
def test_by_default_a_stop_in_an_outage_ends_within_that_grace(make_site, handler):
    handler.script = lambda _call: "throw connection refused"
    site = make_site().start()
    site.write("anna", "ben")
    until(lambda: len(handler.requests) > 4, "the outage")
    began = time.monotonic()
    assert site.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    assert time.monotonic() - began < 20
