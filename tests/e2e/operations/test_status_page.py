"""The status page in a real browser: what a person sees, in light and dark, with and without token.

The screenshots stay in the folder that OUTRIDER_SCREENSHOTS names, if it does.
"""

import re

from support.cleanup import wait_until
from support.rigs.status_page import CONTRAST, keep

PIPELINE = '[data-pipeline="test"] '
TOKEN = "page-token-1"


def field(name):
    return f'{PIPELINE}[data-field="{name}"]'


def url(r):
    return f"http://127.0.0.1:{r.relay.http_port}/"


def number_in(text):
    return float(re.search(r"[\d.,]+", text).group().replace(",", ""))


def test_the_page_shows_live_figures_and_asks_nobody_else(rig, browser, victim_kafka):
    r = rig(create_topic=False, over={"kafka": {"properties": {"compression.codec": "none"}}})
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.start()
    r.numbers(100)
    browser.open(url(r))
    browser.wait_text("#overall", "✓ ready")
    browser.wait_text(field("state"), "✓ ready")
    browser.wait_text(field("flight"), "100")
    wait_until(lambda: browser.script("document.title") == "ready – Outrider", 10, "the title")
    assert "streaming" in browser.text(field("reason"))
    browser.wait_text(field("verdicts"), "healthy")
    browser.wait_text(field("catch-up"), "caught up")
    browser.wait_text(field("topics"), r.topic)
    # The summary stays visible when a pipeline is folded.
    browser.wait_text(f"{PIPELINE}summary", re.compile(r"lag .*, \d.* WAL retained").search)
    # The figures live: more rows, more published, a curve that rises.
    for start in range(101, 1101, 100):
        r.singles(100, start=start)
    browser.wait_text(field("flight"), "1,100")
    browser.wait_text(field("latency"), "99 %")
    top = browser.wait_text(field("throughput-top"), lambda text: number_in(text) > 50)
    assert "events/s" in top

    def rises_and_falls():
        curve = browser.script(f"document.querySelector('{PIPELINE}[data-graph=throughput] .curve')"
                               ".getAttribute('d')")
        heights = [float(y) for y in re.findall(r"[ML][\d.]+ ([\d.]+)", curve)]
        return len(heights) >= 3 and min(heights) < 10 and max(heights) > 50

    wait_until(rises_and_falls, 15, "a curve that rises and falls")
    # A dead letter with its reason.
    r.sql("INSERT INTO outbox (payload) SELECT string_agg(md5(random()::text), '')"
          " FROM generate_series(1, 1000)")
    browser.wait_text(field("letters"), "too_large", 30)
    browser.wait_text(field("letters-summary"), "1 in the table (1 too_large)", 30)
    time_with_zone = re.compile(r"\d:\d\d:\d\d(\s[AP]M)? (?![AP]M)[A-Z]{2,}")
    for times in (field("letters"), "#recent"):
        browser.wait_text(times, time_with_zone.search)
    keep(browser, "light")
    assert browser.errors == [], "nothing was refused by the policy, no script failed"
    elsewhere = [each for each in browser.requests if not each.startswith((url(r), "data:"))]
    assert elsewhere == [] and url(r) + "status" in browser.requests


def test_trouble_is_shown_in_words_and_old_figures_are_marked(rig, browser, victim_postgres):
    r = rig().start()
    browser.open(url(r))
    browser.wait_text(field("state"), "✓ ready")
    victim_postgres.stop("immediate")
    browser.wait_text("#overall", "not ready")
    browser.wait_text(field("reason"), "PostgreSQL is unreachable")
    browser.wait_text(field("errors"), "database")
    browser.wait_text(field("verdicts"), "not known")
    browser.wait_text(field("catch-up"), "not known")
    keep(browser, "trouble")
    r.relay.kill()
    browser.wait_text("#overall", "no answer")
    browser.wait_text("#fresh", "what is shown below is old")
    assert browser.script("document.getElementById('pipelines').className") == "stale"
    victim_postgres.start()
    r.relay.start()
    browser.wait_text("#overall", "✓ ready", 30)
    assert browser.script("document.getElementById('pipelines').className") == ""


def test_the_page_takes_a_token_once_and_keeps_it_for_the_tab(rig, browser):
    r = rig(env={"PAGE_TOKEN": TOKEN})
    r.relay.config["http"]["token"] = "${env:PAGE_TOKEN}"
    r.relay.write_config()
    r.start()
    browser.open(url(r))
    browser.wait_text("#ask", "asks for a token")
    assert browser.text(field("state")) is None
    assert browser.script("document.activeElement.id") == "token"
    keep(browser, "token")

    def give(token):
        # Typed and sent as a person does it.
        browser.script("document.getElementById('token').focus()")
        browser.ask("Input.insertText", text=token)
        for kind in ("keyDown", "keyUp"):
            browser.ask("Input.dispatchKeyEvent", type=kind, key="Enter", code="Enter",
                        text="\r" if kind == "keyDown" else "", windowsVirtualKeyCode=13)

    give("wrong")
    browser.wait_text("#token-said", "not accepted")
    give(TOKEN)
    browser.wait_text(field("state"), "✓ ready")
    assert browser.text("#ask") is None
    assert browser.script("sessionStorage.getItem('outrider.token')") == TOKEN
    assert browser.script("document.cookie + JSON.stringify(localStorage)") == "{}"
    assert TOKEN not in browser.script("document.documentElement.outerHTML")
    assert not [each for each in browser.requests if TOKEN in each], "never in an address"
    browser.open("about:blank")  # Page.reload returns while the old page can still be read.
    browser.open(url(r))
    browser.wait_text(field("state"), "✓ ready")
    assert browser.text("#ask") is None, "kept for the tab"
    browser.script("document.getElementById('forget').click()")
    browser.wait_text("#ask", "asks for a token")
    assert browser.script("sessionStorage.getItem('outrider.token')") is None
    assert browser.text(field("state")) is None


def test_light_and_dark_are_readable_and_everything_has_a_name(rig, browser, victim_postgres):
    r = rig().start()
    r.insert("1")
    browser.open(url(r))
    browser.wait_text(field("verdicts"), "healthy")
    back = "getComputedStyle(document.body).backgroundColor"
    colours = []
    for dark in (False, True):
        browser.dark(dark)
        colours.append(browser.script(back))
        # WCAG 2.1 AA, 1.4.3.
        assert browser.script(CONTRAST) == [], f"dark: {dark}"
        keep(browser, "dark" if dark else "light-idle")
    browser.dark(False)
    assert colours[0] != colours[1]
    nodes = [each for each in browser.ask("Accessibility.getFullAXTree")["nodes"]
             if not each.get("ignored")]

    def names(role):
        return [each.get("name", {}).get("value", "") for each in nodes
                if each["role"]["value"] == role]

    assert names("main") and {"Outrider", "test"} <= set(names("heading"))
    for role in ("meter", "image", "img", "table", "textbox", "button"):
        assert all(names(role)), f"a {role} without a name: {names(role)}"
    assert len(names("meter")) == 2 and len(names("image") + names("img")) == 3
    assert browser.script("document.documentElement.lang") == "en"
    # On a telephone nothing is wider than the screen.
    browser.ask("Emulation.setDeviceMetricsOverride", width=360, height=800, deviceScaleFactor=1,
                mobile=False)
    try:
        wait_until(lambda: browser.script("innerWidth") == 360, 5, "the narrow page")
        assert browser.script("document.documentElement.scrollWidth") <= 360
        keep(browser, "narrow")
    finally:
        browser.ask("Emulation.clearDeviceMetricsOverride")
