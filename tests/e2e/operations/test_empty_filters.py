"""An empty value, as from an unset shell variable, never stands for "no filter"."""

import json
import socket
import subprocess

import pytest

from support.rigs.control import command, socket_in
from support.rigs.relay import EXIT_USAGE, binary, environment
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

LETTER_FILTERS = "number id reason type for-topic aggregate-id key since until older-than pipeline"
SELECTING_FLAGS = {
    "dead-letters list": LETTER_FILTERS,
    "dead-letters retry": f"{LETTER_FILTERS} topic",
    "dead-letters discard": LETTER_FILTERS,
    "dead-letters release": "key",
    "republish": "where id since until table pipeline",
    "verify": "since until pipeline",
    "tail": "id key type topic table pipeline",
    "trace": "id key topic pipeline",
    "run": "until-time until-lsn table",
    "init": "pipeline table only",
    "teardown": "pipeline slot publication",
    "forget-position": "pipeline database",
    **dict.fromkeys(("pause", "resume", "restart", "repair"), "pipeline"),
}


@pytest.mark.parametrize("name", SELECTING_FLAGS)
def test_a_command_refuses_an_empty_selection(name, tmp_path):
    for flag in SELECTING_FLAGS[name].split():
        words = [binary(), *name.split(), f"--{flag}", "", "-c", tmp_path / "absent.yaml"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=60, env=environment())
        assert done.returncode == EXIT_USAGE and "it is empty" in done.stderr, (flag, done.stderr)


def test_an_empty_slot_is_the_default_for_init_but_tears_nothing_down(rig):
    r = rig()

    def outrider(*words):
        words = [binary(), *words, "--slot", "", "-c", r.relay.config_path]
        return subprocess.run(words, timeout=60, env=environment()).returncode

    assert outrider("init", "--apply", "--role", "") == 0
    assert outrider("teardown", "--yes") == EXIT_USAGE
    assert r.slot_state() is not None
    assert r.sql("SELECT slot FROM outrider.receipt_pipelines") == [(r.slot,)]


def first_answer(relay, name, arguments):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(relay.config["control"]["socket"])
        request = {"v": 1, "command": name, "arguments": arguments}
        connection.sendall(json.dumps(request).encode() + b"\n")
        with connection.makefile() as lines:
            return json.loads(lines.readline())


def test_an_empty_filter_discards_and_sends_nothing(sink_rig):
    with WebhookReceiver() as receiver:
        r = sink_rig(WebhookDestination(receiver))
        receiver.script = lambda _request: 422
        socket_in(r.relay)
        r.start(timeout_s=90).numbers(3, keys=3)
        r.wait_confirmed()
        discard = ("dead-letters", "discard", "--reason", "refused", "--aggregate-id", "")
        assert command(r.relay, *discard)[0] == EXIT_USAGE
        for empty in ("", [], [""]):
            for name, arguments in (
                ("dead-letters.discard", {"reason": "refused", "aggregate_id": empty}),
                ("dead-letters.retry", {"reason": "refused", "id": empty}),
                ("republish", {"where": "true", "since": empty}),
                ("republish", {"where": "true", "id": empty}),
                ("tail", {"key": empty}),
                ("pause", {"pipeline": empty}),
            ):
                assert "is empty" in first_answer(r.relay, name, arguments)["error"]["message"]
        for path in ("/events?type=", "/events?pipeline", "/trace?id=1&pipeline="):
            assert r.relay.get(path)[0] == 400, path
        assert r.sql("SELECT count(*) FROM outrider.dead_letters") == [(3,)]
        assert len(receiver.requests) == 3
