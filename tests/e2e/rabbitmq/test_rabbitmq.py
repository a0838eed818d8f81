"""The relay against a real RabbitMQ, read through pika."""

import json

import pytest

from support.cleanup import free_port, wait_until
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.rabbit_rig import PATIENT, TIMEOUT_S, doctor, letters, reconfigure, started
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_DUPLICATES_POSSIBLE
from support.rigs.rig import first_appearances
from support.servers.certificates import Authority

EVENT_ID = "272f01ff-1ee3-4c28-ac06-32776db98ea4"


@pytest.fixture
def make(sink_rig, rabbit):
    def made(settings=None, over=None, **options):
        over = {"rabbitmq": {**PATIENT, **(settings or {})}, **(over or {})}
        return sink_rig(rabbit, over=over, **options)

    return made


def verdicts(checks):
    return [checks[number]["verdict"] for number in (70, 71, 72, 73)]


def assert_in_order_by_key(messages, count, keys):
    """Each number came, and a repeat only before the next of its key."""
    seen = {}
    for message in messages:
        seen.setdefault(message.headers["key"], []).append(int(message.value.split()[0]))
    assert all(numbers == sorted(numbers) for numbers in seen.values())
    assert {key: first_appearances(numbers) for key, numbers in seen.items()} == {
        f"k{key}": [n for n in range(1, count + 1) if n % keys == key] for key in range(keys)
    }


@pytest.mark.usefixtures("overtaking")
def test_pika_reads_body_id_and_headers_and_nothing_is_cut(make):
    rig = make(
        {"routing_key": "${topic}.${key}", "content_type": "application/json"},
        over={"outbox": {"columns": {"headers": "meta"}}},
        payload="bytea",
    )
    rig.sql("ALTER TABLE outbox ADD meta jsonb")
    started(rig)
    meta = {"tenant": "é", "none": None, "empty": "", "CC": "a", "BCC": "b"}
    large = bytes(range(256)) * 2000
    rows = [
        ("k", b"\0\xff", meta),
        ("k", b"x" * (2**20 + 1), {}),
        ("k", b"", {"n" * 256: "v"}),
        ("k", b"", {"wide": "w" * 2**17}),
        ("k" * 256, b"", {}),
        ("k", large, {"wide": "w" * 130_000}),
        ("k", None, {}),
    ]
    for number, (key, payload, headers) in enumerate(rows):
        rig.sql(
            "INSERT INTO outbox (id, aggregate_id, payload, meta) VALUES (%s, %s, %s, %s)",
            (EVENT_ID[:-1] + str(number), key, payload, json.dumps(headers)),
        )
    rig.wait_confirmed()

    first, second, tombstone = rig.records(3)
    assert (first.value, second.value, tombstone.value) == (b"\0\xff", large, b"")
    assert (first.exchange, first.routing_key) == (rig.topic, f"{rig.topic}.k")
    assert first.message_id == EVENT_ID[:-1] + "0"
    assert (first.properties.delivery_mode, first.properties.content_type) == (
        2,
        "application/json",
    )
    ((now,),) = rig.sql("SELECT extract(epoch FROM now())::bigint")
    assert now - 3600 < first.properties.timestamp <= now + 1
    first.headers.pop("x-delivery-count", None)  # A quorum queue's own.
    assert first.headers == {
        "id": first.message_id,
        "key": "k",
        "tenant": "é",
        "none": None,
        "empty": "",
        "outrider.CC": "a",
        "outrider.BCC": "b",
        "outrider.event_type": "made",
    }
    assert second.headers["wide"] == "w" * 130_000
    codes = ["HEADERS_TOO_LARGE", "MESSAGE_TOO_LARGE", "NAME_TOO_LONG", "NAME_TOO_LONG"]
    assert sorted(letters(rig)) == codes


def test_rows_wait_for_their_exchange_and_for_a_binding(make, rabbit):
    rig = started(make(create_topic=False))
    rig.numbers(30, keys=5)
    rig.relay.wait_for_log("NOT_FOUND", TIMEOUT_S)
    assert doctor(rig)[71]["verdict"] == "fail"
    rabbit.declare(rig.topic, binding=None)
    rig.relay.wait_for_log("NO_ROUTE", TIMEOUT_S)
    with rabbit.channel() as channel:
        channel.queue_bind(rig.topic, rig.topic, "#")
    rig.wait_confirmed()
    assert_in_order_by_key(rig.records(30), 30, 5)
    assert letters(rig) == []


def test_only_the_unroutable_among_rows_of_one_id_become_dead_letters(make, rabbit):
    over = {"dead_letters": {"on_topic_error": "dead_letter"}}
    rig = make({"routing_key": "${key}"}, over=over, create_topic=False)
    rabbit.declare(rig.topic, binding="bound.*")
    rig.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey")
    started(rig)
    keys = ["bound.1", "bound.2", "bound.3", "loose"]
    rig.sql(
        "INSERT INTO outbox (id, aggregate_id, payload) SELECT %s, unnest(%s), 'same'",
        (EVENT_ID, keys),
    )
    rig.wait_confirmed()
    assert sorted(message.routing_key for message in rig.records(3)) == keys[:3]
    ((key, code),) = rig.sql("SELECT key, code FROM outrider.dead_letters")
    assert (bytes(key), code) == (b"loose", "NO_ROUTE")


def test_a_refused_login_stops_the_start_and_a_refused_exchange_holds_its_rows(make, rabbit):
    rig = make({"password": "hunter2"}, log_level="debug")
    assert rig.start(wait_ready=False).relay.wait(TIMEOUT_S) == EXIT_CONFIGURATION
    assert "refuses the login" in rig.relay.log_text()
    report = doctor(rig)
    assert report[70]["verdict"] == "fail"
    assert "hunter2" not in rig.relay.log_text() + json.dumps(report)

    reconfigure(rig, password="guest", vhost="nowhere")
    assert "virtual host" in doctor(rig)[70]["found"]

    rabbit.add_user(rig.topic, "secret", write="^$")
    reconfigure(rig, username=rig.topic, password="secret", vhost="/")
    assert doctor(rig)[72]["verdict"] == "fail"
    started(rig).insert("1")
    rig.relay.wait_for_log("access to exchange", TIMEOUT_S)
    rabbit.add_user(rig.topic, "secret")
    rig.expect([1])
    assert verdicts(doctor(rig)) == ["pass"] * 4
    assert rig.values() == ["1"]


def test_a_full_queue_that_rejects_loses_and_reorders_nothing(make, rabbit):
    rig = make(create_topic=False)
    rabbit.declare(rig.topic, arguments={"x-max-length": 10, "x-overflow": "reject-publish"})
    started(rig).numbers(60, keys=3)
    wait_until(lambda: rig.relay.metric("outbox_sink_retries_total"), TIMEOUT_S, "a rejection")
    assert_in_order_by_key(rig.records(60), 60, 3)


def test_tls_checks_the_authority_and_the_host(make, rabbit):
    certificate, key = rabbit.authority.issue("relay", password="hunter2")
    trusted = {"hosts": f"localhost:{rabbit.tls_port}", "ca_file": rabbit.authority.path}
    own = {"certificate_file": certificate, "key_file": key, "key_password": "hunter2"}
    rig = started(make({**trusted, **own}))
    rig.numbers(40, keys=20, filler=100_000)
    assert_in_order_by_key(rig.records(40), 40, 20)
    assert rig.relay.stop(timeout_s=TIMEOUT_S) == 0

    # The pipeline has worked, so it waits for a trusted certificate. Only a first start ends.
    reconfigure(rig, ca_file=Authority().path)
    rig.start(wait_ready=False).relay.wait_for_log("certificate is not trusted", TIMEOUT_S)
    assert rig.relay.running() and not rig.relay.ready()
    assert rig.relay.stop(timeout_s=TIMEOUT_S) != EXIT_CONFIGURATION
    for wrong in ({"hosts": f"127.0.0.1:{rabbit.tls_port}"}, {"ca_file": Authority().path}):
        reconfigure(rig, **{**trusted, **wrong})
        rig.sql("DELETE FROM outrider.checkpoints")
        before = len(rig.relay.log_text())
        assert rig.start(wait_ready=False).relay.wait(TIMEOUT_S) == EXIT_CONFIGURATION
        assert "certificate is not trusted" in rig.relay.log_text()[before:]
    reconfigure(rig, tls_verify=False)
    assert verdicts(doctor(rig)) == ["warn", "pass", "pass", "pass"]
    reconfigure(rig, key_password="wrong")
    assert "certificate is unusable" in doctor(rig)[70]["found"]


def test_an_alarm_holds_up_neither_the_loop_nor_a_stop(make, rabbit):
    rig = started(make(over={"limits": {"shutdown_timeout_ms": 200}}))
    rig.numbers(1, keys=50)
    rig.wait_confirmed()

    def publish_until_blocked(start):
        before = len(rig.relay.log_text())
        rig.numbers(50, start=start, keys=50, filler=60_000)
        rig.relay.wait_for_log("during an alarm", TIMEOUT_S, before)

    with rabbit.alarm():
        publish_until_blocked(2)
        status, body = rig.relay.get("/readyz", timeout_s=TIMEOUT_S)
        assert status == 503 and "alarm" in body
        assert doctor(rig)[73]["verdict"] == "fail"
    rig.wait_confirmed()
    assert len(rig.records(51)) == 51

    with rabbit.alarm():
        publish_until_blocked(52)
        assert rig.relay.stop(timeout_s=TIMEOUT_S) == EXIT_DUPLICATES_POSSIBLE
    started(rig).wait_confirmed()
    assert set(rig.values(101)) == {str(number) for number in range(1, 102)}


def test_a_dead_or_silent_host_gives_way_to_the_next(make, rabbit):
    with TcpProxy(rabbit.port) as first, TcpProxy(rabbit.port) as second:
        hosts = ",".join(f"127.0.0.1:{port}" for port in (free_port(), first.port, second.port))
        rig = started(make({"hosts": hosts, "heartbeat_ms": 1000, "connect_timeout_ms": 5000}))
        rig.numbers(20, keys=4)
        rig.wait_confirmed()
        assert first.accepted
        first.swallow()
        rig.numbers(20, start=21, keys=4)
        rig.wait_confirmed()
        assert second.accepted
        assert_in_order_by_key(rig.records(40), 40, 4)
