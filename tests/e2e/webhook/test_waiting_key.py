"""One key that a webhook does not take stops no other, and does not make the relay unready."""

import time

from support.rigs.webhook_site import until

SMALL_WINDOW = {"limits": {"in_flight_records_max": 20}}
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
