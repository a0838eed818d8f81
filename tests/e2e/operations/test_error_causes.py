"""An error is blamed on its cause, whatever the names in it and whatever happened before."""

import json
import socket
import time

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.neighbours import outrider
from support.rigs.published import plain
from support.rigs.relay import pipeline

PATIENCE_S = 60
LINE_BYTES_MAX = 200


def status(r):
    return obeyed(r.relay, "status")["pipelines"][0]


@pytest.mark.parametrize("name", ["certificates", "SCRAM", "GSSAPI"])
def test_the_name_of_a_socket_directory_does_not_end_the_retries(
    relay_factory, kafka, tmp_path_factory, name
):
    dsn = f"host={tmp_path_factory.mktemp(name)} dbname=shop user=relay"
    quickly = {"reconnect_first_ms": 20, "reconnect_max_ms": 50}
    relay = relay_factory(pipeline(dsn, kafka.bootstrap_servers, source=quickly))
    relay.start(wait_ready=False)

    def retried():
        assert relay.running(), f"exit code {relay.exit_code()}\n{relay.log_text()}"
        code, body = relay.get("/status")
        return code == 200 and json.loads(body)["pipelines"][0]["counters"]["source_losses"] >= 3

    wait_until(retried, PATIENCE_S, "three attempts")
    assert relay.get("/readyz")[0] == 503


def test_a_broker_that_is_down_takes_one_short_line(init_rig):
    r = init_rig(plain(), over={"limits": {"stall_timeout_ms": 500}}).init()
    r.start(timeout_s=PATIENCE_S).write("1")
    r.wait_confirmed(PATIENCE_S)
    r.kafka.kill()
    r.write("2")
    wait_until(lambda: "unreachable" in status(r)["message"], PATIENCE_S, "the outage", 0.2)
    wait_until(lambda: status(r)["stall"], PATIENCE_S, "the stall", 0.2)
    code, body = r.relay.get("/readyz")
    cause, _, hint = body.rstrip("\n").partition("; hint: ")
    assert code == 503 and len(cause) <= LINE_BYTES_MAX and "..." not in hint, body
    assert "Kafka is unreachable" in body and r.kafka.bootstrap_servers in body
    assert "brokers are down" not in body + r.relay.log_text()
    r.kafka.start()
    r.wait_confirmed(PATIENCE_S)
    assert list(dict.fromkeys(r.values(2))) == ["1", "2"]


def errors_of_kafka(r):
    return [error for error in status(r)["recent_errors"] if error["side"] == "kafka"]


def test_a_relay_that_was_frozen_does_not_blame_the_broker(init_rig):
    timeout_s, margin_s = 3, 2.5
    r = init_rig(plain(), over={"limits": {"stall_timeout_ms": timeout_s * 1_000}}).init()
    r.start(timeout_s=PATIENCE_S).write("1")
    r.wait_confirmed(PATIENCE_S)
    blamed = errors_of_kafka(r)  # A broker that has just started may have caused some.
    r.kafka.freeze()
    r.write("2")
    wait_until(lambda: r.relay.metric("outbox_in_flight_records") == 1, PATIENCE_S, "the record")
    r.relay.freeze()
    r.kafka.thaw()
    time.sleep(timeout_s + margin_s)  # The length of the freeze is what is tested.
    r.relay.thaw()
    r.wait_confirmed(PATIENCE_S)
    assert list(dict.fromkeys(r.values(2))) == ["1", "2"]
    assert "is stalled" not in r.relay.log_text()
    assert errors_of_kafka(r) == blamed


@pytest.fixture
def silent_port():
    """The kernel accepts connections to it, and nobody reads them."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


@pytest.mark.parametrize("command", ["verify", "doctor"])
def test_a_command_goes_on_to_the_host_that_answers(init_rig, silent_port, command):
    r = init_rig(plain()).init().start(timeout_s=PATIENCE_S)
    r.write("1")
    r.stop()
    hosts = f"host=127.0.0.1,127.0.0.1 port={silent_port},{r.cluster.port}"
    dsn = f"{hosts} dbname={r.dbname} user={r.slot}"
    r.configure({"source": {"dsn": dsn, "connect_timeout_ms": 1_000}})
    outrider(command, "-c", r.relay.config_path)
