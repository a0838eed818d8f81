"""SIGHUP is a reload; `outrider log-level` changes one thing without it."""

import os
import signal

from support.rigs.control import command, obeyed, socket_in
from support.rigs.log_messages import RELOAD_REFUSED
from support.rigs.relay import EXIT_OK, EXIT_USAGE

LIMIT = "outbox_in_flight_records_limit"
PATIENCE_S = 60


def reload(relay, outcome="reload: done"):
    """Send SIGHUP and return what the relay says to it."""
    mark = len(relay.log_text())
    os.kill(relay.pid, signal.SIGHUP)
    relay.wait_for_log(outcome, PATIENCE_S, after=mark)
    return relay.log_text()[mark:]


def test_sighup_applies_limits_and_restarts_a_changed_pipeline(rig):
    r = rig().start()
    r.pipeline["limits"] = {"in_flight_records_max": 123}
    r.relay.write_config()
    said = reload(r.relay)
    assert "limits.in_flight_records_max" in said and "stopping the pipeline" not in said
    assert r.relay.metric(LIMIT) == 123
    r.insert("1")
    r.pipeline["kafka"]["properties"] = {"linger.ms": "7"}
    r.relay.write_config()
    assert "stopping the pipeline to start it again" in reload(r.relay)
    r.insert("2")
    r.expect([1, 2])
    assert "stopping the pipeline" not in reload(r.relay)


def test_a_broken_file_is_refused_as_a_whole(rig):
    r = rig().start()
    before = r.relay.metric(LIMIT)
    config = r.relay.config
    config["log"]["level"] = "debug"
    config["pipelines"][0]["limits"] = {"in_flight_records_max": 123, "in_flight_rows": 1}
    r.relay.write_config()
    assert "in_flight_rows" in reload(r.relay, RELOAD_REFUSED)
    del config["pipelines"][0]["limits"]["in_flight_rows"]
    config["pipelines"][0]["kafka"]["properties"] = {"acks": "1"}
    r.relay.write_config()
    assert "acks" in reload(r.relay, RELOAD_REFUSED)
    with open(r.relay.config_path, "w", encoding="utf-8") as out:
        out.write("version: 1\npipelines: [")
    assert "not valid YAML" in reload(r.relay, RELOAD_REFUSED)
    os.remove(r.relay.config_path)
    assert "cannot read the configuration" in reload(r.relay, RELOAD_REFUSED)
    assert r.relay.metric(LIMIT) == before
    r.insert("1", "2")
    r.expect([1, 2])
    assert r.relay.stop() == EXIT_OK


def test_log_level_by_command_holds_until_sighup(rig):
    r = rig()
    socket_in(r.relay)
    r.start()
    assert obeyed(r.relay, "log-level", "debug") == {"level": "debug"}
    r.relay.wait_for_log("the log level was changed by an operator")
    mark = len(r.relay.log_text())
    obeyed(r.relay, "status")
    r.relay.wait_for_log("command received", after=mark)  # A line of level debug.
    reload(r.relay)
    mark = len(r.relay.log_text())
    obeyed(r.relay, "status")
    assert "command received" not in r.relay.log_text()[mark:]
    assert command(r.relay, "log-level", "loud")[0] == EXIT_USAGE
    assert command(r.relay, "log-level")[0] == EXIT_USAGE


def test_sighup_waits_for_nobody_and_makes_the_control_socket_again(rig):
    r = rig()
    socket_in(r.relay)
    r.start()
    path = r.relay.config_path
    os.remove(path)
    os.mkfifo(path)
    os.remove(r.relay.config["control"]["socket"])
    said = reload(r.relay, RELOAD_REFUSED)
    assert "is not a regular file" in said and "restart the relay" in said
    assert "the control socket was gone and has been made again" in r.relay.log_text()
    r.insert("1")
    r.expect([1])
    os.remove(path)
    r.relay.write_config()
    assert obeyed(r.relay, "status")["version"]
