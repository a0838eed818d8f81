"""Recent events, the search by id and the graphs' history, in a real browser."""

import json
import re

from support.cleanup import wait_until
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.status_page import CONTRAST, keep
from support.rigs.traced import ILLEGAL_TOPIC, PRIVATE

RECENT, TRACE = '[data-field="recent"]', '[data-field="trace"]'


def show(browser, s):
    browser.open(f"http://127.0.0.1:{s.relay.http_port}/")
    browser.wait_text("#fresh", "live", PATIENCE_S)


def search(browser, event_id):
    browser.script("{ const e = document.getElementById('event-id'); e.focus(); e.select(); }")
    browser.ask("Input.insertText", text=event_id)
    browser.script("document.querySelector('#search button').click()")
    return browser.wait_text(TRACE, event_id, PATIENCE_S)


def test_the_page_opens_with_history_and_finds_an_event(traced, browser):
    s = traced()
    s.flood(500)
    event = [s.emit(key="same", deleted=True) for _ in range(3)][-1]
    s.expect_delivered(event)

    def burst_is_over():
        rates = [point[1] for point in json.loads(s.relay.get("/history")[1])["test"]]
        return any(rates) and rates[-2:] == [0, 0]

    wait_until(burst_is_over, PATIENCE_S, "two quiet samples", 0.1)
    show(browser, s)
    for graph in ("throughput", "latency"):
        curve = f"document.querySelector('[data-graph={graph}] .curve').getAttribute('d')"
        assert "4.0" in re.findall(r"[ML][\d.]+ ([\d.]+)", browser.script(curve)), "the peak"
    record = s.consumed(event)
    place = [s.topic, str(record.partition), str(record.offset)]
    newest = browser.text(RECENT + " tbody tr").split()
    assert event in newest and newest[-3:] == place
    answer = " ".join(search(browser, event).split())
    assert "✓ delivered" in answer and "topic {} partition {} offset {}".format(*place) in answer
    keep(browser, "trace")

    assert "unknown" in search(browser, "<img src=x> a+b&c='d'")
    s.run("pause")
    waiting = s.emit()
    assert "unknown" in search(browser, waiting)
    assert s.run_line(browser.text(TRACE + " code")).stdout.startswith("waiting: ")
    s.run("resume")
    browser.wait_text(TRACE, "✓ delivered", PATIENCE_S)
    assert PRIVATE not in browser.script("document.documentElement.outerHTML")
    assert browser.script(CONTRAST) == [] and browser.errors == []


def test_the_count_of_dead_letters_agrees_with_their_list(traced, browser):
    s = traced()
    show(browser, s)
    events = [s.emit(ILLEGAL_TOPIC) for _ in range(4)]
    browser.wait_text('[data-field="letters"]', events[-1], PATIENCE_S)
    assert "4 dead letters" in browser.text("#overall")
    search(browser, events[0])
    assert "unroutable" in browser.wait_text(TRACE, "✖ dead letter", PATIENCE_S)
    keep(browser, "four-dead-letters")
    s.run("dead-letters discard", "--id", events[0])
    browser.wait_text("#overall", "3 dead letters", PATIENCE_S)
    assert "since retried or discarded" in browser.text('[data-field="letters-note"]')


def test_events_need_the_token(traced):
    s = traced()
    s.relay.stop()
    s.relay.config["http"]["token"] = "page-token"
    s.relay.write_config()
    s.start()
    for path in ("/events", "/trace?id=1", "/history"):
        assert s.relay.get(path)[0] == 401
