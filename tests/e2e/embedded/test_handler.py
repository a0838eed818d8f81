"""The handler sink: what a service's threads get, and what follows from their answers."""

import random
import time

import pytest

from support.rigs.webhook_site import until

POLLING = ["source.mode=polling"]
SECRET = "card 4111"


def test_a_handler_gets_the_event_as_a_broker_would(make_site, handler):
    site = make_site().start()
    site.write("anna", topic="OrderPlaced")
    (event,) = site.call_with(1).batch
    assert (event.pipeline, event.key, event.value) == (site.pipeline["name"], "anna", "1")
    assert (event.type, event.topic) == ("OrderPlaced", "OrderPlaced")
    assert event.id == event.id_header == site.id_of(1)
    assert site.relay.stop() == 0
    assert "on_failure" not in site.relay.log_text()


@pytest.mark.parametrize(("batch", "sets"), [(1, []), (20, []), (20, POLLING)])
def test_threads_work_at_once_but_never_on_one_key(make_site, handler, batch, sets):
    chance = random.Random(97)
    shared_keys, busiest = [], []

    def script(call):
        others = [each for each in handler.requests if each.reply is None and each is not call]
        keys = {event.key for event in call.batch}
        shared_keys.extend(e.key for each in others for e in each.batch if e.key in keys)
        busiest.append(len(others) + 1)
        time.sleep(chance.random() / 200)

    handler.script = script
    site = make_site(workers=3, pullers=2, batch_events_max=batch, sets=sets).start()
    for _ in range(10):
        site.write(*(chance.randrange(30) for _ in range(60)))
    site.assert_all_arrive_in_order()
    assert not shared_keys
    assert max(busiest) > 1
    assert min(batch, 2) <= max(len(call.batch) for call in handler.requests) <= batch
    assert site.relay.stop() == 0
    assert len(handler.accepted()) == 600


def test_an_event_without_an_answer_is_not_confirmed(make_site, handler):
    handler.hang_once_at(1)
    site = make_site().start()
    site.write("slow")
    site.write("quick")
    site.assert_arrivals([2])
    time.sleep(1)  # The relay would confirm several times.
    site.relay.kill()
    site.start().assert_all_arrive_in_order()
    assert [call.reply for call in site.attempts_at(1)] == [None, "done"]


def test_a_dropped_batch_comes_again_and_is_never_blamed(make_site, handler):
    handler.script = lambda call: "drop" if call.has(1) and len(site.attempts_at(1)) < 7 else None
    site = make_site(workers=0, pullers=1, patience_ms=100).start()
    site.write("anna", "anna")
    site.beside_others(lambda: 2 in site.arrived(), "the key to go on")
    site.assert_all_arrive_in_order()
    assert not site.letters()


@pytest.mark.parametrize(
    ("reply", "code"),
    [("reject", "REJECTED"), ("throw", "HANDLER_FAILED"), ("throw-number", "HANDLER_FAILED")],
)
def test_a_bad_event_is_a_dead_letter_that_can_be_retried(make_site, handler, reply, code):
    handler.script = lambda call: f"{reply} {SECRET}" if call.has(1) else None
    site = make_site(patience_ms=200).start()
    site.write("anna", "anna")
    assert site.beside_others(site.letters, "a dead letter") == {1: code}
    assert (len(site.attempts_at(1)) == 1) == (reply == "reject")
    site.assert_all_arrive_in_order(but=[1, 2])
    assert (SECRET in site.letters("convert_from(message, 'UTF8')")[1]) == (reply != "throw-number")
    assert SECRET not in site.relay.log_text() + site.command("status")

    handler.script = lambda _call: None
    site.command("dead-letters", "retry", "--all")
    until(lambda: not site.letters(), "the retry")
    site.assert_all_arrive_in_order()


def test_an_outage_of_the_destination_makes_no_dead_letter(make_site, handler):
    handler.script = lambda _call: "throw connection refused"
    site = make_site(patience_ms=100).start()
    site.keep_writing(1, "anna", "ben", "cleo")
    site.wait_not_ready("the handler has thrown")
    assert site.report()[0].startswith("unready active")
    handler.script = lambda _call: None
    site.assert_all_arrive_in_order()
    assert not site.letters()


def test_a_standby_takes_over_from_a_service_without_workers(make_site, handler):
    site = make_site(workers=0, timeout_ms=200).start()
    site.write("anna", "anna")
    site.wait_not_ready("no thread of the service asks for events")
    site.threads["WORKERS"] = "1"
    site.start_standby()
    site.assert_arrivals([1, 2])
