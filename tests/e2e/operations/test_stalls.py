"""Readiness follows acknowledgements, and its words say what is the case."""

import contextlib
import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.proxies.outages import scripted, status_of, wait_status
from support.rigs.control import obeyed, socket_in
from support.rigs.log_messages import STALL_BEGAN, STALL_ENDED
from support.rigs.polled import PolledRig
from support.rigs.relay import binary, environment

SOON = {"limits": {"stall_timeout_ms": 500}}


@pytest.fixture
def proxy(victim_kafka):
    with KafkaProxy(victim_kafka.bootstrap_servers) as made:
        yield made


def through(proxy, **over):
    return {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}, **over}


def refusing(topic, partition=None):
    """As a broker under min.insync.replicas: it answers everything, and takes no write."""

    def script(request):
        if request.topic == topic and partition in (None, request.partition):
            return Action(refuse=Error.NOT_ENOUGH_REPLICAS)
        return None

    return script


def test_brokers_that_answer_and_acknowledge_nothing_are_an_outage(rig, proxy):
    """S2, with the default timeout; and of S16 "ready: paused" when nobody paused."""
    r = rig(over=through(proxy, limits={"in_flight_records_max": 10})).start()
    r.insert("0")
    r.expect([0])
    with scripted(proxy, refusing(r.topic)):
        r.singles(30)
        wait_status(r.relay, lambda now: now["phase"] == "paused", "backpressure")
        assert "paused" not in r.relay.get("/readyz")[1]
        found = wait_status(r.relay, lambda now: not now["ready"], "not ready within 30 s")
        code, body = r.relay.get("/readyz")
        assert code == 503 and "stalled" in body and r.topic in body and "paused" not in body
        assert found["stall"]["side"] == "kafka" and found["stall"]["seconds"] >= 15
        assert r.topic in found["kafka_trouble"] and not found["kafka"]["healthy"]
        assert r.relay.metric("outbox_kafka_healthy") == 0
        assert r.relay.metric("outbox_pipeline_ready") == 0
        assert r.relay.metric("outbox_stall_seconds") >= 15
        assert r.relay.log_text().count(STALL_BEGAN) == 1
        assert r.relay.get("/livez")[0] == 200
    r.expect(range(31))
    r.relay.wait_for_log(STALL_ENDED)
    r.relay.wait_ready()
    assert r.relay.metric("outbox_kafka_healthy") == 1
    assert r.relay.metric("outbox_stall_seconds") == 0 and status_of(r.relay)["stall"] is None


def test_one_stuck_partition_is_a_stall_although_the_other_flows(rig, proxy):
    r = rig(partitions=2, over=through(proxy, outbox={"columns": {"partition": "part"}}, **SOON))
    r.sql("ALTER TABLE outbox ADD part integer DEFAULT 1")
    r.start()
    with scripted(proxy, refusing(r.topic, 0)):
        r.sql("INSERT INTO outbox (aggregate_id, payload, part) VALUES ('stuck', 'x', 0)")

        def stalled_while_writing(now):
            r.insert("flows")
            return now["counters"]["events_published"] > 1 and "partition 0" in now["reason"]

        assert not wait_status(r.relay, stalled_while_writing, "a stall")["ready"]
    r.relay.wait_ready()


def test_a_broker_that_closes_the_connection_on_a_batch_is_named_with_its_limit(rig, proxy):
    r = rig(over=through(proxy, **SOON)).start()

    def hangs_up(request):
        return Action(drop_request=request.api == "Produce" and request.topic == r.topic)

    with scripted(proxy, hangs_up):
        r.insert("waits")
        found = wait_status(
            r.relay, lambda now: "keeps closing the connection" in now["reason"], "the hang-ups"
        )
        assert not found["ready"] and "socket.request.max.bytes" in json.dumps(found)
    r.expect(["waits"])


def test_a_checkpoint_that_cannot_be_written_is_a_stall(rig, proxy):
    r = rig(over=through(proxy, **SOON)).start()
    r.wait_confirmed()
    with scripted(proxy, refusing("outrider.positions")):
        for _ in range(2):  # Past what the last checkpoint allows to be confirmed.
            r.cluster.query("SELECT pg_logical_emit_message(true, 'x', ''), pg_switch_wal()")
        found = wait_status(
            r.relay,
            lambda now: now["stall"] and "outrider.positions" in now["reason"],
            "the position topic",
        )
        assert not found["ready"] and found["pending_records"] == 0
        assert found["stall"]["side"] == "kafka"
    r.wait_confirmed()
    r.relay.wait_ready()


def test_polled_rows_that_were_given_back_are_still_a_stall(victim_postgres, victim_kafka, proxy):
    over = through(proxy, source={"polling": {"hold_max_ms": 1_000}}, **SOON)
    with contextlib.closing(PolledRig(victim_postgres, victim_kafka, over=over, tell=True)) as r:
        r.start()
        with scripted(proxy, refusing(r.topic)):
            r.insert("1")
            wait_status(r.relay, lambda now: now["stall"], "a stall")
            # As a second relay does, which takes the rows as soon as they are given back.
            r.sql("BEGIN; SELECT 1 FROM outbox FOR UPDATE")
            wait_status(r.relay, lambda now: (now["stall"] or {}).get("seconds", 0) >= 5, "more")
            assert STALL_ENDED not in r.relay.log_text()
        r.sql("ROLLBACK")
        wait_until(lambda: "1" in r.values(), 60, "the row")
        r.relay.wait_ready()


def test_an_operators_pause_is_no_stall(rig):
    r = rig(over=SOON)
    socket_in(r.relay)
    r.start()
    r.wait_confirmed()  # On a busy machine the first checkpoint takes long enough for a stall.
    obeyed(r.relay, "pause")
    logged = len(r.relay.log_text())
    r.insert("waits")
    found = wait_status(r.relay, lambda now: now["unpublished_age"]["ms"] > 0, "a row that waits")
    assert found["reason"].startswith("paused: paused by an operator") and not found["stall"]
    assert "stalled" not in r.relay.log_text()[logged:]


def test_show_prints_the_columns_of_a_row_that_has_no_record(rig):
    """S16: not the encoding in which the row is stored."""
    r = rig(over={"route": {"topic": ""}})
    socket_in(r.relay)
    r.start()
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (NULL, E'a\\x1b[2Jb')")
    ((number,),) = wait_until(
        lambda: r.sql("SELECT number FROM outrider.dead_letters"), 20, "a dead letter"
    )
    shown = subprocess.run(
        [binary(), "dead-letters", "show", str(number), "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        check=True,
        env=environment(),
    ).stdout
    assert "outrider-row" not in shown and "\x1b" not in shown
    assert "aggregate_type: order" in shown and "event_type: null" in shown
    letter = obeyed(r.relay, "dead-letters", "show", str(number))
    assert dict(letter["columns"])["payload"] == {"text": "a\x1b[2Jb"}
    assert letter["raw_row"]["text"].startswith("outrider-row")
