"""One key that a webhook does not take holds up no other key, no stop and no readiness."""

import time

from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK
from support.rigs.webhook_site import until

SMALL_WINDOW = {"limits": {"in_flight_records_max": 20}}
LONG_STOP = {"limits": {"shutdown_timeout_ms": 600_000}}
QUICK = {"retry_first_ms": 100, "retry_max_ms": 100}


def test_a_failing_key_is_parked_before_it_fills_the_window(make_site, receiver):
    receiver.script = lambda request: 500 if request.events()[0].key == "slow" else None
    site = make_site(over=SMALL_WINDOW, letters=QUICK, patience_ms=3_600_000).start()
    waiting = site.write("slow", "slow")
    site.write(*range(300))
    site.assert_all_arrive_in_order(but=waiting)
    assert site.letters("reason") == {1: "postponed"}
    receiver.script = lambda _request: None
    site.assert_all_arrive_in_order()


def test_an_outage_parks_nothing_although_the_window_is_full(make_site, receiver):
    site = make_site(over=SMALL_WINDOW).start()
    site.write("before")
    site.assert_all_arrive_in_order()
    receiver.script = lambda _request: 500
    site.write(*range(300))
    site.wait_not_ready()
    time.sleep(2)  # Twice the wait after which a key may be parked.
    receiver.script = lambda _request: None
    site.assert_all_arrive_in_order()
    assert site.relay.metric("outbox_dead_letters_total") == 0


def test_the_retries_of_one_refused_event_are_no_outage(make_site, receiver):
    receiver.script = lambda _request: 400
    site = make_site(letters=QUICK).start()
    site.write("anna")
    until(lambda: len(site.attempts_at(1)) > 6, "more refusals than an outage takes")
    assert site.status()["ready"]


def fail_for(*keys):
    return lambda request: 500 if request.events()[0].key in keys else None


def test_a_key_that_waits_alone_is_shown_and_is_no_stall(make_site, receiver):
    receiver.script = fail_for("slow")
    site = make_site(over={"limits": {"stall_timeout_ms": 3_000}}).start()
    site.write("slow", "other")
    site.relay.wait_for_log("an event waits for its receiver")  # Although nothing else has come.
    status = site.status()
    assert status["ready"] and status["stuck_event"]["event_id"] == site.id_of(1)
    assert "other keys go on" in status["catch_up"]["text"]
    assert "stalled" not in site.relay.log_text()
    assert site.relay.metric("outbox_oldest_unconfirmed_age_seconds") >= 3  # The alerts' figure.

    receiver.script = lambda _request: 500
    site.write("other")
    site.wait_not_ready("500")


def test_a_stop_parks_a_key_that_waits_alone_and_repeats_nothing(make_site, receiver):
    receiver.script = fail_for("slow")
    site = make_site(over=LONG_STOP, letters=QUICK, patience_ms=3_600_000).start()
    waiting = site.write("slow", "slow")
    site.write(*range(20))
    site.assert_all_arrive_in_order(but=waiting)
    assert site.relay.stop() == EXIT_OK
    assert site.letters("reason") == {1: "postponed"}
    receiver.script = lambda _request: None
    site.start().assert_all_arrive_in_order()
    assert len(receiver.accepted()) == len(site.keys)


def test_a_stop_in_an_outage_parks_nothing(make_site, receiver):
    receiver.script = fail_for("slow")
    site = make_site(over={"limits": {"shutdown_timeout_ms": 2_000}}).start()
    site.write("slow", "other")
    site.assert_all_arrive_in_order(but=[1])
    receiver.script = lambda _request: 500
    late = site.write("anna", "ben")
    until(lambda: all(len(site.attempts_at(number)) > 1 for number in late), "the outage")
    assert site.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    assert site.letters() == {}
    receiver.script = lambda _request: None
    site.start().assert_all_arrive_in_order()


def test_a_stop_leaves_a_failing_event_that_nothing_has_overtaken(make_site, receiver):
    receiver.script = fail_for("slow")
    site = make_site(over=LONG_STOP).start()
    site.write("slow")
    until(lambda: receiver.requests, "the first failure")
    assert site.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    assert site.letters() == {}  # It may as well be an outage.
    receiver.script = lambda _request: None
    site.start().assert_all_arrive_in_order()
