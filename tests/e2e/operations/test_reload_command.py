"""`outrider reload`, and what the status says of a changed file."""

import contextlib
import json
import os
import signal
import socket
import subprocess

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import KafkaProxy
from support.proxies.outages import blackholed, status_of, wait_status
from support.rigs.control import command, obeyed, socket_in
from support.rigs.relay import (
    EXIT_CONFIGURATION,
    EXIT_DUPLICATES_POSSIBLE,
    EXIT_FATAL,
    EXIT_POISON,
    Relay,
    binary,
    environment,
)
from support.rigs.rig import first_appearances

EXIT_INCOMPLETE = 2
TOO_LARGE = "x" * 1_500_000


@pytest.fixture
def relay_of():
    """relay_of(rig, …): one running process with the pipelines of these rigs."""
    with contextlib.ExitStack() as stack:

        def make(*rigs, **options):
            relay = stack.enter_context(Relay(*(r.pipeline for r in rigs), **options))
            socket_in(relay)
            return relay.start()

        yield make


def begin(relay, *words):
    """The command in the background, with text for people."""
    return subprocess.Popen(
        [binary(), *words, "--socket", relay.directory + "/relay.sock"],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env=environment(),
    )


def end(process):
    text = process.communicate(timeout=120)[0]
    return process.returncode, text


def reloaded(relay, *words):
    """(exit code, {name: pipeline}, whole result) of a reload of relay.config."""
    relay.write_config()
    code, lines, errors = command(relay, "reload", *words)
    assert lines, errors
    return code, {each["name"]: each for each in lines[0]["pipelines"]}, lines[0]


def sender(r):
    return r.slot_state()["active_pid"]


def test_a_dead_letters_cause_is_mended_without_a_restart_of_the_process(rig):
    """U11."""
    r = rig(create_topic=False)
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 4_000_000})
    r.pipeline["route"] = {"by": "event_type", "pattern": "made", "replacement": r.topic}
    socket_in(r.relay)
    r.start()
    r.sql("INSERT INTO outbox (event_type, payload) VALUES ('not a topic', 'unroutable')")
    r.insert("large " + TOO_LARGE, "behind it")
    r.insert("fine", key="other")
    r.expect(["fine"])
    r.wait_confirmed()
    r.pipeline["route"]["pattern"] = ".*"
    r.pipeline["kafka"]["properties"] = {"message.max.bytes": "3000000"}
    r.relay.write_config()
    code, text = end(begin(r.relay, "dead-letters", "retry", "--all"))
    assert code == EXIT_POISON and "outrider reload" in text, text
    code, text = end(begin(r.relay, "reload"))
    assert code == 0 and "test: restarted (route.pattern, kafka.properties), ready" in text, text
    r.expect(["fine", "unroutable", "large", "behind"])
    assert r.relay.log_text().count("outrider starts") == 1


@pytest.mark.usefixtures("reporting")
def test_all_that_reports_follows_the_pipelines(rig, relay_of, tmp_path):
    kept, gone, new = (rig(over={"name": name}) for name in ("kept", "gone", "new"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(30)
        env = {"NOTIFY_SOCKET": str(tmp_path / "notify"), "WATCHDOG_USEC": "1000000"}
        relay = relay_of(kept, gone, env=env)
        gone.insert("1")
        gone.expect([1])
        assert any('"gone"' in sample for sample in relay.metrics())
        assert obeyed(relay, "status")["config_file"]["state"] == "same"
        before = sender(kept)

        kept.pipeline["limits"] = {"in_flight_records_max": 123}
        relay.config["pipelines"] = [kept.pipeline, new.pipeline]
        relay.write_config()
        text = end(begin(relay, "status"))[1]
        for name, action in (("kept", "adjusted"), ("new", "added"), ("gone", "removed")):
            assert f"pipeline {name}: would be {action}" in text, text
        assert json.loads(relay.get("/status")[1])["config_file"]["state"] == "differs"

        code, text = end(begin(relay, "reload"))
        assert code == 0 and "pipeline gone: removed" in text and "new: added, ready" in text, text
        assert f"pg_drop_replication_slot('{gone.slot}')" in text

        def follows():
            # The new pipeline may stream before the removed one has drained.
            told = manager.recv(4096).decode()
            return "new: streaming" in told and "gone" not in told

        wait_until(follows, 30, "the service manager to be told", 0)
    assert sender(kept) == before and sender(gone) is None
    assert relay.get("/readyz") == (200, "kept: ready: streaming\nnew: ready: streaming\n")
    metrics = relay.metrics()
    assert metrics['outbox_in_flight_records_limit{pipeline="kept"}'] == 123
    assert not any('"gone"' in sample for sample in metrics)
    assert obeyed(relay, "status")["config_file"]["state"] == "same"
    assert "nothing has changed" in end(begin(relay, "reload"))[1]
    assert command(relay, "pause", "--pipeline", "gone")[0] == EXIT_CONFIGURATION
    new.insert("1")
    new.expect([1])

    gone.insert("2")
    relay.config["pipelines"].append(gone.pipeline)
    assert reloaded(relay)[0] == 0
    gone.expect([1, 2])
    sample = 'outbox_events_published_total{pipeline="gone"}'
    wait_until(lambda: relay.metrics()[sample] == 1, 10, "a counter that starts from zero")
    assert relay.stop() == 0


def test_a_bad_file_changes_nothing_and_shows_no_secret(rig, relay_of):
    r = rig()
    relay = relay_of(r)
    before = sender(r)
    r.pipeline["source"]["dsn"] += " password=hunter2"
    r.pipeline["limits"] = {"in_flight_records_max": 123}
    other = json.loads(json.dumps(r.pipeline)) | {"name": "other"}
    other["source"]["slot"] = "other"
    said = ""
    for mistake, told in (
        ({"route": {"pattern": "(", "replacement": "x"}}, "pattern"),
        ({"outbox": {"tables": ["a.b.c.d"]}}, "a.b.c.d"),
        ({"kafka": {"bootstrap_servers": "${env:NOT_SET}"}}, "NOT_SET"),
        ({"no_such_option": 1}, "no_such_option"),
    ):
        relay.config["pipelines"] = [r.pipeline, other | mistake]
        relay.write_config()
        code, _lines, errors = command(relay, "reload")
        assert code == EXIT_CONFIGURATION and "nothing has changed" in errors, errors
        assert told in errors
        said += errors + end(begin(relay, "status"))[1]
    file = obeyed(relay, "status")["config_file"]
    assert file["state"] == "invalid" and "no_such_option" in file["error"]
    assert sender(r) == before and relay.metric("outbox_in_flight_records_limit") != 123

    relay.config["pipelines"] = [r.pipeline]
    relay.write_config()
    assert command(relay, "reload", "--restart", "nobody")[0] == EXIT_CONFIGURATION
    said += relay.get("/status")[1] + end(begin(relay, "reload"))[1]
    assert "restarted (source.dsn" in said and "hunter2" not in said + relay.log_text()


def test_flags_and_environment_hold_and_process_settings_are_named(rig, relay_of):
    r = rig()
    relay = relay_of(
        r,
        arguments=["--set", f"pipelines.0.route.topic={r.topic}"],
        env={"OUTRIDER_PIPELINES__0__LIMITS__IN_FLIGHT_RECORDS_MAX": "77"},
    )
    r.pipeline["route"]["topic"] = "overridden"
    r.pipeline["limits"] = {"in_flight_records_max": 5}
    relay.config["log"] = {"level": "debug", "format": "json"}
    code, pipelines, result = reloaded(relay)
    assert code == EXIT_INCOMPLETE and pipelines["test"]["action"] == "unchanged"
    assert (result["settings"], result["needs_process_restart"]) == (["log.level"], ["log.format"])
    assert "needs a restart of the process: log.format" in end(begin(relay, "status"))[1]
    before = sender(r)
    assert reloaded(relay, "--restart", "test")[1]["test"]["clean_stop"]
    assert sender(r) != before and relay.metric("outbox_in_flight_records_limit") == 77
    r.insert("1")
    r.expect([1])


def test_a_pipeline_that_cannot_start_leaves_the_process_running(rig, relay_of):
    """Although it is the only one, and on_pipeline_failure is exit."""
    r = rig(over={"dead_letters": {"on_poison": "stop"}})
    relay = relay_of(r)
    r.pipeline["outbox"]["tables"] = ["public.missing"]
    relay.write_config()
    code, text = end(begin(relay, "reload"))
    assert code == EXIT_CONFIGURATION and "NOT RUNNING" in text and "public.missing" in text, text
    assert relay.get("/readyz")[0] == 503 and relay.metric("outbox_pipeline_failed") == 1
    assert reloaded(relay)[0] == EXIT_CONFIGURATION, "a second try is no success"
    r.insert("meanwhile")
    r.pipeline["outbox"]["tables"] = ["public.outbox"]
    code, pipelines, _result = reloaded(relay)
    assert code == 0 and pipelines["test"]["clean_stop"] is None
    r.expect(["meanwhile"])
    r.wait_confirmed()
    r.insert(TOO_LARGE)
    assert relay.wait() == EXIT_POISON, "once it has delivered, the policy applies again"


def test_a_failed_pipeline_is_restarted_only_if_it_has_changed(rig, relay_of):
    good, bad, new = rig(), rig(over={"name": "bad"}), rig(over={"name": "new"})
    bad.pipeline["dead_letters"] = {"on_poison": "stop"}
    relay = relay_of(good, bad, config={"on_pipeline_failure": "isolate"})
    bad.insert(TOO_LARGE, "after")
    wait_status(relay, lambda now: now["failed"], "the failure", "bad")
    new.sql("DROP TABLE outbox")
    relay.config["pipelines"].append(new.pipeline)
    code, pipelines, _result = reloaded(relay)
    assert code == EXIT_CONFIGURATION and pipelines["new"]["state"] == "failed"
    assert (pipelines["bad"]["action"], pipelines["bad"]["state"]) == ("unchanged", "failed")
    relay.config["pipelines"].pop()
    bad.pipeline["dead_letters"] = {"on_poison": "dead_letter"}
    assert reloaded(relay)[0] == 0
    bad.expect(["after"])
    assert status_of(relay, "test")["restarts"] == 0 and relay.stop() == 0


def test_a_pause_outlasts_a_change_and_a_new_name(rig, relay_of):
    r = rig()
    relay = relay_of(r)
    obeyed(relay, "pause")
    r.insert("1")
    r.pipeline["outbox"]["position_headers"] = True
    code, pipelines, _result = reloaded(relay)
    assert code == 0 and pipelines["test"]["state"] == "paused"
    r.pipeline["name"] = "renamed"
    code, pipelines, result = reloaded(relay)
    assert code == 0 and pipelines["renamed"]["state"] == "paused" and result["warnings"] == []
    assert r.values() == []
    obeyed(relay, "resume")
    r.expect([1])


def test_a_standby_says_that_the_other_relay_needs_a_reload_too(rig, relay_of):
    r = rig().start()
    standby = relay_of(r)
    before = sender(r)
    r.pipeline["outbox"]["position_headers"] = True
    code, pipelines, result = reloaded(standby)
    assert code == 0 and pipelines["test"]["state"] == "standby" and sender(r) == before
    assert "reload it too, unless you already have" in result["warnings"][0]


@pytest.fixture
def stuck(rig, relay_of, victim_kafka):
    """stuck(ms): a relay with a record that its broker does not answer, and a changed file."""
    with contextlib.ExitStack() as stack:
        proxy = stack.enter_context(KafkaProxy(victim_kafka.bootstrap_servers))

        def make(timeout_ms):
            r = rig(over={"limits": {"shutdown_timeout_ms": timeout_ms}})
            r.pipeline["kafka"]["bootstrap_servers"] = proxy.bootstrap_servers
            relay = relay_of(r)
            r.insert("0")
            r.wait_confirmed()
            outage = stack.enter_context(contextlib.ExitStack())
            outage.enter_context(blackholed(proxy))
            r.insert("1")
            wait_status(relay, lambda now: now["in_flight_records"], "a record in flight")
            r.pipeline["kafka"]["bootstrap_servers"] = victim_kafka.bootstrap_servers
            relay.write_config()
            return r, relay, outage

        yield make


def test_a_pipeline_that_cannot_drain_is_replaced_after_its_timeout(stuck):
    r, relay, _outage = stuck(1_500)
    code, text = end(begin(relay, "reload"))
    assert code == EXIT_DUPLICATES_POSSIBLE and "Nothing is lost" in text, text
    assert "pipeline test to stop (records in flight: 1" in text
    r.insert("2")
    assert first_appearances(r.values(3)) == ["0", "1", "2"]


def test_a_reload_outlives_its_client_and_a_second_one_waits(stuck, rig):
    r, relay, outage = stuck(60_000)
    new = rig(over={"name": "new"})
    relay.config["pipelines"].append(new.pipeline)
    relay.write_config()
    first = begin(relay, "reload")
    relay.wait_for_log("reload: pipeline added")
    wait_status(relay, lambda now: now["ready"], "a start that no drain holds up", "new")
    first.kill()
    end(first)
    assert obeyed(relay, "status")["config_file"]["state"] == "reloading"
    second = begin(relay, "reload")
    assert "an earlier reload to finish" in second.stdout.readline()
    outage.close()
    code, text = end(second)
    assert code == 0 and "nothing has changed" in text, text
    assert status_of(relay, "test")["restarts"] == 1
    r.expect([0, 1])


def test_sigterm_ends_a_reload_and_starts_nothing(stuck):
    r, relay, outage = stuck(60_000)
    client = begin(relay, "reload")
    relay.wait_for_log("reload: stopping the pipeline")
    os.kill(relay.pid, signal.SIGTERM)
    code, text = end(client)
    assert code == EXIT_FATAL and "the relay is stopping" in text, text
    outage.close()
    assert relay.wait(60) == 0 and "pipeline restarted" not in relay.log_text()
    r.expect([0, 1])


def test_a_connectors_file_is_read_again_with_its_tables(rig):
    r = rig(table=None)
    table = "CREATE TABLE {} (id text, aggregatetype text, aggregateid text, payload text)"
    r.sql(table.format("outbox") + "; CREATE PUBLICATION dbz_publication FOR TABLE outbox")
    parts = dict(part.split("=", 1) for part in r.cluster.dsn(r.dbname).split())
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": parts["host"],
        "database.port": parts["port"],
        "database.user": parts["user"],
        "database.dbname": r.dbname,
        "slot.name": r.slot,
        "snapshot.mode": "no_data",
        "topic.prefix": "srv",
        "table.include.list": "public.outbox",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "route",
        "transforms.route.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.route.route.topic.replacement": r.topic,
    }
    flags = ["--bootstrap-servers", r.kafka.bootstrap_servers]
    flags += ["--set", f"control.socket={r.relay.directory}/relay.sock"]
    with Relay(connector=connector, arguments=flags) as relay:
        relay.start()
        assert "nothing has changed" in end(begin(r.relay, "reload"))[1]
        r.sql(table.format("later") + "; ALTER PUBLICATION dbz_publication ADD TABLE later")
        connector["table.include.list"] = "public.outbox,public.later"
        relay.write_config()
        code, text = end(begin(r.relay, "reload"))
        assert code == 0 and "restarted" in text, text
        r.sql("INSERT INTO later VALUES ('1', 'order', 'k', 'one')")
        r.expect(["one"])
        assert "differs" not in end(begin(r.relay, "status"))[1]
        assert relay.stop() == 0
