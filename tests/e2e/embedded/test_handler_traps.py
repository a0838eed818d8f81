"""What a handler can do that a broker cannot: crash, hang, outlast a stop, or be missing."""

import time

import pytest

from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE
from support.rigs.webhook_site import until

CRASHED = 99


@pytest.mark.parametrize("batch", [1, 10])
@pytest.mark.usefixtures("overtaking")
def test_an_event_that_crashes_every_start_is_set_aside_by_its_id(make_site, handler, batch):
    handler.script = lambda call: "crash" if call.has(2) else None
    site = make_site(batch_events_max=batch).start()
    site.write("anna", "anna", "anna")
    assert site.relay.wait() == CRASHED
    assert site.start(wait_ready=False).relay.wait() == CRASHED
    assert site.id_of(2) in site.command("run", "--dry-run", "--until-idle", "1")

    site.pipeline["handler"]["reject_ids"] = [site.id_of(2)]
    site.start().assert_all_arrive_in_order(but=[2])
    assert until(site.letters, "the dead letter") == {2: "REJECTED_BY_ID"}
    assert len(site.attempts_at(2)) == 2


def test_a_batch_that_outlasts_a_stop_knows_that_it_is_obsolete(make_site, handler):
    handler.hang_once_at(1)
    site = make_site(over={"limits": {"shutdown_timeout_ms": 500}}).start()
    site.write("anna", "anna")
    call = site.call_with(1)
    assert not call.is_obsolete()
    site.start_standby()
    site.relay.process.terminate()
    site.assert_arrivals([1, 2])
    assert call.is_obsolete()
    handler.released.set()
    assert site.relay.wait() == EXIT_DUPLICATES_POSSIBLE


def test_a_key_is_not_handed_out_while_an_obsolete_batch_has_it(make_site, handler):
    handler.hang_once_at(1)
    site = make_site(workers=3, over={"limits": {"shutdown_timeout_ms": 300}}).start()
    site.write("anna", "anna")
    call = site.call_with(1)
    site.pipeline["handler"]["timeout_ms"] = 300
    site.relay.write_config()
    with site.in_background("reload"):
        until(call.is_obsolete, "the reload to give the batch up")
        site.write("ben")
        site.assert_arrivals([3])
        site.wait_not_ready(site.id_of(1))
        assert (len(site.attempts_at(1)), site.attempts_at(2)) == (1, [])
        handler.released.set()
        site.assert_all_arrive_in_order()


def test_a_hung_handler_is_named_and_nothing_is_sent_again(make_site, handler):
    handler.hang_once_at(1)
    site = make_site(timeout_ms=300).start()
    standby = site.start_standby()
    site.write("anna", "anna", "ben")
    site.wait_not_ready(site.id_of(1))
    assert site.id_of(1) in site.relay.log_text()
    assert site.id_of(1) in site.report()[0]
    time.sleep(7)  # After five seconds, a relay that is cut off leaves the slot to a standby.
    assert (standby.role(), site.arrived(), len(handler.requests)) == ("standby", [3], 2)
    handler.released.set()
    site.assert_all_arrive_in_order()
    assert len(handler.requests) == 3


@pytest.mark.parametrize(("batch", "repeats"), [(None, False), (8, True)])
@pytest.mark.usefixtures("overtaking")
def test_only_in_larger_batches_do_good_events_come_again(make_site, handler, batch, repeats):
    def script(call):
        handler.released.wait()
        return "reject no" if call.has(5) else None

    handler.script = script
    site = make_site(batch_events_max=batch)
    if batch is None:
        site.pipeline["handler"] = {}
    site.start().write(*["anna"] * 8)
    # Rows that the server sends slowly would be handed out one by one.
    until(lambda: site.relay.metric("outbox_events_pending") == 8, "all events to be read")
    handler.released.set()
    site.assert_all_arrive_in_order(but=[5])
    assert list(until(site.letters, "the dead letter")) == [5]
    assert any(len(site.attempts_at(number)) > 1 for number in (4, 6)) == repeats


def test_a_delay_holds_back_only_its_own_key(make_site, handler):
    handler.script = lambda call: "later 3600000" if call.has(1) else None
    site = make_site(workers=1).start()
    site.write("anna", "anna")
    site.call_with(1)
    # The only worker answers in order, so the relay knows of the delay before it hands out 4.
    site.write("ben", "ben")
    site.assert_arrivals([3, 4])
    assert (len(site.attempts_at(1)), site.attempts_at(2)) == (1, [])


def test_a_delayed_event_comes_again_after_its_delay_and_in_order(make_site, handler):
    handler.script = lambda call: "later 4000" if call is site.attempts_at(1)[0] else None
    site = make_site().start()
    site.write("anna", "anna")
    site.assert_all_arrive_in_order()
    first, second = site.attempts_at(1)
    assert second.arrived - first.arrived >= 4


def test_a_stop_without_workers_does_not_wait_for_them(make_site, handler):
    site = make_site(workers=0, over={"limits": {"shutdown_timeout_ms": 600_000}}).start()
    site.write("anna", "anna")
    until(lambda: site.relay.metric("outbox_events_pending") == 2, "events in flight")
    assert site.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    site.threads["WORKERS"] = "1"
    site.start().assert_all_arrive_in_order()


def test_a_stop_waits_for_a_slow_worker(make_site, handler):
    handler.script = lambda _call: time.sleep(0.5)
    site = make_site(workers=1).start()
    site.write("anna", "ben", "anna")
    site.call_with(1)
    assert site.relay.stop() == 0
    assert sorted(site.arrived()) == [1, 2, 3]


@pytest.mark.parametrize(
    "first", [["anna"], ["anna"] * 100, [None]], ids=["one", "busy", "keyless"]
)
def test_a_delayed_key_is_parked_before_it_fills_the_window(make_site, handler, first):
    def script(call):
        return "later 4000" if call.has(1) and len(site.attempts_at(1)) <= 2 else None

    over = {"limits": {"in_flight_records_max": 20}}
    site = make_site(over=over | ({"outbox": {"key": "none"}} if first == [None] else {})).start()
    handler.script = script
    site.write(*first)
    others = site.write(*range(300))
    until(lambda: set(others) <= set(site.arrived()), "the other keys")
    site.assert_all_arrive_in_order()
    assert site.arrived().index(1) > site.arrived().index(others[100])
    attempts = [call.arrived for call in site.attempts_at(1)]
    assert attempts[1] - attempts[0] >= 4 and attempts[2] - attempts[1] >= 4
