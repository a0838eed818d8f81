"""on_pipeline_failure: isolate, outrider restart and /readyz/any."""

import contextlib
import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proxies.outages import status_of, wait_status
from support.rigs.control import command, obeyed, socket_in
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_POISON, Relay

ISOLATE = {"on_pipeline_failure": "isolate"}
STOPS = {"dead_letters": {"on_poison": "stop"}}
TOO_LARGE = "x" * 2_000_000


@pytest.fixture
def pair(rig):
    """pair(over): two rigs, and one process that runs them as "good" and "bad"."""
    with contextlib.ExitStack() as stack:

        def make(over=None, config=ISOLATE):
            good, bad = rig(over={"name": "good", **STOPS}), rig(over={"name": "bad", **over})
            relay = stack.enter_context(Relay(good.pipeline, bad.pipeline, config=config))
            socket_in(relay)
            return good, bad, relay

        yield make


def wait_failed(relay, name="bad"):
    return wait_status(relay, lambda now: now["failed"] and not now["kafka"], "a failure", name)


def test_a_renamed_table_stops_no_other_pipeline_and_no_start(pair):
    """S1."""
    good, bad, relay = pair({})
    relay.start()
    bad.sql("ALTER TABLE outbox RENAME TO elsewhere")
    wait_status(relay, lambda now: not now["ready"], "the rename to show", "bad")
    good.insert("one")
    good.expect(["one"])
    relay.stop()
    relay.start(wait_ready=False)
    wait_until(lambda: relay.get("/readyz/any")[0] == 200, 30, "one ready pipeline")
    assert "outbox" in wait_failed(relay)["stop_error"]["message"]
    assert relay.get("/readyz")[0] == 503
    good.insert("two")
    good.expect(["one", "two"])


def test_a_failed_pipeline_shows_and_restarts_with_its_mended_settings(pair):
    good, bad, relay = pair(STOPS)
    relay.start()
    bad.insert("before", TOO_LARGE, "after")
    assert wait_failed(relay)["stop_error"]["kind"] == "poison"
    code, body = relay.get("/readyz")
    assert code == 503 and "good: ready" in body and "bad: not ready: failed: " in body
    assert relay.get("/readyz/any") == (200, body) and relay.get("/livez")[0] == 200
    metrics = relay.metrics()
    assert metrics['outbox_pipeline_failed{pipeline="bad"}'] == 1
    assert metrics['outbox_pipeline_failed{pipeline="good"}'] == 0
    assert f"outrider restart -c '{relay.config_path}' --pipeline bad" in relay.log_text()
    wait_until(lambda: not bad.slot_state()["active"], 10, "the slot to be free for a standby")

    for words, told in (
        (("restart", "--pipeline", "good"), "has not failed"),
        (("republish", "--pipeline", "bad", "--where", "true"), "is not running"),
        (("dead-letters", "list", "--pipeline", "bad"), "is not running"),
    ):
        code, _lines, errors = command(relay, *words)
        assert code != 0 and told in errors, words

    bad.pipeline["dead_letters"] = {"on_poison": "no such word"}
    relay.write_config()
    code, _lines, errors = command(relay, "restart")
    assert code == EXIT_CONFIGURATION and "on_poison" in errors
    assert status_of(relay, "bad")["restarts"] == 0

    bad.pipeline["dead_letters"] = {"on_poison": "dead_letter"}
    relay.write_config()
    (restarted,) = obeyed(relay, "restart")["pipelines"]
    assert restarted["name"] == "bad" and restarted["ready"]
    bad.expect(["before", "after"])
    good.insert("untouched")
    good.expect(["untouched"])
    found = wait_status(relay, lambda now: now["counters"]["events_published"], "an ack", "bad")
    assert found["restarts"] == 1 and not found["failed"]
    assert any(error["side"] == "row" for error in found["recent_errors"])
    bad.wait_confirmed()
    metrics = relay.metrics()
    assert metrics['outbox_events_published_total{pipeline="bad"}'] == 2, "one of each run"
    assert metrics['outbox_commit_to_ack_seconds_count{pipeline="bad"}'] >= 2
    assert metrics['outbox_pipeline_restarts_total{pipeline="bad"}'] == 1
    assert relay.stop() == 0


def test_a_missing_secret_fails_alone_and_the_process_ends_with_the_last_pipeline(pair, tmp_path):
    secret = tmp_path / "brokers"
    good, bad, relay = pair({"kafka": {"bootstrap_servers": f"${{file:{secret}}}"}, **STOPS})
    relay.start(wait_ready=False)
    wait_until(lambda: relay.get("/readyz/any")[0] == 200, 30, "one ready pipeline")
    assert str(secret) in wait_failed(relay)["reason"]
    code, lines, _errors = command(relay, "restart")
    assert code == EXIT_CONFIGURATION and str(secret) in lines[0]["pipelines"][0]["reason"]
    secret.write_text(bad.kafka.bootstrap_servers)
    assert obeyed(relay, "restart", "--pipeline", "bad")["pipelines"][0]["ready"]
    assert relay.metric("outbox_pipeline_restarts_total") == 2
    bad.insert(TOO_LARGE)
    wait_failed(relay)
    good.insert(TOO_LARGE)
    assert relay.wait() == EXIT_POISON


def test_by_default_one_failure_ends_the_process(pair):
    _good, bad, relay = pair(STOPS, config=None)
    relay.start()
    bad.insert(TOO_LARGE)
    assert relay.wait() == EXIT_POISON


def test_a_fenced_pipeline_stands_by_unaided(rig):
    r = rig(config=ISOLATE, over={"delivery": {"guarantee": "exactly_once"}}).start()
    r.insert("1")
    r.wait_confirmed(30)
    ((system,),) = r.sql("SELECT system_identifier FROM pg_control_system()")
    rival = ["kcat", "-P", "-b", r.kafka.bootstrap_servers, "-t", r.topic]
    rival += ["-X", f"transactional.id=outrider-{system}-{r.dbname}-{r.slot}"]
    with r.another_relay() as other:
        other.start()
        subprocess.run(rival, input=b"rival\n", timeout=30, check=True)
        r.insert("2")
        wait_status(r.relay, lambda now: now["restarts"] and now["ready"], "a restart")
        # Either of the two may get the free slot.
        wait_until(
            lambda: {r.relay.role(), other.role()} == {"active", "standby"}, 30, "both roles"
        )
        r.wait_confirmed(30)
        assert other.stop() == 0
    read = Consumer(r.kafka.bootstrap_servers, read_committed=True).read(r.topic)
    assert [record.value for record in read] == [b"1", b"rival", b"2"]
    assert r.relay.stop() == 0
