"""An incident is mended from the status page, in a real browser and without a terminal."""

import contextlib
import json
import re

import pytest

from support.cleanup import wait_until
from support.rigs.incident import ADMIN, READER, REFUSED, Shop, webhook_shop
from support.rigs.matrix_site import PATIENCE_S, KafkaDestination
from support.rigs.status_page import assert_fits, choose, click, enter

pytestmark = pytest.mark.usefixtures("reporting")

FOUND, LIST = '[data-field="trace"]', '[data-field="list"]'
PAUSE = '[data-field="pause"] button'


@pytest.fixture
def shop(postgres):
    with webhook_shop(postgres) as made:
        yield made


def states(text):
    return re.findall(r"[✓✖▲] ([a-z]+(?: letter)?)", text)


def test_order_17_is_found_explained_retried_and_delivered(postgres, kafka, browser):
    with contextlib.closing(Shop(postgres, KafkaDestination(kafka), sink="kafka")) as shop:
        kafka.admin.alter_topic(shop.topic, {"max.message.bytes": 5_000})
        shop.configure({"kafka": {"properties": {"compression.codec": "none"}}})
        shop.restart(admin_token=ADMIN)
        placed, paid = {"order": 17}, {"order": 17, "invoice": "é" * 100_000}
        shop.emit("17", "OrderPlaced", placed)
        shop.emit("17", "OrderPaid", paid)
        shop.emit("18", "OrderPlaced", {"order": 18})
        wait_until(lambda: len(shop.arrived()) == 2, PATIENCE_S, "the other events", 0.1)

        shop.open_page(browser, ADMIN)
        enter(browser, "#event-id", "17")
        found = browser.wait_text(
            FOUND, lambda text: states(text) == ["delivered", "dead letter"], PATIENCE_S
        )
        assert "2 events with the key 17" in found and "larger than" in found
        browser.wait_text(LIST, "too_large")
        assert_fits(browser, "found")
        click(browser, FOUND + " td button")
        letter = browser.wait_text("#letter-content", "takes at most 5000")
        assert '"invoice": "éé' in letter and "The start of 195 KiB" in letter
        assert_fits(browser, "letter")
        click(browser, "#retry")
        browser.wait_text("#letter-said", "1 refused again", PATIENCE_S)
        assert paid not in shop.arrived()

        kafka.admin.alter_topic(shop.topic, {"max.message.bytes": 1_000_000})

        def retried():
            """The relay learns the new limit at its next look at the topic."""
            click(browser, "#retry")
            said = browser.wait_text("#letter-said", lambda text: text[:1] in ("✓", "✖"), 60)
            return "✓ Delivered" in said

        wait_until(retried, PATIENCE_S, "the retry", 1)
        click(browser, "#letter-close")
        browser.wait_text(FOUND, lambda text: states(text) == ["delivered"] * 2, PATIENCE_S)
        wait_until(lambda: paid in shop.arrived(), PATIENCE_S, "the event", 0.1)
        assert [each for each in shop.arrived() if each["order"] == 17] == [placed, paid]
        browser.wait_text("#overall", "✓ ready", PATIENCE_S)
        assert browser.errors == [] and shop.denials() == []
        assert all(url.startswith((shop.url, "data:", "about:")) for url in browser.requests)


def test_a_retry_that_is_refused_again_leaves_a_dead_letter(shop):
    shop.restart(admin_token=ADMIN)
    event = shop.emit("17", "OrderPlaced", REFUSED)
    number = shop.letter_of(event)

    def retry_and_trace():
        assert shop.command("dead-letters.retry", ADMIN, number=number)[0] == 200
        answers = [
            shop.command("trace", **asked)[1][-1] for asked in ({"key": "17"}, {"id": event})
        ]
        return [[e["state"] for e in one["result"]["pipelines"][0]["events"]] for one in answers]

    assert retry_and_trace() == [["dead_letter"]] * 2
    shop.mend()
    assert retry_and_trace() == [["delivered"]] * 2


@pytest.mark.parametrize("followers", [30, pytest.param(120_000, marks=pytest.mark.full)])
def test_a_list_finds_the_refused_event_behind_any_number_of_followers(postgres, followers):
    with webhook_shop(postgres, on_poison="park_key") as shop:
        shop.configure({"dead_letters": {"automatic_retry": "off"}})
        shop.restart()
        first = shop.letter_of(shop.emit("17", "OrderPlaced", REFUSED))
        other = shop.letter_of(shop.emit("18", "OrderPlaced", REFUSED))
        shop.copy_letter(followers)
        shop.sql(
            "UPDATE outrider.dead_letters SET attempts = 0, reason = 'key_parked',"
            " parked_key = '17' WHERE number > %s",
            (other,),
        )

        def page(**arguments):
            *rows, end = shop.command("dead-letters.list", limit=20, **arguments)[1]
            return [each["row"] for each in rows], end["result"].get("next")

        found, after = page(newest_first=True, without_followers=True)
        while after:
            more, after = page(newest_first=True, without_followers=True, after=after)
            found += more
        counts = [(each["number"], each.get("followers")) for each in found]
        assert counts == [(other, None), (first, min(followers, 10_000))]
        assert {each["behind"] for each in page(newest_first=True)[0]} == {first}


def test_a_key_that_is_also_another_events_id_comes_first(shop, browser):
    shop.restart(admin_token=ADMIN)
    both = shop.emit("18", "OrderPlaced", REFUSED)
    shop.letter_of(both)
    shop.emit(both, "OrderPaid", "paid")
    wait_until(shop.arrived, PATIENCE_S, "the event", 0.1)
    shop.open_page(browser, ADMIN)
    enter(browser, "#event-id", both)
    click(browser, "#search-table")
    of_key, of_id = browser.wait_text(FOUND, "has been searched", PATIENCE_S).split("With the id")
    assert (states(of_key), states(of_id)) == (["delivered"], ["dead letter"])


def test_discard_asks_first_and_a_pause_holds_events_back(shop, browser):
    shop.restart(token=READER, admin_token=ADMIN)
    key = "customer-4711"
    event = shop.emit(key, "OrderPlaced", REFUSED)
    number = shop.letter_of(event)
    shop.open_page(browser, ADMIN)
    click(browser, LIST + " button")
    browser.wait_text("#letter-content", f'its answer: cannot ship "{REFUSED}"')
    click(browser, "#discard")
    assert "only copy" in browser.wait_text("#confirm p", "never be delivered")
    click(browser, "#confirm-no")
    assert "dead-letters.discard" not in shop.relay.log_text()
    # Within one task, the cancelled question's close event comes after the next has opened.
    browser.script("['discard', 'confirm-no', 'discard'].forEach((id) => window[id].click())")
    click(browser, "#confirm-yes")
    browser.wait_text("#letter-said", "✓ Discarded")
    assert shop.sql("SELECT count(*) FROM outrider.dead_letters") == [(0,)]
    click(browser, "#letter-close")
    enter(browser, "#event-id", event)
    browser.wait_text(FOUND, "▲ discarded")

    click(browser, PAUSE)
    browser.wait_text("#problems", "Paused by an operator")
    shop.emit(key, "OrderPaid", "paid")
    enter(browser, "#event-id", key)
    browser.wait_text(FOUND, "with the key")
    click(browser, "#search-table")
    browser.wait_text(FOUND, lambda text: states(text)[-1:] == ["waiting"], PATIENCE_S)
    assert shop.arrived() == []
    browser.wait_text(PAUSE, "Resume")
    click(browser, PAUSE)
    wait_until(lambda: shop.arrived() == ["paid"], PATIENCE_S, "the event", 0.1)
    browser.wait_text(FOUND, lambda text: states(text)[-1:] == ["delivered"], PATIENCE_S)

    assert not [url for url in browser.requests if key in url or ADMIN in url]
    log = shop.relay.log_text()
    actions = [line for line in log.splitlines() if "command received over HTTP" in line]
    names = [re.search(r"command=(\S+)", line)[1] for line in actions]
    searches = ["trace", "trace"]  # The table is searched by id and by key.
    assert names == ["dead-letters.show", "dead-letters.discard", "pause", *searches, "resume"]
    assert all("peer=127.0.0.1" in line for line in actions) and f"number={number}" in actions[1]
    assert key not in log[log.index(actions[0]) :] and ADMIN not in log and REFUSED not in log


def test_the_list_is_paged_and_filtered_after_a_restart(shop, browser):
    shop.restart()
    first = shop.emit("1", "OrderPlaced", REFUSED)
    shop.letter_of(first)
    shop.copy_letter(45)
    shop.restart()
    browser.ask("Emulation.setTimezoneOverride", timezoneId="UTC")
    shop.open_page(browser)

    def shows(*numbers):
        wanted = [f"copy-{number}" for number in numbers]
        return browser.wait_text(LIST, lambda text: re.findall(r"copy-\d+", text) == wanted)

    shows(*range(45, 25, -1))
    assert "Set the option http.admin_token" in browser.text("#dead-letters")
    assert_fits(browser, "list")
    click(browser, "#letters-older")
    shows(*range(25, 5, -1))
    click(browser, "#letters-older")
    assert first in shows(5, 4, 3, 2, 1)
    assert browser.script("document.getElementById('letters-older').disabled")
    click(browser, "#letters-newer")
    shows(*range(25, 5, -1))
    choose(browser, "#letters-reason", "bad_timestamp")
    shows(41, 31, 21, 11, 1)
    choose(browser, "#letters-reason", "")
    enter(browser, "#letters-topic", "invoices")
    shows(42, 32, 22, 12, 2)
    choose(browser, "#letters-since", "2020-01-01T00:00:12")
    choose(browser, "#letters-until", "2020-01-01T00:00:42")
    shows(32, 22, 12)
    listed = shop.run("dead-letters list", "--for-topic", "invoices", "--json").stdout
    assert re.findall(r"copy-(\d+)", listed) == ["2", "12", "22", "32", "42"]

    for number in range(8):
        shop.emit("2", "OrderPlaced", number)
    rows = "document.querySelectorAll('#recent tbody tr').length"
    click(browser, "#more-events")
    wait_until(lambda: browser.script(rows) == 8, PATIENCE_S, "all recent events")
    assert browser.errors == []


def test_markup_stays_text(shop, browser):
    def markup(place):
        return f"<img src=x onerror=ran=1><b id={place}>"

    shop.configure({"route": {"topic": None, "replacement": "${routedByValue}"}})
    shop.restart(admin_token=ADMIN)
    shop.letter_of(shop.emit(markup("key"), markup("topic"), REFUSED + markup("payload")))
    shop.sql(
        "UPDATE outrider.dead_letters SET topic = %s, code = %s",
        (markup("topic").encode(), markup("code")),
    )
    shop.open_page(browser, ADMIN)
    assert markup("topic") in browser.wait_text(LIST, markup("key"))
    enter(browser, "#event-id", markup("key"))
    assert markup("key") in browser.wait_text(FOUND, markup("code"))
    click(browser, FOUND + " td button")
    browser.wait_text("#letter-content pre", json.dumps(REFUSED + markup("payload")))
    assert markup("payload") in browser.text("#letter-content .cause")
    click(browser, "#retry")
    browser.wait_text("#letter-said", markup("payload"), PATIENCE_S)
    assert browser.script("document.querySelectorAll('img, b').length + typeof ran") == "0undefined"
    assert browser.errors == []

    click(browser, "#letter-close")
    click(browser, "#forget")
    browser.wait_text("#dead-letters", "Sign in with the admin token")
    assert REFUSED not in browser.script("document.documentElement.outerHTML")
    assert markup("key") not in browser.text(LIST)


@pytest.mark.full
@pytest.mark.parametrize(
    "values, outcome",
    [({"source": "polling"}, "at the next poll"), ({"on_poison": "park_key"}, "2 delivered")],
)
def test_polled_rows_and_parked_keys_are_retried_too(postgres, browser, values, outcome):
    with webhook_shop(postgres, **values) as shop:
        shop.configure({"dead_letters": {"automatic_retry": "off"}})
        shop.restart(admin_token=ADMIN)
        shop.letter_of(shop.emit("17", "OrderPlaced", REFUSED))
        follower = shop.emit("17", "OrderPaid", "paid")
        if not shop.setup.polls:  # A polled row waits in the outbox, without a letter.
            shop.letter_of(follower)
        shop.open_page(browser, ADMIN)
        enter(browser, "#event-id", "17")
        browser.wait_text(FOUND, "✖ dead letter", PATIENCE_S)
        click(browser, "#search-table")
        found = browser.wait_text(FOUND, "has been searched", PATIENCE_S)
        assert states(found) == ["dead letter", "waiting"]
        assert found.count("Open") == (1 if shop.setup.polls else 2)
        click(browser, FOUND + " td button")
        browser.wait_text("#letter-content pre", REFUSED)
        shop.mend()
        click(browser, "#retry")
        browser.wait_text("#letter-said", outcome, PATIENCE_S)
        wait_until(lambda: sorted(shop.arrived()) == [REFUSED, "paid"], PATIENCE_S, "both", 0.1)
        click(browser, "#letter-close")
        browser.wait_text(FOUND, lambda text: states(text) == ["delivered"] * 2, PATIENCE_S)


@pytest.mark.full
def test_a_row_without_a_topic_shows_its_columns_and_all_can_be_retried(shop, browser):
    shop.configure({"route": {"topic": None, "replacement": "${routedByValue}"}})
    shop.restart(admin_token=ADMIN)
    shop.letter_of(shop.emit("17", "no\ttopic", "first"))
    shop.open_page(browser, ADMIN)
    click(browser, LIST + " button")
    assert '"first"' in browser.wait_text("#letter-content", "aggregate_type")
    click(browser, "#letter-close")
    shop.configure({"route": {"topic": shop.topic, "replacement": None}})
    shop.run("reload")
    click(browser, "#retry-all")
    click(browser, "#confirm-yes")
    browser.wait_text("#letters-said", "✓ Delivered", PATIENCE_S)
    assert shop.arrived() == ["first"]
