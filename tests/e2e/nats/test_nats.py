"""The NATS sink on one server, judged by what nats-py reads from the stream."""

import json

import pytest

from support.proxies.tcp_proxy import TcpProxy
from support.rigs.control import obeyed, socket_in
from support.rigs.nats_rig import (
    assert_each_once_in_order,
    letters,
    outrider,
    start,
    until,
    wait_status,
)
from support.servers.nats import NatsServer, stream_of

BY_TYPE = {"topic": "", "replacement": "${routedByValue}"}
TO_LETTERS = {"on_topic_error": "dead_letter", "burst": 100}
USERS = """
max_payload: 200000
no_auth_user: all
authorization { users: [
  {user: all, password: all}
  {user: narrow, password: narrow, permissions: {publish: ["allowed.>"], subscribe: ["mine.>"]}}
] }
"""
NARROW = {"username": "narrow", "password": "narrow", "inbox_prefix": "mine"}


@pytest.fixture(scope="module")
def nats(generation):
    with NatsServer(USERS, generation) as server:
        yield server


@pytest.fixture
def relay_to(sink_rig, nats):
    def make(create_topic=True, **over):
        r = sink_rig(nats, over=over, create_topic=create_topic)
        socket_in(r.relay)
        return r

    return make


def emit(r, subject, payload, key="k"):
    insert = "INSERT INTO outbox (event_type, aggregate_id, payload) VALUES (%s, %s, %s)"
    r.sql(insert, (subject, key, payload))


def test_a_replay_is_dropped_but_not_a_republish(relay_to, nats):
    with TcpProxy(nats.port) as proxy:
        r = start(relay_to(nats={"servers": f"127.0.0.1:{proxy.port}"}))
        proxy.latency_s = 0.02
        r.numbers(600, keys=20)
        r.records(40)
        r.relay.kill()
        proxy.latency_s = 0
        start(r)
        assert_each_once_in_order(r, 600, 20)
        obeyed(r.relay, "republish", "--where", "payload = '7'")
        assert r.values(601)[600:] == ["7"]
        assert len({each.headers["Nats-Msg-Id"] for each in r.records()}) == 601


def test_no_row_can_set_a_header_of_the_server(relay_to):
    r = relay_to(outbox={"columns": {"headers": "extra"}})
    r.sql("ALTER TABLE outbox ADD extra jsonb")
    start(r)
    packed = {"a": "x\r\nNats-Msg-Id: same", "b": "Nats-Msg-Id: same", "c": " Nats-Rollup: all"}
    dropped = {"Nats-Msg-Id": "same", "nats-rollup": "all", "Nats-Expected-Stream": "other"}
    renamed = {"x\r\nNats-Msg-Id": "same", "My-Nats-Msg-Id": "same", "Status": "404"}
    extra = json.dumps({**packed, **dropped, **renamed, "plain": "é: 1", "key": "not it"})
    key = "Nats-Msg-Id:\r\n\r\nk"
    for payload in ("1", "2", None):
        insert = "INSERT INTO outbox (aggregate_id, payload, extra) VALUES (%s, %s, %s)"
        r.sql(insert, (key, payload, extra))
    assert r.values(3) == ["1", "2", ""]
    for message in r.records():
        assert {name: message.header(name) for name in packed} == packed
        assert (message.key, message.headers["plain"]) == (key, "é: 1")
        assert message.headers["outrider.Status"] == "404"
        assert message.headers["My-Nats%2dMsg-Id"] == "same"
        assert str(message.headers).lower().count("nats-") == 1


def test_a_header_gives_the_id_unless_it_is_unfit_or_of_a_dead_letter(relay_to):
    r = relay_to(outbox={"columns": {"headers": "extra"}}, nats={"id_header": "own"})
    r.sql("ALTER TABLE outbox ADD extra jsonb")
    start(r)
    letter = {"own": "a", "outrider.dead_letter.reason": "too_large"}
    unfit = [{}, {"own": ""}, {"own": "b\r\nNats-Rollup: all"}, letter]
    for number, extra in enumerate([{"own": "a"}] * 2 + unfit * 2):
        insert = "INSERT INTO outbox (aggregate_id, payload, extra) VALUES ('k', %s, %s)"
        r.sql(insert, (str(number), json.dumps(extra)))
    assert r.values(9) == list("023456789")
    assert r.records()[0].headers["Nats-Msg-Id"] == "a"


@pytest.mark.usefixtures("overtaking")
def test_an_event_that_can_never_be_stored_is_a_dead_letter_until_it_can(relay_to, nats):
    r = relay_to(create_topic=False, route=BY_TYPE, dead_letters=TO_LETTERS)
    nats.declare(r.topic, max_msg_size=10_000)
    with TcpProxy(nats.port) as proxy:
        r.pipeline["nats"]["servers"] = f"nats://127.0.0.1:{proxy.port}"
        r.relay.write_config()
        start(r)
        illegal = ["a b", "a..b", "a.*", "a.>", f"$JS.API.STREAM.DELETE.{stream_of(r.topic)}"]
        for number, subject in enumerate(illegal):
            emit(r, subject, f"subject{number}")
        emit(r, r.topic, "server " + "x" * 199_990)
        emit(r, r.topic, "stream " + "x" * 20_000)
        emit(r, "no.stream", "astray")
        emit(r, r.topic, "sound")
        assert letters(r, 8) == {
            **{f"subject{number}": "BAD_SUBJECT" for number in range(len(illegal))},
            **{"server": "MAX_PAYLOAD", "stream": "10054", "astray": "NO_STREAM"},
        }
        r.expect(["sound"])
        assert proxy.accepted == 1
        nats.change(r.topic, max_msg_size=-1)
        outrider(r, "dead-letters", "retry", "--all", code=None)
        assert r.values(2) == ["sound", "stream"]


def test_the_type_is_left_out_of_a_message_that_fits_only_without_it(relay_to):
    r = start(relay_to())
    for size in (199_000, 199_700):
        emit(r, "T" * 400, "x" * size)
    assert [each.headers.get("outrider.event_type") for each in r.records(2)] == ["T" * 400, None]


def test_a_full_stream_is_waited_for_whatever_the_policy(relay_to, nats):
    r = relay_to(dead_letters=TO_LETTERS)
    nats.change(r.topic, max_msgs=30)
    start(r).numbers(200, keys=10)
    wait_status(r, "10077")
    assert nats.count(r.topic) == 30
    nats.change(r.topic, max_msgs=-1)
    assert_each_once_in_order(r, 200, 10)


@pytest.mark.parametrize("answer", [None, b'{"stream":"S","seq":0}'])
def test_a_plain_subscriber_is_no_stream(relay_to, nats, answer):
    async def take(message):
        if answer:
            await message.respond(answer)

    r = relay_to(create_topic=False, nats={"timeout_ms": 1000})
    nats.call(nats.client().subscribe(r.topic, cb=take))
    nats.call(nats.client().flush())
    start(r).numbers(20, keys=2)
    wait_status(r, "NO_STREAM")
    nats.declare(r.topic)
    assert_each_once_in_order(r, 20, 2)


@pytest.mark.usefixtures("overtaking")
def test_a_forbidden_subject_stops_no_other(relay_to, nats):
    r = start(relay_to(nats=NARROW, route=BY_TYPE, dead_letters=TO_LETTERS))
    allowed = f"allowed.{r.topic}"
    nats.declare(allowed)
    for number, subject in enumerate([r.topic, 'a"b\\c', "long." * 50 + "x"]):
        emit(r, subject, f"denied{number}")
    emit(r, allowed, "sound")
    assert letters(r, 3) == {f"denied{number}": "NOT_PERMITTED" for number in range(3)}
    assert [each.value for each in until(lambda: nats.take(allowed), "the event")] == [b"sound"]
    # This user may not ask for streams either, so a missing one could be an election.
    emit(r, f"{allowed}.later", "later")
    wait_status(r, "STREAM.NAMES")
    nats.declare(f"{allowed}.later")
    until(lambda: nats.take(f"{allowed}.later"), "the event that waited")


def test_a_frozen_server_blocks_neither_the_status_nor_a_stop(relay_to, nats):
    r = start(relay_to(nats={"timeout_ms": 500}, limits={"shutdown_timeout_ms": 500}))
    nats.process.freeze()
    try:
        r.numbers(120, keys=120, filler=150_000)
        wait_status(r, "unreachable")
        assert r.relay.stop() >= 0
    finally:
        nats.process.thaw()
    start(r)
    assert_each_once_in_order(r, 120, 120)


def test_doctor_names_streams_and_what_they_may_drop(relay_to, nats):
    r = relay_to(create_topic=False)
    assert "no stream stores" in outrider(r, "doctor", code=None)
    nats.declare(r.topic, storage="memory", discard="old", max_msgs=5, duplicate_window=10**9)
    told = " ".join(outrider(r, "doctor", "--all", code=None).split())
    for text in (f"{stream_of(r.topic)} stores {r.topic}", "in memory", "is full", "within 1 s"):
        assert text in told
    assert nats.count(r.topic) == 0
