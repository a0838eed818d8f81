"""An event is blamed only while its destination takes others, and a stuck one can be skipped."""

import itertools
import json

import pytest

from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.status_page import click, enter
from support.rigs.webhook_site import PATIENCE_S, numbers_of, until
from support.servers.certificates import Authority
from support.servers.webhook_receiver import Answer

DEFAULTS = {"on_poison": "dead_letter"}
QUICK_RETRIES = {"on_poison": "park_key", "retry_first_ms": 200, "max_attempts": 20}
HANG = Answer(fault="hang")
full = pytest.mark.full


def only_for(number, answer):
    return lambda request: answer if number in numbers_of(request) else 200


def test_400_for_everything_is_an_outage_after_five(make_site, nginx):
    site = make_site(url=nginx.url, letters=DEFAULTS).start()
    nginx.restart(certificate=Authority().issue("nginx", "127.0.0.1"))
    site.keep_writing(2, *range(20))
    assert len(site.letters()) <= 5
    site.wait_not_ready("400")
    until(lambda: len(site.letters()) == 5, "five dead letters")
    nginx.restart()
    site.assert_all_arrive_in_order(but=site.letters())


def test_statuses_that_the_user_has_listed_are_always_believed(make_site, receiver):
    site = make_site(letters=DEFAULTS).start()
    site.pipeline["webhook"]["dead_letter_statuses"] = [400, 413, 415, 422]
    site.command("reload")
    receiver.script = lambda _request: 400
    site.write(*range(20))
    until(lambda: len(site.letters()) == 20, "a dead letter for each event")


@pytest.mark.parametrize("status", [403, pytest.param(404, marks=full)])
def test_an_event_that_alone_is_denied_becomes_a_dead_letter(make_site, receiver, status):
    receiver.script = only_for(1, status)
    site = make_site(letters=DEFAULTS, patience_ms=300).start()
    site.write("bad", "bad")
    assert site.beside_others(site.letters, "a dead letter") == {1: f"HTTP_{status}"}
    site.assert_all_arrive_in_order(but=[1])
    site.wait_slot_released()


@pytest.mark.parametrize("answer", [HANG, pytest.param(503, marks=full)], ids=["hang", "503"])
def test_an_unanswered_event_is_retried_from_the_table(make_site, receiver, answer):
    receiver.script = only_for(1, answer)
    site = make_site(letters=QUICK_RETRIES, patience_ms=300, timeout_ms=500).start()
    site.write("bad", "bad")
    site.beside_others(lambda: 1 in site.letters(), "a dead letter")
    site.wait_slot_released()
    receiver.script = lambda _request: 200
    site.assert_all_arrive_in_order()


@pytest.mark.parametrize(
    ("policy", "status"), [("stop", 403), pytest.param("dead_letter", 503, marks=full)]
)
def test_what_the_policy_has_no_use_for_is_waited_out(make_site, receiver, policy, status):
    receiver.script = only_for(1, status)
    site = make_site(letters={"on_poison": policy}, patience_ms=100).start()
    site.write("bad")
    site.beside_others(lambda: len(site.attempts_at(1)) > 20, "many attempts")
    if policy == "stop":
        assert "keeps no dead letters" in site.command("skip", code=EXIT_CONFIGURATION)
    receiver.script = lambda _request: 200
    site.assert_all_arrive_in_order()


@pytest.mark.usefixtures("overtaking")
def test_a_missing_path_follows_on_topic_error(make_site, receiver):
    receiver.script = lambda request: 404 if request.path == "/absent" else 200
    site = make_site(url=receiver.url + "/${topic}", letters={"on_topic_error": "dead_letter"})
    lost = site.start().write("a", "a", "b", topic="absent")
    site.beside_others(lambda: len(site.letters()) == 3, "the path's dead letters")
    assert site.letters("reason") == dict.fromkeys(lost, "topic_missing")
    site.assert_all_arrive_in_order(but=lost)


def test_one_success_as_an_outage_begins_blames_no_event(make_site, receiver):
    receiver.script = lambda request: 200 if request.key == "lucky" else 500
    site = make_site(letters=DEFAULTS, patience_ms=300).start()
    site.write(*"a" * 10)
    until(lambda: receiver.requests, "the first failure")
    site.write("lucky")
    until(lambda: len(receiver.requests) > 25 or site.letters(), "many attempts")
    assert site.letters() == {}
    site.write("b")  # Until then, the key may well be waiting alone.
    site.wait_not_ready("500")
    receiver.script = lambda _request: 200
    site.assert_all_arrive_in_order()


def test_an_outage_uses_no_attempts_of_a_parked_key(make_site, receiver):
    receiver.script = lambda _request: 500 if receiver.requests else 422
    site = make_site(letters=QUICK_RETRIES).start()
    site.write("a", "a")
    until(lambda: len(site.attempts_at(1)) > 3, "retries in the outage")
    assert site.letters("attempts") == {1: 1}
    receiver.script = lambda _request: 200
    site.assert_all_arrive_in_order()


def test_bad_events_are_found_although_every_batch_fails(make_site, receiver):
    bad = set(range(50, 2_000, 100))
    receiver.script = lambda request: 500 if bad & set(numbers_of(request)) else 200
    site = make_site(letters=DEFAULTS, batch_events_max=100, patience_ms=300).start()
    site.write(*(number % 101 for number in range(2_000)))
    until(lambda: len(site.letters()) >= len(bad) / 2, "dead letters without further events")
    site.beside_others(lambda: site.letters().keys() == bad, "the other dead letters")
    site.assert_all_arrive_in_order(but=bad)


@full
def test_retries_grow_apart_and_go_on_after_a_restart(make_site, receiver):
    receiver.script = only_for(1, 500)
    site = make_site(over={"dead_letters": {"retry_first_ms": 1_000}}, patience_ms=300).start()
    site.write("bad", "bad")
    delays = {}

    def has_attempts(count):
        delay = "ARRAY[attempts, extract(epoch FROM retry_after - last_failure)]::float8[]"
        delays.update(site.letters(delay).values())
        return count in delays

    site.beside_others(lambda: has_attempts(2), "a retry")
    site.wait_slot_released()
    site.relay.kill()
    site.start().beside_others(lambda: has_attempts(4), "further retries")
    assert delays[1] < delays[4] and 6.4 <= delays[4] <= 8
    receiver.script = lambda _request: 200
    site.assert_all_arrive_in_order()


def test_init_writes_retries_for_about_a_day(make_site):
    assert "dead_letters" not in make_site().pipeline  # By default they have no end.
    letters = make_site(sets=["dead_letters.on_poison=dead_letter"]).pipeline["dead_letters"]
    assert letters["automatic_retry"] == "on"
    delays_s = (min(5 * 2**n, int(letters["retry_max_ms"]) / 1000) for n in itertools.count())
    assert 24 <= sum(itertools.islice(delays_s, int(letters["max_attempts"]) - 1)) / 3600 <= 28


# A stuck event


@pytest.mark.parametrize(
    ("answer", "code"), [(403, "HTTP_403"), pytest.param(HANG, "TIMEOUT", marks=full)]
)
def test_a_stuck_event_is_named_and_skipped_on_a_quiet_night(make_site, receiver, answer, code):
    receiver.script = only_for(1, answer)
    site = make_site(letters=DEFAULTS, timeout_ms=1_000).start()
    assert "no event is stuck" in site.command("skip", code=EXIT_CONFIGURATION)
    site.write("a", "a")
    stuck = until(lambda: site.status()["stuck_event"], "the event to be named")
    assert (stuck["event_id"], stuck["code"]) == (site.id_of(1), code) and stuck["attempts"] > 1
    advice = f"\"outrider skip -c '{site.relay.config_path}'\""
    status = site.command("status")
    assert site.id_of(1) in status and advice in status, status
    traced = json.loads(site.relay.get("/trace?id=" + site.id_of(1))[1])
    assert traced["pipelines"][0]["events"][0]["cause"].startswith(stuck["message"])
    assert site.id_of(1) in site.command("skip", site.id_of(2), code=EXIT_CONFIGURATION)
    assert site.letters() == {}

    assert json.loads(site.command("skip", site.id_of(1), "--json"))["skipped"]
    assert site.letters() == {1: code}
    site.assert_all_arrive_in_order(but=[1])
    site.wait_slot_released()
    assert site.status()["stuck_event"] is None


def test_a_skipped_row_is_not_polled_again(make_site, receiver):
    receiver.script = only_for(1, 403)
    polling = ["source.mode=polling", "source.polling.hold_max_ms=120000"]
    site = make_site(sets=polling).start()
    site.write("a")
    until(lambda: site.status()["stuck_event"], "the event to be named")
    assert "is now a dead letter" in site.command("skip")
    site.write("b")
    site.assert_all_arrive_in_order(but=[1])
    assert site.sql("SELECT aggregate_id FROM outbox WHERE retry_after = 'infinity'") == [("a",)]


def test_the_page_names_a_stuck_event_and_lets_the_admin_skip_it(make_site, receiver, browser):
    receiver.script = only_for(1, 403)
    site = make_site(letters=DEFAULTS)
    site.relay.config["http"]["admin_token"] = "the-admins-token"
    site.start().write("a", "a")
    browser.open(f"http://127.0.0.1:{site.relay.http_port}/")
    text = browser.wait_text("#problems", "An event is stuck", PATIENCE_S)
    assert site.id_of(1) in text and "attempts" in text and "Skip it" not in text
    click(browser, "#sign-in")
    enter(browser, "#token", "the-admins-token")
    browser.wait_text("#problems", "Skip it", PATIENCE_S)
    click(browser, "#problems [data-field=action] button")
    click(browser, "#confirm-yes")
    browser.wait_text("#problems", "is now a dead letter", PATIENCE_S)
    site.assert_all_arrive_in_order(but=[1])
    assert browser.errors == []


def test_the_status_does_not_call_one_hanging_event_an_outage(make_site, receiver):
    receiver.script = only_for(1, HANG)
    over = {"limits": {"stall_timeout_ms": 1_000}}
    site = make_site(letters=DEFAULTS, timeout_ms=500, over=over).start()
    site.write("bad")
    site.beside_others(lambda: len(site.attempts_at(1)) > 5, "several timeouts")
    site.beside_others(lambda: "one key waits" in site.status()["reason"], "the key to be named")
    status = site.status()
    assert "unreachable" not in json.dumps(status)
    assert status["ready"] and status["stuck_event"]["event_id"] == site.id_of(1)
