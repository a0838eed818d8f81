"""Unroutable keys, full queues, hot keys and oversized dead letters at RabbitMQ and SQS."""

import json
from urllib.parse import urlsplit

import pytest

from support.cleanup import wait_until
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.control import command, socket_in
from support.rigs.log_messages import STALL_BEGAN
from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK
from support.rigs.rig import first_appearances
from support.servers.elasticmq import SqsDestination

PATIENCE_S = 120
# No timeout of the relay may make it send again on a slow machine.
PATIENT = {"heartbeat_ms": 120_000, "connect_timeout_ms": 120_000, "confirm_timeout_ms": 120_000}
BY_KEY = {"rabbitmq": {**PATIENT, "routing_key": "${key}"}}
TO_LETTERS = {"on_topic_error": "dead_letter", "automatic_retry": "off"}
full = pytest.mark.full


def destination_of(request, sink):
    if sink == "rabbitmq":
        return request.getfixturevalue("rabbit")
    return SqsDestination(request.getfixturevalue("elasticmq"), fifo=True)


def bind(rabbit, name, key):
    with rabbit.channel() as channel:
        channel.queue_bind(name, name, key)


@full
def test_a_retry_passes_over_a_key_that_is_still_unroutable(sink_rig, rabbit):
    rig = sink_rig(rabbit, over={**BY_KEY, "dead_letters": TO_LETTERS}, create_topic=False)
    rabbit.declare(rig.topic, binding=None)
    socket_in(rig.relay)
    rig.start(timeout_s=PATIENCE_S).numbers(6, keys=2)
    rig.wait_confirmed()
    bind(rabbit, rig.topic, "k0")
    code, lines, errors = command(rig.relay, "dead-letters", "retry", "--all")
    assert [message.value for message in rabbit.take(rig.topic)] == [b"2", b"4", b"6"]
    ((first,),) = rig.sql("SELECT id::text FROM outbox WHERE payload = '1'")
    assert code != EXIT_OK and f'routing key of event "{first}"' in errors
    assert "k1" not in errors + json.dumps(lines)


@full
def test_a_relay_whose_rows_all_follow_parked_keys_is_not_ready(sink_rig, rabbit):
    over = {**BY_KEY, "dead_letters": {"on_topic_error": "dead_letter", "on_poison": "park_key"}}
    rig = sink_rig(rabbit, over=over, create_topic=False)
    rabbit.declare(rig.topic, binding=None)
    rig.start(timeout_s=PATIENCE_S).numbers(120, keys=3)
    rig.wait_confirmed()
    code, reason = rig.relay.get("/readyz", PATIENCE_S)
    assert code == 503 and "NO_ROUTE" in reason
    bind(rabbit, rig.topic, "#")
    assert len(rig.records(120)) == 120
    rig.relay.wait_ready(PATIENCE_S)


def test_the_log_does_not_say_that_rows_flow_while_one_is_retried(sink_rig, rabbit):
    rig = sink_rig(rabbit, over=BY_KEY, create_topic=False)
    rabbit.declare(rig.topic, binding=None)
    rig.start(timeout_s=PATIENCE_S).insert("1")
    wait_until(lambda: rig.relay.metric("outbox_topic_faults_total") >= 2, PATIENCE_S, "a retry")
    assert "rows flow again" not in rig.relay.log_text()
    ((event_id,),) = rig.sql("SELECT id::text FROM outbox")
    code, reason = rig.relay.get("/readyz", PATIENCE_S)
    assert code == 503 and f'routing key of event "{event_id}"' in reason
    assert '"k"' not in reason + rig.relay.log_text()
    bind(rabbit, rig.topic, "k")
    rig.expect([1])
    rig.relay.wait_for_log("rows flow again", PATIENCE_S)


@full
def test_a_full_queue_gives_the_other_queues_few_duplicates(sink_rig, rabbit):
    keys = 200
    over = {"rabbitmq": PATIENT, "limits": {"stall_timeout_ms": 8_000}}
    rig = sink_rig(rabbit, over=over, create_topic=False)
    rabbit.declare(rig.topic, "classic", {"x-max-length": 20, "x-overflow": "reject-publish"})
    other = f"{rig.topic}-other"
    with rabbit.channel() as channel:
        channel.queue_declare(other, durable=True, arguments={"x-expires": 600_000})
        channel.queue_bind(other, rig.topic, "#")
    rig.start(timeout_s=PATIENCE_S).numbers(keys, keys=keys)
    rig.relay.wait_for_log(STALL_BEGAN, PATIENCE_S)
    # A fixed rate of retries passes this bound in seconds, and a falling one in ten minutes.
    assert rabbit.depth(other) < 2 * keys + 50
    assert set(rig.values(keys)) == {str(number) for number in range(1, keys + 1)}
    rig.wait_confirmed()


@pytest.mark.parametrize("sink", ["rabbitmq", pytest.param("sqs", marks=full)])
def test_other_keys_overtake_a_hot_key_and_a_stop_behind_it_loses_nothing(request, sink_rig, sink):
    destination = destination_of(request, sink)
    port = destination.port if sink == "rabbitmq" else urlsplit(destination.server.endpoint).port
    rows = 500
    with TcpProxy(port) as proxy:
        address = f"127.0.0.1:{proxy.port}"
        through = {
            "rabbitmq": {**PATIENT, "hosts": address},
            "sqs": {"endpoint": f"http://{address}", "timeout_ms": 120_000},
        }
        over = {sink: through[sink], "limits": {"shutdown_timeout_ms": 2_000}}
        rig = sink_rig(destination, over=over).start(timeout_s=PATIENCE_S)
        proxy.latency_s = 0.025  # In each direction, so the hot key needs over 20 s.
        rig.sql(
            f"DO $$ BEGIN FOR i IN 1..{rows} LOOP INSERT INTO outbox (aggregate_id, payload) VALUES"
            " (CASE WHEN i % 10 = 0 THEN i::text ELSE 'hot' END, i); COMMIT; END LOOP; END $$"
        )
        wait_until(lambda: str(rows) in rig.values(), PATIENCE_S, "the last row of another key")
        assert len(rig.values()) < rows / 2
        assert rig.relay.stop(timeout_s=PATIENCE_S) == EXIT_DUPLICATES_POSSIBLE
        proxy.latency_s = 0
        rig.start(wait_ready=False).wait_confirmed(PATIENCE_S)
    numbers = first_appearances(int(value) for value in rig.values(rows))
    assert sorted(numbers) == list(range(1, rows + 1))
    hot = [number for number in numbers if number % 10]
    assert hot == sorted(hot)


@pytest.mark.parametrize("sink", [pytest.param("rabbitmq", marks=full), "sqs"])
def test_a_dead_letter_that_is_too_large_arrives_in_parts(request, sink_rig, sink):
    destination = destination_of(request, sink)
    rig = sink_rig(destination)
    letters = f"{rig.topic}-dead"
    destination.declare(letters)
    request.addfinalizer(lambda: destination.delete(letters))
    rig.pipeline["dead_letters"] = {"topic": letters}
    rig.relay.write_config()
    # All pieces are equal, and a FIFO queue must drop none of them as a duplicate.
    large = "é" * 600_000
    rig.start(timeout_s=PATIENCE_S).insert("1", large, "2")
    rig.wait_confirmed()
    rig.expect([1, 2])

    ((event_id,),) = rig.sql("SELECT id::text FROM outbox WHERE length(payload) > 1")
    joined = b""
    for part in destination.take(letters):
        headers = part.headers if sink == "rabbitmq" else part.attributes
        assert headers["id"] == event_id
        assert headers["outrider.part"] == f"{len(joined)}/{len(large.encode())}"
        joined += part.value
    assert joined == large.encode()
    assert rig.relay.metric("outbox_dead_letters_total") == 1
