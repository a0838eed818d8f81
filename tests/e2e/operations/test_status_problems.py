"""The status page puts problems first, and the commands that it shows mend them as they stand.

The screenshots stay in the folder that OUTRIDER_SCREENSHOTS names, if it does.
"""

import pathlib
import shlex
import subprocess

from support.cleanup import free_port, wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.relay import Relay, binary, environment, pipeline
from support.rigs.status_page import CONTRAST, keep

HEIGHT = 800
ISOLATE = {"on_pipeline_failure": "isolate"}
LONG_TYPE = "<img src=x>\u202e" + "OrderPlaced" * 40


def show(browser, relay):
    wait_until(lambda: relay.get("/status")[0] == 200, 30, "the status")
    browser.open(f"http://127.0.0.1:{relay.http_port}/")


def level(browser):
    return browser.script("document.getElementById('overall').classList[1]")


def run_shown(browser, words):
    """Runs the page's command that has these words, as pasted into a shell."""
    shown = browser.script("[...document.querySelectorAll('#problems code')].map(e => e.innerText)")
    (line,) = {each for each in shown if words in each}
    done = subprocess.run(
        ["bash", "-c", f'outrider() {{ {shlex.quote(binary())} "$@"; }}; {line}'],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        env=environment(),
        cwd="/",
    )
    return done.returncode, done.stdout + done.stderr


def assert_readable(browser, name):
    """Wide and narrow: nothing sticks out sideways, and the first problem needs no scrolling."""
    sticking_out = (
        "[...document.querySelectorAll('body *')].filter(e => e.checkVisibility() &&"
        " e.getBoundingClientRect().right > innerWidth).map(e => e.outerHTML.slice(0, 80))"
    )
    first = "document.querySelector('.problem [data-field=text]').getBoundingClientRect().top"
    browser.ask("Emulation.setScrollbarsHidden", hidden=True)
    for width, dark in ((1200, False), (360, True)):
        browser.dark(dark)
        browser.ask(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=HEIGHT,
            deviceScaleFactor=1,
            mobile=False,
        )
        wait_until(lambda width=width: browser.script("innerWidth") == width, 5, "the new width")
        keep(browser, f"{name}-{width}")
        assert browser.script(sticking_out) == []
        assert browser.script(first) < HEIGHT / 2
        assert browser.script(CONTRAST) == []
    assert browser.errors == []


def test_dead_letters_come_first_however_long_their_values(rig, browser):
    r = rig(create_topic=False, over={"kafka": {"properties": {"compression.codec": "none"}}})
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    folder = pathlib.Path(r.relay.directory, "it's $HOME")
    folder.mkdir()
    r.relay.config["control"] = {"socket": str(folder / "relay.sock")}
    r.relay.write_config()
    r.start()
    show(browser, r.relay)
    browser.wait_text("#overall", "✓ ready")
    assert browser.text("#problems") is None
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, repeat('x', 6000))", (LONG_TYPE,))
    browser.wait_text('[data-field="letters"]', "<img src=x>")
    assert level(browser) == "act", "also before the table is counted again"
    assert "1 dead letter" in browser.text("#overall")
    assert "takes at most 5000" in browser.text("#problems")
    assert browser.script("[document.images.length, document.forms.length]") == [0, 2]
    assert_readable(browser, "dead-letter")
    code, listed = run_shown(browser, "dead-letters list")
    assert code == 0 and "too_large" in listed, listed
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 100_000})
    wait_until(lambda: run_shown(browser, "dead-letters retry")[0] == 0, 60, "the retry")
    r.expect(["x" * 6000])
    browser.wait_text("#overall", "✓ ready", 30)


def test_a_failed_pipeline_comes_first_and_its_command_restarts_it(rig, browser):
    names = ("orders", "payments", "shipping")
    rigs = [rig(over={"name": name}) for name in names]
    broken = rigs[-1]
    broken.sql("ALTER TABLE outbox RENAME TO elsewhere")
    with Relay(*(r.pipeline for r in rigs), config=ISOLATE) as relay:
        socket_in(relay)
        relay.start(wait_ready=False)
        show(browser, relay)
        browser.wait_text("#overall", lambda text: text == "✖ 1 of 3 failed")
        order = "[...document.querySelectorAll('[data-pipeline]')].map(e => e.dataset.pipeline)"
        assert browser.script(order) == ["shipping", "orders", "payments"]
        obeyed(relay, "pause", "--pipeline", "payments")
        text = browser.wait_text("#problems", "Paused by an operator")
        assert "Not ready" not in text
        assert text.index("Failed") < text.index("Paused") and "public.outbox" in text
        assert_readable(browser, "failed")
        code, report = run_shown(browser, "doctor")
        assert code != 0 and "public.outbox" in report, report
        broken.sql("ALTER TABLE elsewhere RENAME TO outbox")
        for words in ("restart", "resume"):
            assert run_shown(browser, words)[0] == 0
        browser.wait_text("#overall", "✓ ready", 30)
        broken.insert("1")
        broken.expect([1])
        assert browser.errors == []


def test_a_stall_is_kafkas_and_so_are_its_errors(rig, browser):
    r = rig(over={"limits": {"stall_timeout_ms": 1000}}).start()
    r.insert("1")
    r.expect([1])
    show(browser, r.relay)
    browser.wait_text("#overall", "✓ ready")
    r.kafka.freeze()
    r.insert("2")
    browser.wait_text("#problems", "Stalled")
    assert level(browser) == "act"
    assert browser.text(".problem .side") == "Kafka"
    assert_readable(browser, "stall")
    r.kafka.thaw()
    browser.wait_text("#overall", "✓ ready", 30)


def test_the_errors_of_kafkas_client_are_labelled_kafka(rig, browser):
    r = rig(over={"kafka": {"bootstrap_servers": f"127.0.0.1:{free_port()}"}})
    r.start(wait_ready=False)
    show(browser, r.relay)
    browser.wait_text('[data-field="errors"]', "Connection refused")
    lead = browser.wait_text("#problems", lambda text: "connection refused" in text.lower())
    assert "Kafka is unreachable" in lead and "To do: start Kafka" in lead
    assert "brokers are down" not in lead, "the client's own text is folded"
    keep(browser, "no-kafka")
    labels = browser.script(
        "[...document.querySelectorAll('.entry, .problem')]"
        ".filter(e => e.textContent.includes('Connection refused'))"
        ".map(e => e.querySelector('.side')?.textContent)"
    )
    assert len(labels) >= 2 and set(labels) == {"Kafka"}


def test_one_outage_is_one_problem_for_all_its_pipelines(victim_kafka, browser):
    dsn = f"host=127.0.0.1 port={free_port()} dbname=shop user=relay"
    pipelines = [
        pipeline(dsn, victim_kafka.bootstrap_servers, name=f"tenant-{n}", slot=f"s{n}", topic="t")
        for n in range(20)
    ]
    with Relay(*pipelines) as relay:
        relay.start(wait_ready=False)
        show(browser, relay)
        browser.wait_text("#overall", "20 of 20 not ready")
        browser.wait_text("#problems", lambda text: "20 pipelines" in text and "refused" in text)
        assert browser.script("document.querySelectorAll('.problem').length") == 1
        assert browser.script("document.querySelectorAll('details.pipeline[open]').length") == 0
        assert_readable(browser, "many")


def test_a_changed_file_shows_and_its_command_applies_it(rig, browser):
    r = rig(over={"name": "old"})
    socket_in(r.relay)
    r.start()
    show(browser, r.relay)
    browser.wait_text("#overall", "✓ ready")
    r.pipeline["name"] = "new"
    r.relay.write_config()
    browser.wait_text("#problems", "pipeline new would be added; pipeline old would be removed")
    assert_readable(browser, "changed")
    assert run_shown(browser, "reload")[0] == 0
    browser.wait_text("#overall", "✓ ready", 30)
    names = "[...document.querySelectorAll('[data-pipeline]')].map(e => e.dataset.pipeline)"
    assert browser.script(names) == ["new"] and browser.errors == []
