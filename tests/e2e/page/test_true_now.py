"""The page shows what is true now, and stays easy with two pipelines, a busy key and a pair.

The screenshots stay in the folder that OUTRIDER_SCREENSHOTS names, if it does.
"""

import contextlib
import re

import pytest

from support.cleanup import wait_until
from support.proxies.outages import wait_status
from support.rigs.control import command, obeyed, socket_in
from support.rigs.incident import REFUSED, webhook_shop
from support.rigs.pair import ADMIN, PATIENCE_S, TOO_LARGE, PairRig
from support.rigs.relay import Relay
from support.rigs.rig import merged
from support.rigs.status_page import (
    assert_fits,
    click,
    enter,
    has_focus,
    is_on_screen,
    keep,
    press,
    resize,
)

FOUND, LIST = '[data-field="trace"]', '[data-field="list"]'
PLAIN = {"kafka": {"properties": {"compression.codec": "none"}}}
BY_HAND = {"dead_letters": {"automatic_retry": "off"}}
FOLLOWERS = 250


def line(name, part=""):
    return f'[data-line="{name}"] {part}'


def sign_in(browser, relay):
    resize(browser, 1200)
    browser.open(f"http://127.0.0.1:{relay.http_port}/")
    click(browser, "#sign-in")
    enter(browser, "#token", ADMIN)
    browser.wait_text("#role", "admin", PATIENCE_S)


def start(relay):
    relay.config["http"]["admin_token"] = ADMIN
    socket_in(relay)
    relay.start()


def limit_size(r, size):
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": size})


def letters_of(relay, *words):
    code, lines, errors = command(relay, "dead-letters", *words)
    assert code == 0, errors
    rows = [each.get("row", each) for each in lines]
    return [row for row in rows if "number" in row]


def attempts_shown(browser):
    cell = browser.text(LIST + " td.number")
    return int(cell) if cell else 0


@pytest.fixture
def refusing(rig):
    """Makes a rig whose topic refuses a payload that ends with TOO_LARGE."""

    def make(name, over=None):
        r = rig(create_topic=False, over=merged({"name": name, **PLAIN}, over or {}))
        r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
        return r

    return make


@pytest.fixture
def busy_key(refusing, browser):
    """Of two pipelines, the second gets a refused event with many followers."""
    orders, payments = refusing("orders"), refusing("payments", BY_HAND)
    with Relay(orders.pipeline, payments.pipeline) as relay:
        start(relay)
        sign_in(browser, relay)
        orders.insert("1")
        payments.insert("0" + TOO_LARGE, *map(str, range(1, FOLLOWERS + 1)))
        payments.wait_confirmed(PATIENCE_S)
        yield relay, payments
        assert browser.errors == []


def test_each_pipeline_has_a_line_and_a_refused_event_stands_before_its_followers(
    busy_key, browser
):
    relay, _ = busy_key
    browser.wait_text(LIST, f"{FOLLOWERS} events wait", PATIENCE_S)
    assert re.findall("too_large|key_parked", browser.text(LIST)) == ["too_large"]
    counts = f"1 dead letter, {FOLLOWERS} waiting events"
    browser.wait_text("#overall", counts)
    browser.script("scrollTo(0, 0)")
    assert counts in browser.text(line("payments")) and "✓ ready" in browser.text(line("orders"))
    for name in ("orders", "payments"):
        assert is_on_screen(browser, line(name)) and "lag " in browser.text(line(name))
    assert_fits(browser, "two-pipelines")

    click(browser, "#list-followers")
    browser.wait_text(LIST, "key_parked")
    keep(browser, "followers")
    click(browser, LIST + " .link")
    assert f"{FOLLOWERS} events wait" in browser.wait_text("#letter-content", "too_large")
    assert_fits(browser, "refused-event")
    click(browser, "#letter-close")
    first, second = letters_of(relay, "list", "--pipeline", "payments")[:2]
    shown = [
        letters_of(relay, "show", str(each["number"]), "--pipeline", "payments")[0]
        for each in (first, second)
    ]
    assert (shown[0]["followers"], shown[1]["behind"]) == (FOLLOWERS, first["number"])

    browser.script("goToLetters('orders')")
    card = browser.wait_text("#dead-letters", "None in pipeline orders.")
    assert f"Pipeline payments: {counts}" in card
    click(browser, '[data-field="links"] button')
    browser.wait_text(LIST, "too_large")
    press(browser, "Enter", line("payments", ".name"))
    assert has_focus(browser, '[data-pipeline="payments"]')
    assert is_on_screen(browser, '[data-pipeline="payments"] [data-field="lag"]')


def test_a_key_is_released_by_keyboard_and_its_events_count_as_published(busy_key, browser):
    relay, payments = busy_key
    press(browser, "Enter", line("payments", '[data-field="count"]:not([hidden])'))
    assert has_focus(browser, "#dead-letters")
    press(browser, "Enter", LIST + " .action button")
    assert "only on request" in browser.wait_text("#letter-content", "attempts\n1")
    press(browser, "Enter", "#retry")
    browser.wait_text("#letter-said", "1 refused again", PATIENCE_S)
    browser.wait_text("#letter-content", "attempts\n2")
    assert has_focus(browser, "#retry")
    press(browser, "Escape")
    wait_until(lambda: attempts_shown(browser) == 2, PATIENCE_S, "the second attempt")
    assert has_focus(browser, LIST + " .action button"), "although the list was drawn again"

    limit_size(payments, 1_000_000)
    press(browser, "Enter")

    def retried():
        """The relay learns the new limit at its next look at the topic."""
        press(browser, "Enter", "#retry")
        said = browser.wait_text("#letter-said", lambda text: text[:1] in ("✓", "✖"), PATIENCE_S)
        return f"✓ {FOLLOWERS + 1} delivered" in said

    wait_until(retried, PATIENCE_S, "the retry", 1)
    assert has_focus(browser, "#letter-close")
    press(browser, "Enter")
    browser.wait_text("#dead-letters", "None in pipeline payments.")
    assert has_focus(browser, "#dead-letters")
    assert len(payments.records(FOLLOWERS + 1)) == FOLLOWERS + 1
    browser.wait_text('[data-pipeline="payments"] summary', f"{FOLLOWERS + 1} published")
    browser.wait_text("#overall", "✓ ready")
    published = relay.metrics()['outbox_events_published_total{pipeline="payments"}']
    assert published == FOLLOWERS + 1

    for shown in (50, FOLLOWERS + 2):  # The other pipeline has sent one event.
        click(browser, "#more-events")
        recent = browser.wait_text("#recent", lambda text, n=shown: text.count("delivered") == n)
    assert "waiting" not in recent and "dead letter" not in recent
    enter(browser, "#event-id", browser.text("#recent td.id").upper())
    browser.wait_text(FOUND, "✓ delivered", PATIENCE_S)


@pytest.mark.usefixtures("overtaking")
def test_a_retry_time_is_named_only_while_a_retry_will_come(refusing, browser):
    retries = {"automatic_retry": "on", "max_attempts": 4, "retry_first_ms": 700}
    r = refusing("test", {"dead_letters": retries})
    start(r.relay)
    sign_in(browser, r.relay)
    r.insert("0" + TOO_LARGE)
    (letter,) = wait_until(lambda: letters_of(r.relay, "list"), PATIENCE_S, "the letter")
    assert (letter["retry_after"] is None) == (letter["attempts"] == 4)
    wait_until(lambda: attempts_shown(browser) == 4, PATIENCE_S, "the last attempt on the page")
    (letter,) = letters_of(r.relay, "show", str(letter["number"]))
    assert letter["attempts"] == 4 and letter["retry_after"] is None


def test_outages_show_no_old_figure_as_live(refusing, browser):
    r = refusing("test", {**BY_HAND, "limits": {"stall_timeout_ms": 1000}})
    start(r.relay)
    sign_in(browser, r.relay)
    for key in "abc":
        r.insert(key + TOO_LARGE, key=key)
    browser.wait_text("#overall", "3 dead letters", PATIENCE_S)
    r.wait_confirmed(PATIENCE_S)
    kept, *others = letters_of(r.relay, "list")
    obeyed(r.relay, "dead-letters", "discard", *(str(each["number"]) for each in others))
    browser.wait_text("#overall", "1 dead letter", PATIENCE_S)

    r.cluster.stop("immediate")
    browser.wait_text("#overall", lambda text: text == "✖ not ready", 30)
    assert "too_large" not in browser.wait_text("#dead-letters", "cannot be listed now")
    assert "dead letter" not in browser.text("#problems") + browser.text(line("test"))
    assert "lag 0 ms" not in browser.text(line("test"))
    keep(browser, "database-down")
    r.cluster.start()
    r.reconnect()
    browser.wait_text("#overall", lambda text: text == "✖ 1 dead letter", PATIENCE_S)
    browser.wait_text(LIST, kept["event_id"])

    r.kafka.freeze()
    r.insert("1")
    browser.wait_text(line("test"), re.compile(r"stalled.*lag .*\d s", re.DOTALL).search, 60)
    assert "1 dead letter" in browser.text("#overall") and kept["event_id"] in browser.text(LIST)
    assert_fits(browser, "broker-down")
    r.kafka.thaw()
    browser.wait_text(line("test"), "✓ ready", PATIENCE_S)


def test_polled_rows_are_not_counted_while_the_database_is_down(victim_postgres):
    with webhook_shop(victim_postgres, source="polling") as shop:
        shop.configure({"dead_letters": {"max_attempts": 1}})
        shop.restart()
        shop.emit("17", "OrderPlaced", REFUSED)

        def wait_for(refused):
            wait_status(
                shop.relay, lambda now: now["dead_letters"]["refused"] == refused, "a count"
            )

        wait_for(1)
        victim_postgres.stop("immediate")
        wait_for(None)
        victim_postgres.start()
        shop.reconnect()
        wait_for(1)


def test_without_the_relay_an_action_fails_at_its_button_and_no_token_is_judged(rig, browser):
    r = rig()
    start(r.relay)
    sign_in(browser, r.relay)
    pause, result = '[data-field="pause"] button', line("test", '[data-field="result"]')
    for label in ("Resume", "Pause"):
        press(browser, "Enter", pause)
        browser.wait_text(pause, label)
        assert has_focus(browser, pause)
    browser.wait_text(result, "✓ Resumed")

    r.relay.kill()
    browser.wait_text("#overall", "no answer")
    browser.script("RESULT_MS.act = 3000")
    press(browser, "Enter", pause)
    browser.wait_text(result, "Could not pause pipeline test: no answer from the relay")
    assert is_on_screen(browser, result) and is_on_screen(browser, pause)
    assert has_focus(browser, pause)
    keep(browser, "failed-pause")
    wait_until(lambda: browser.text(result) is None, 20, "the error to go")

    r.relay.start()
    click(browser, "#forget")
    click(browser, "#sign-in")
    r.relay.kill()
    enter(browser, "#token", ADMIN)
    assert "could not be checked" in browser.wait_text("#token-said", lambda text: text)
    r.relay.start()
    press(browser, "Enter")
    browser.wait_text("#role", "admin", PATIENCE_S)


def test_a_standby_shows_the_pipelines_letters_and_then_its_own_figures(
    victim_postgres, victim_kafka, browser
):
    with contextlib.closing(PairRig(victim_postgres, victim_kafka)) as r:
        r.start()
        r.make_letters(1)
        r.insert("2", "3")
        sign_in(browser, r.second)
        shown = browser.wait_text(line("test"), "1 dead letter, 2 waiting events", PATIENCE_S)
        assert "standby" in shown and "events/s" not in shown
        browser.wait_text(LIST, "2 events wait", PATIENCE_S)
        keep(browser, "standby")
        click(browser, LIST + " .action button")
        browser.wait_text("#letter-content", "too_large")
        obeyed(r.first, "dead-letters", "discard", "--all")
        browser.wait_text("#letter-said", "It has been retried or discarded", PATIENCE_S)
        assert browser.text("#retry") is None
        click(browser, "#letter-close")
        browser.wait_text(LIST, lambda text: "too_large" not in text, PATIENCE_S)

        r.first.stop()
        assert "standby" not in browser.wait_text(line("test"), "events/s", PATIENCE_S)
        obeyed(r.second, "dead-letters", "retry", "--all")
        browser.wait_text("#overall", "✓ ready", PATIENCE_S)
        assert r.read() == ["0", "2", "3"] and browser.errors == []
