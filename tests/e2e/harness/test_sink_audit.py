"""The audit of the other sinks notices what it is there to notice. No server is started."""

import collections
import hashlib
import struct
import time
import types

import pytest

from audit import __main__ as command
from audit.sinks import plan, tables, verdict, webhook
from audit.sinks.amqp_tap import Conversation, Wire
from support.audit import Expected
from support.servers import newest_postgres

A1, A2, A3, B1 = (
    (f"id-{key}{number}", key, f"body {key}{number}".encode())
    for key, number in (("a", 1), ("a", 2), ("a", 3), ("b", 1))
)


def failures(messages, deduplicates=False, **result):
    """Names of the counts that fail. Each row has an event type of its own."""
    oracle = {}
    for event_id, key, body in (A1, A2, A3, B1):
        digest = hashlib.md5(body).hexdigest()
        oracle[event_id] = Expected(key, int(event_id[-1]), f"type {event_id}", digest, len(body))
    usual = {"plugin": "pgoutput", "deduplicates": deduplicates, "bad_exits": []}
    judged = {**usual, **verdict.judge(oracle, messages), **result}
    return [text.split(": ")[1] for text in tables.failures([judged])]


@pytest.mark.parametrize(
    ("messages", "expected"),
    [
        ([A1, A2, A3, B1], []),
        ([B1, A1, A2, A3], []),
        ([A1, A3, B1], ["lost"]),
        ([A1, A3, A2, B1], ["inversions"]),
        ([A2, A1, A2, A3, B1], ["inversions"]),
        ([A1, A2, A3, A1, A2, B1], []),
        ([A1, A2, A3, B1, ("id-c1", "c", b"rolled back")], ["phantoms"]),
        ([A1, A2, A3, (B1[0], "b", b"body b2")], ["wrong_payload"]),
        ([A1, A2, A3, (B1[0], None, B1[2])], ["wrong_key"]),
        ([A1, A2, A3, (None, *B1[1:])], ["lost", "missing_id"]),
    ],
)
def test_the_judge(messages, expected):
    assert failures(messages) == expected


def test_a_duplicate_fails_where_the_broker_deduplicates():
    assert failures([A1, A2, A2, A3, B1], deduplicates=True) == ["duplicates"]


def test_a_relay_that_exits_or_stalls_fails():
    assert failures([A1, A2, A3, B1], bad_exits=[69]) == ["the relay ended with [69]"]
    assert failures([A1, A2, A3, B1], stuck="no flow") == ["no flow"]


@pytest.mark.parametrize("sink", plan.KINDS)
def test_a_seed_fixes_the_plan_and_each_episode_has_every_kind(sink):
    newest_postgres.skip_without("wal2json")
    plans = plan.make(sink, 1, 200)
    assert plans == plan.make(sink, 1, 200) != plan.make(sink, 2, 200)
    assert sum(len(one.steps) for one in plans) >= 200
    assert tuple(one.plugin for one in plans) == plan.MODES
    for one in plans:
        assert {step.kind for step in one.steps} == set(plan.KINDS[sink])


@pytest.mark.parametrize("sink", plan.KINDS)
def test_the_shortest_episode_has_every_kind_once(sink):
    (one,) = plan.make(sink, 1, len(plan.KINDS[sink]), modes=("pgoutput",))
    assert sorted(step.kind for step in one.steps) == sorted(plan.KINDS[sink])


def test_a_failure_of_the_brokers_own_judge_counts():
    assert failures([A1, A2, A3, B1], failures=["early"]) == ["early"]


def test_a_pause_begins_when_all_requests_are_open_and_counts_each_one_within_it():
    def arriving(at):
        return types.SimpleNamespace(arrived=at)

    pause = webhook.Pause(429, as_date=False)
    long_ago, now = time.monotonic() - 60, time.monotonic() + 60
    held = [long_ago] * 40 + [now] * (webhook.REQUESTS_MAX - 1)
    assert {pause.answer(arriving(at)).status for at in held} == {200}
    assert pause.answer(arriving(now)).retry_after == 2
    assert pause.answer(arriving(pause.until - 0.001)).status == 429
    assert pause.answer(arriving(pause.until)) is None
    assert len(pause.early) == 1


def test_a_kind_of_the_other_sink_is_refused(capsys):
    with pytest.raises(SystemExit):
        command.main(["--sink", "sqs", "--only", "leader_kill"])
    assert 'no kind of fault "leader_kill" for sqs' in capsys.readouterr().err


def method(class_id, method_id, arguments=b""):
    body = struct.pack(">HH", class_id, method_id) + arguments
    return struct.pack(">BHI", 1, 1, len(body)) + body + b"\xce"


def test_the_tap_counts_messages_in_flight_however_the_bytes_are_cut():
    wire = Wire()
    conversation = Conversation(wire)
    for byte in b"AMQP\0\0\x09\x01" + method(20, 10) + method(60, 40) * 5:
        conversation.hear(bytes([byte]), from_broker=False)
    assert wire.in_flight() == 5
    answers = method(60, 120, struct.pack(">QB", 2, 0)) + method(60, 80, struct.pack(">QB", 4, 1))
    conversation.hear(answers, from_broker=True)
    assert wire.in_flight() == 1
    assert wire.counts == collections.Counter(
        {"channel opened": 1, "published": 5, "rejected": 1, "confirmed": 3}
    )
