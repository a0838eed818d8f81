"""What the relay says about itself: /livez, /readyz, /status, http.token, outrider status."""

import json
import os
import signal
import subprocess
import time
import urllib.error
import urllib.request

import pytest

from support.cleanup import wait_until
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, binary, check_config, environment

PATHS = ("/", "/livez", "/readyz", "/status", "/metrics")
MARKER = "marker-5bd1e995-token"


def get(relay, path, token=None, method="GET"):
    """(status, headers, body)"""
    request = urllib.request.Request(f"http://127.0.0.1:{relay.http_port}{path}", method=method)
    if token is not None:
        request.add_header("Authorization", "Bearer " + token)
    try:
        with urllib.request.urlopen(request, timeout=5) as answer:
            return answer.status, answer.headers, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.headers, error.read().decode()


def status(relay, token=None):
    """The one pipeline of /status."""
    code, _headers, body = get(relay, "/status", token)
    assert code == 200, body
    return json.loads(body)["pipelines"][0]


def command(relay, *words):
    return [binary(), *words, "-c", relay.config_path]


def with_socket(r):
    r.relay.config["control"] = {"socket": r.relay.directory + "/relay.sock"}
    r.relay.write_config()
    return r


def run(relay, *words):
    return subprocess.run(command(relay, *words), capture_output=True, text=True, timeout=60,
                          check=False, env=environment())


# /status ------------------------------------------------------------------------------------------

@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_status_agrees_with_what_was_done_and_with_the_server(rig, victim_postgres, plugin):
    r = with_socket(rig(plugin=plugin)).start()
    r.numbers(500, keys=7)
    r.records(500)
    r.wait_confirmed()

    def settled():
        # Until the relay has enough samples for a rate, any WAL of the server is a backlog to it.
        view = status(r.relay)["catch_up"]
        return view["state"] == "caught_up" and view["bytes_per_s"] is not None

    wait_until(settled, 15, "caught up, with a rate")
    code, headers, body = get(r.relay, "/status")
    assert code == 200 and headers["Content-Type"] == "application/json"
    assert headers["Cache-Control"] == "no-store"
    whole = json.loads(body)
    assert whole["schema_version"] == 1 and whole["pid"] == r.relay.pid
    assert whole["version"] == subprocess.run(
        [binary(), "--version"], capture_output=True, text=True, check=True).stdout.split()[-1]
    found = whole["pipelines"][0]
    assert found["counters"]["events_published"] == 500 and found["pending_records"] == 0
    assert [(t["name"], t["records"]) for t in found["topics"]] == [(r.topic, 500)]
    assert sum(found["latency"]["produce"]["counts"]) == 500
    assert sum(found["latency"]["commit_to_ack"]["counts"]) == 1, "one transaction"
    assert found["limits"]["in_flight_records_max"] == 20_000
    assert found["kafka"]["healthy"]
    sides = {each["side"] for each in found["recent_errors"]}
    assert sides <= {"relay", "kafka"}, "warnings of the start"
    slot = found["slot_health"]
    assert slot["exists"] and slot["active"] and slot["wal_status"] == "reserved"
    assert slot["seen_age_ms"] < 5_000
    # The server's own view, taken after ours: its end of WAL is at least as far.
    assert victim_postgres.scalar("SELECT %s::pg_lsn <= pg_current_wal_insert_lsn()",
                                  (slot["wal_end_lsn"],))
    assert slot["retained_bytes"] == victim_postgres.scalar(
        "SELECT (%s::pg_lsn - %s::pg_lsn)::bigint", (slot["wal_end_lsn"], slot["restart_lsn"]))
    assert found["slot_verdicts"][0]["concern"] == "good"
    # The command sees the same document.
    done = run(r.relay, "status", "--json")
    assert set(json.loads(done.stdout)) == set(whole), done.stderr
    assert set(json.loads(done.stdout)["pipelines"][0]) == set(found)
    text = run(r.relay, "status").stdout
    assert "caught up" in text, text
    assert "healthy: in use" in text, text


def test_a_backlog_has_bytes_left_a_rate_and_an_end(rig, victim_postgres):
    """While paused it stands still, with as many bytes left as the server counts; then it catches
    up."""
    r = with_socket(rig()).start()
    r.insert("0")
    r.records(1)
    assert run(r.relay, "pause").returncode == 0
    r.numbers(40_000, filler=900)
    end = victim_postgres.current_lsn()

    def seen_standing():
        now = status(r.relay)
        return now["catch_up"]["state"] == "standing" and victim_postgres.scalar(
            "SELECT %s::pg_lsn >= %s::pg_lsn", (now["slot_health"]["wal_end_lsn"], end))

    wait_until(seen_standing, 20, "standing, with the whole backlog seen")
    found = status(r.relay)
    backlog = victim_postgres.scalar(
        "SELECT (pg_current_wal_lsn() - confirmed_flush_lsn)::bigint FROM pg_replication_slots"
        " WHERE slot_name = %s", (r.slot,))
    assert backlog > 36_000_000
    assert found["catch_up"]["bytes_left"] == pytest.approx(backlog, rel=0.02)
    assert found["slot_health"]["backlog_bytes"] == pytest.approx(backlog, rel=0.02)
    assert found["catch_up"]["seconds_left"] is None
    assert found["catch_up"]["text"].startswith("paused: new events wait in PostgreSQL (")
    assert found["unpublished_age"]["ms"] > 0
    assert run(r.relay, "resume").returncode == 0
    r.wait_confirmed(60)
    wait_until(lambda: status(r.relay)["catch_up"]["state"] == "caught_up", 15, "caught up")
    found = status(r.relay)
    assert found["catch_up"]["bytes_per_s"] > 100_000, "the jump is within the window"
    assert found["counters"]["events_published"] == 40_001


def test_dead_letters_have_a_reason_and_no_payload(rig, victim_kafka):
    r = rig(create_topic=False, over={"kafka": {"properties": {"compression.codec": "none"}}})
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.start()
    r.insert("ok", MARKER + "x" * 20_000)
    ((event_id,),) = r.sql("SELECT id::text FROM outbox WHERE length(payload) > 100")
    wait_until(lambda: status(r.relay)["dead_letters"]["recent"], 20, "a dead letter")
    letter = status(r.relay)["dead_letters"]["recent"][0]
    assert letter["reason"] == "too_large" and letter["event_id"] == event_id
    assert letter["table"] == "public.outbox" and letter["message"]
    wait_until(lambda: status(r.relay)["dead_letters"]["by_reason"] == {"too_large": 1}, 25,
               "the table's own count")
    found = status(r.relay)["dead_letters"]
    assert found["in_table"] == 1 and found["oldest_age_s"] >= 0
    assert MARKER not in get(r.relay, "/status")[2]


# Probes -------------------------------------------------------------------------------------------

def test_outages_are_told_and_never_make_livez_fail(rig, victim_postgres, victim_kafka):
    """Database gone, then Kafka gone too, a pause, a stopped process: only the last is death."""
    r = with_socket(rig()).start()
    r.insert("1")
    r.records(1)
    victim_postgres.stop("immediate")
    wait_until(lambda: status(r.relay)["slot_health"] is None, 15, "no figure of a lost server")
    found = status(r.relay)
    assert found["catch_up"]["state"] == "unknown" and found["catch_up"]["bytes_left"] is None
    assert found["slot_verdicts"][0]["concern"] == "unknown"
    errors = found["recent_errors"]
    assert any(each["side"] == "database" and each["message"] for each in errors), errors
    assert get(r.relay, "/readyz")[0] == 503 and "database" in get(r.relay, "/readyz")[2]
    victim_kafka.freeze()
    assert run(r.relay, "pause").returncode == 0
    end = time.monotonic() + 5
    while time.monotonic() < end:
        assert get(r.relay, "/livez")[0::2] == (200, "ok\n")
        time.sleep(0.1)
    r.relay.freeze()
    with pytest.raises(OSError):
        get(r.relay, "/livez")
    r.relay.thaw()
    wait_until(lambda: get(r.relay, "/livez")[0] == 200, 10, "life")


def test_nothing_can_be_changed_over_http(rig):
    r = rig().start()
    for path in PATHS:
        for method in ("POST", "PUT", "DELETE", "PATCH", "OPTIONS"):
            assert get(r.relay, path, method=method)[0] == 405, (method, path)
        assert get(r.relay, path, method="HEAD")[0::2] == (200, "")


# http.token ---------------------------------------------------------------------------------------

def test_a_token_guards_all_but_the_probes_and_can_be_rotated(rig, tmp_path):
    path = tmp_path / "token"
    path.write_text(MARKER + "-1\n")
    r = rig(config={"http": {"listen": "", "token": f"${{file:{path}}}"}})
    r.relay.config["http"]["listen"] = f"127.0.0.1:{r.relay.http_port}"
    r.relay.write_config()
    r.start()
    for name in ("/livez", "/readyz", "/"):
        assert get(r.relay, name)[0] == 200, name
    for name in ("/status", "/metrics", "/nothing", "/livez/x"):
        code, headers, body = get(r.relay, name)
        assert code == 401 and headers["WWW-Authenticate"].startswith("Bearer"), name
        assert "readyz" not in body, "paths are not told"
        for wrong in ("", "x", MARKER, MARKER + "-2", MARKER + "-1x"):
            assert get(r.relay, name, wrong)[0] == 401, (name, wrong)
    assert get(r.relay, "/nothing", MARKER + "-1")[0] == 404
    assert "outbox_events_published_total" in get(r.relay, "/metrics", MARKER + "-1")[2]
    assert status(r.relay, MARKER + "-1")["ready"]
    path.write_text(MARKER + "-2")
    assert get(r.relay, "/status", MARKER + "-1")[0] == 401
    assert get(r.relay, "/status", MARKER + "-2")[0] == 200
    path.unlink()
    code, _headers, body = get(r.relay, "/status", MARKER + "-2")
    assert code == 503 and str(path) not in body
    assert get(r.relay, "/livez")[0] == 200
    path.write_text(MARKER + "-3")
    answers = [get(r.relay, name, MARKER + "-3")[2] for name in PATHS]
    with open(f"/proc/{r.relay.pid}/cmdline", "rb") as line:
        answers.append(line.read().decode())
    answers += [r.relay.log_text(), check_config(r.relay.config, "--print").stdout]
    assert "the token cannot be read" in r.relay.log_text()
    assert not [text for text in answers if MARKER in text]


def test_a_token_that_is_none_stops_the_relay_before_it_listens(rig):
    r = rig(env={"EMPTY": "", "BLANKS": "two words"})
    for name, told in (("EMPTY", "is empty"), ("BLANKS", "holds a blank"), ("NOWHERE", "NOWHERE")):
        r.relay.config["http"]["token"] = f"${{env:{name}}}"
        r.relay.write_config()
        r.relay.start(wait_ready=False)
        assert r.relay.wait() == EXIT_CONFIGURATION
        assert told in r.relay.log_text(), name
        assert "two words" not in r.relay.log_text()
    r.relay.config["http"]["token"] = MARKER
    printed = check_config(r.relay.config, "--print")
    assert printed.returncode == 0 and MARKER not in printed.stdout + printed.stderr
    assert 'token: "***"' in printed.stdout
    r.relay.config["http"]["token"] = "${env:NOWHERE}"
    warned = check_config(r.relay.config)
    assert warned.returncode == 0 and "warning" in warned.stderr and "NOWHERE" in warned.stderr
    r.relay.config["http"]["token"] = "two words"
    assert check_config(r.relay.config).returncode == EXIT_CONFIGURATION


# outrider status --watch --------------------------------------------------------------------------

def test_watch_shows_the_status_again_and_waits_for_a_relay_that_comes_back(rig):
    r = with_socket(rig())
    assert run(r.relay, "status", "--watch").returncode == EXIT_FATAL, "never answered: no watch"
    r.start()
    path = os.path.join(r.relay.directory, "watch.txt")
    with open(path, "wb") as out, open(path + ".err", "wb") as err:
        # A shell that runs the tests in the background has told its children to ignore Ctrl-C.
        watch = subprocess.Popen(command(r.relay, "status", "--watch", "--json"), stdout=out,
                                 stderr=err, env=environment(), preexec_fn=lambda: signal.signal(
                                     signal.SIGINT, signal.SIG_DFL))

    def lines(file):
        with open(file, encoding="utf-8") as text:
            return text.read().split("\n")[:-1]  # The last line may be half written.

    def answers():
        return [json.loads(line) for line in lines(path)]

    try:
        wait_until(lambda: len(answers()) >= 2, 20, "two answers")
        assert r.relay.stop() == 0
        wait_until(lambda: "no relay answers" in "".join(lines(path + ".err")), 10, "the gap")
        seen = len(answers())
        r.start()
        wait_until(lambda: len(answers()) > seen, 20, "answers of the next process")
        assert answers()[-1]["pid"] == r.relay.pid != answers()[0]["pid"]
    finally:
        watch.send_signal(signal.SIGINT)
        assert watch.wait(10) == -signal.SIGINT
