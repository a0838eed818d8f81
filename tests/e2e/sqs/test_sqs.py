"""The relay against ElasticMQ, directly and through a proxy that gives it the faults of SQS."""

import contextlib
import hashlib
import json
import math
import subprocess

import pytest

from support.cleanup import wait_until
from support.proxies.sqs_proxy import SqsProxy
from support.rigs import control
from support.rigs.relay import EXIT_CONFIGURATION, binary, environment
from support.servers.certificates import Authority
from support.servers.elasticmq import CREDENTIALS, Boto3, SqsDestination, sqs_section
from support.servers.login_endpoints import server_tls

TIMEOUT_S = 90
EVENT_ID = "272f01ff-1ee3-4c28-ac06-32776db98ea4"


@pytest.fixture
def proxy(elasticmq):
    with SqsProxy(elasticmq, record=True) as made:
        yield made


@pytest.fixture
def proxied(elasticmq, proxy):
    return SqsDestination(elasticmq, endpoint=proxy.endpoint)


def started(rig):
    return rig.start(timeout_s=TIMEOUT_S)


def by_group(messages):
    groups = {}
    for message in messages:
        groups.setdefault(message.group, []).append(int(message.body))
    return groups


def numbers_by_key(count, keys):
    return {f"k{key}": [n for n in range(1, count + 1) if n % keys == key] for key in range(keys)}


def doctor(rig, env=CREDENTIALS):
    done = subprocess.run(
        [binary(), "doctor", "--json", "-c", rig.relay.config_path],
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        env={**environment(), **env},
        check=False,
    )
    return {check["number"]: check for check in json.loads(done.stdout)["checks"]}


@pytest.mark.usefixtures("overtaking")
def test_boto3_reads_body_id_and_headers_and_nothing_is_cut(sink_rig, elasticmq):
    destination = SqsDestination(elasticmq)
    rig = sink_rig(destination, payload="bytea", over={"outbox": {"columns": {"headers": "meta"}}})
    rig.sql("ALTER TABLE outbox ADD meta jsonb")
    started(rig)
    many = {f"h{number:02}": str(number) for number in range(12)}
    nine = dict(list(many.items())[:9])
    typed = {"outrider.event_type": "made"}
    long_key = "ключ " * 40
    fits = b"x" * 960_000 + b'"' * 60_000  # Its request is over 1 MiB.
    insert = "INSERT INTO outbox (id, aggregate_id, payload, meta) VALUES (%s, %s, %s, %s)"
    rows = [
        ("plain", '{"é": "😀"}\r\n'.encode(), {"tenant": "a b"}),
        ("binary", b"\0\xff", {}),
        ("empty", b"", {}),
        ("tombstone", None, {}),
        ("many", b"m", many),
        (long_key, b"l", {}),
        ("large", b"x" * 2**20, {}),
        ("large", fits, {}),
        ("full", b"f", nine),
        ("brim", b"x" * (2**20 - 50), {}),
    ]
    for number, (key, payload, meta) in enumerate(rows):
        rig.sql(insert, (EVENT_ID[:-1] + str(number), key, payload, json.dumps(meta)))
    rig.wait_confirmed()

    messages = destination.queue(rig.topic).drain_with_boto3()
    read = {message.attributes.get("outrider.key", message.group): message for message in messages}
    assert len(messages) == len(read)
    assert {key: each.value for key, each in read.items()} == {key: v for key, v, _meta in rows}
    assert read["plain"].body == '{"é": "😀"}\r\n'
    assert read["plain"].attributes == {"id": EVENT_ID[:-1] + "0", "tenant": "a b", **typed}
    assert read["full"].attributes == {"id": EVENT_ID[:-1] + "8", **nine}
    assert read["brim"].attributes == {"id": EVENT_ID[:-1] + "9"}
    assert read[long_key].group == "sha256:" + hashlib.sha256(long_key.encode()).hexdigest()
    headers = dict(read["many"].attributes)
    headers |= {each["name"]: each["value"] for each in json.loads(headers.pop("outrider.headers"))}
    assert headers == {"id": EVENT_ID[:-1] + "4", **many, **typed}
    ((letter, reason),) = rig.sql("SELECT event_id, reason FROM outrider.dead_letters")
    assert (bytes(letter).decode(), reason) == (EVENT_ID[:-1] + "6", "too_large")


@pytest.mark.parametrize("token", [None, "Dummy/Session+Token=="])
def test_signatures_over_tls_equal_botocores(sink_rig, elasticmq, token):
    authority = Authority()
    tls = server_tls(authority, "127.0.0.1")
    env = {"AWS_CA_BUNDLE": authority.path, "no_proxy": "*", "AWS_SESSION_TOKEN": token or ""}
    keys = [CREDENTIALS["AWS_ACCESS_KEY_ID"], CREDENTIALS["AWS_SECRET_ACCESS_KEY"], token]
    with SqsProxy(elasticmq, record=True, tls=tls) as proxy, contextlib.closing(Boto3()) as boto3:
        rig = started(sink_rig(SqsDestination(elasticmq, endpoint=proxy.endpoint), env=env))
        rig.insert("é", "x" * 5000)
        rig.records(2)
        assert len(proxy.requests) >= 3
        for headers, body, _entries in proxy.requests:
            assert headers.get("x-amz-security-token") == token
            expected = boto3.authorization(proxy.endpoint + "/", headers, body, keys)
            assert headers["authorization"] == expected
        distrusting = doctor(rig, {**CREDENTIALS, **env, "AWS_CA_BUNDLE": Authority().path})
        assert "is not trusted" in distrusting[80]["found"]


def test_rows_with_one_event_id_and_republished_rows_all_arrive(sink_rig, elasticmq):
    rig = sink_rig(SqsDestination(elasticmq))
    rig.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ADD PRIMARY KEY (number)")
    control.socket_in(rig.relay)
    started(rig)
    row = f"('{EVENT_ID}', 'same')"
    rig.sql(f"INSERT INTO outbox (id, payload) VALUES {row}, {row}")
    rig.sql(f"INSERT INTO outbox (id, payload) VALUES {row}")
    rig.expect(["same"] * 3)
    for total in (6, 9):
        control.obeyed(rig.relay, "republish", "--id", EVENT_ID)
        rig.expect(["same"] * total)
    assert {message.attributes["id"] for message in rig.records()} == {EVENT_ID}


def test_faults_lose_repeat_and_reorder_nothing(sink_rig, proxy, proxied):
    rig = started(sink_rig(proxied))
    rig.numbers(10, keys=20)
    rig.records(10)
    proxy.fail_entries(8, when=lambda entry: int(entry["MessageBody"]) % 7 == 0)
    proxy.fail_entries(2, "ThrottlingException", sender_fault=True)
    proxy.omit_entries(3)
    proxy.throttle(1)
    proxy.refuse(1, "InternalFailure", 500)
    proxy.refuse(1, "ExpiredToken", 403)
    proxy.drop_answers(2)
    rig.numbers(190, start=11, keys=20)
    rig.wait_confirmed()
    assert proxy.pending() == 0
    assert by_group(rig.records()) == numbers_by_key(200, 20)
    assert rig.sql("SELECT count(*) FROM outrider.dead_letters") == [(0,)]


def test_a_replay_after_a_kill_is_no_duplicate(sink_rig, proxy, proxied):
    rig = started(sink_rig(proxied))
    proxy.fail_entries(math.inf, when=lambda entry: entry["MessageBody"] == "20")
    rig.numbers(20, keys=4)
    rig.records(19)
    rig.relay.kill()
    proxy.heal()
    started(rig).wait_confirmed()
    sent = [entry["MessageBody"] for request in proxy.requests for entry in request.entries]
    assert sent.count("1") >= 2
    assert by_group(rig.records()) == numbers_by_key(20, 4)


@pytest.mark.usefixtures("overtaking")
def test_a_refused_entry_is_a_dead_letter_and_its_key_goes_on(sink_rig, proxy, proxied):
    rig = started(sink_rig(proxied))
    proxy.fail_entries(
        math.inf, "InvalidMessageContents", True, lambda entry: entry["MessageBody"] == "3"
    )
    rig.numbers(6, keys=2)
    rig.wait_confirmed()
    assert by_group(rig.records()) == {"k0": [2, 4, 6], "k1": [1, 5]}
    letters = rig.sql("SELECT convert_from(payload, 'UTF8') FROM outrider.dead_letters")
    assert letters == [("3",)]


def test_one_group_keeps_the_order_of_all_keys(sink_rig, elasticmq):
    rig = started(sink_rig(SqsDestination(elasticmq, message_group_id="cdc-group")))
    rig.numbers(30, keys=7)
    assert by_group(rig.records(30)) == {"cdc-group": list(range(1, 31))}


def test_a_missing_standard_queue_is_waited_for(sink_rig, elasticmq):
    destination = SqsDestination(elasticmq, fifo=False)
    rig = sink_rig(destination, create_topic=False)
    rig.pipeline["sqs"] = sqs_section(destination.queue(rig.topic))
    rig.relay.write_config()
    checks = doctor(rig)
    assert [checks[number]["verdict"] for number in (80, 81, 82)] == ["pass", "fail", "warn"]
    assert checks[81]["fix"]["text"].endswith(f"--queue-name {rig.topic}")

    started(rig).insert("waits")
    rig.relay.wait_for_log("(QueueDoesNotExist)", TIMEOUT_S)
    destination.declare(rig.topic)
    (message,) = rig.records(1)
    assert (message.body, message.group) == ("waits", None)
    assert message.attributes["outrider.key"] == "k"
    assert message.attributes["outrider.topic"] == rig.topic
    assert doctor(rig)[81]["verdict"] == "pass"
    assert len(rig.records()) == 1


def test_doctor_fails_where_every_request_is_refused(sink_rig, proxy, proxied):
    rig = sink_rig(proxied)
    for code, status in (("OptInRequired", 403), ("SomethingNew", 400)):
        proxy.refuse(math.inf, code, status)
        check = doctor(rig)[80]
        assert check["verdict"] == "fail" and code in check["found"], check
        proxy.heal()
    assert doctor(rig)[80]["verdict"] == "pass"


def test_a_refused_login_stops_a_first_start_and_later_is_waited_out(sink_rig, proxy, proxied):
    rig = sink_rig(proxied)
    proxy.refuse(math.inf, "InvalidClientTokenId", 403)
    assert "InvalidClientTokenId" in doctor(rig)[80]["found"]
    rig.relay.start(wait_ready=False)
    assert rig.relay.wait(TIMEOUT_S) == EXIT_CONFIGURATION
    assert "code=InvalidClientTokenId" in rig.relay.log_text()

    proxy.heal()
    started(rig).insert("1")
    rig.wait_confirmed()
    proxy.refuse(math.inf, "InvalidClientTokenId", 403)
    rig.insert("2")
    wait_until(lambda: not rig.relay.ready(), TIMEOUT_S, "the relay to report the login")
    proxy.heal()
    rig.expect(["1", "2"])
    assert CREDENTIALS["AWS_SECRET_ACCESS_KEY"] not in rig.relay.log_text()
