"""A start finds the newest checkpoint, whatever the brokers and the other pipelines do."""

import struct
import threading

import pytest

from support.cleanup import wait_until
from support.proxies import kafka_wire
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, arrive, relayed
from support.rigs.positions import fill_positions, wait_slot_free
from support.rigs.relay import EXIT_OK

SMALL_FETCHES = {"kafka": {"properties": {"max.partition.fetch.bytes": "16384"}}}


def found_its_checkpoint(r):
    return r.relay.log_text().count("adopted") == 1


def stale_leader(end):
    """A script by which fetches see the log only up to that offset."""

    def cut(body):
        for topic in body["Responses"]:
            for partition in topic["Partitions"]:
                batches, size = partition["Records"] or b"", 0
                while size + 12 <= len(batches):
                    offset, length = struct.unpack_from(">qi", batches, size)
                    if offset >= end:
                        break
                    size += 12 + length
                partition.update(HighWatermark=end, LastStableOffset=end, Records=batches[:size])

    return lambda request: Action(edit=cut) if request.api == "Fetch" else None


@GUARANTEES
def test_a_stale_leader_is_not_believed(behind_proxy, delivery):
    r = behind_proxy(delivery)
    relayed(r)
    stale_end = r.kafka.end_offsets(r.positions)[0]
    r.start().insert("2")
    r.wait_confirmed()
    assert r.relay.stop() == EXIT_OK
    r.insert("3")
    r.proxy.script = stale_leader(stale_end)
    r.start(wait_ready=False)
    wait_until(lambda: "stale leader" in r.relay.log_text() or not r.relay.running(), 30, "a wait")
    assert r.relay.running(), r.relay.log_text()
    r.proxy.script = None
    arrive(r, [1, 2, 3])


def leave_a_transaction_open(r):
    """Row 1 is committed. Row 2 and its checkpoint are in the broker when the relay is killed."""
    r.start().insert("1")
    r.wait_confirmed()
    committing = threading.Event()

    def script(request):
        if request.topic == r.topic:
            script.row_sent = True
        if request.api == "EndTxn" and script.row_sent:
            committing.set()
            return Action(refuse=Error.COORDINATOR_LOAD_IN_PROGRESS)
        return None

    script.row_sent = False
    r.proxy.script = script
    r.insert("2")
    assert committing.wait(30)
    r.relay.kill()
    wait_slot_free(r)
    r.proxy.cut()
    r.proxy.script = None


def abort_transaction(r):
    system_id = r.cluster.scalar("SELECT system_identifier FROM pg_control_system()")
    name = f"outrider-{system_id}-{r.dbname}-{r.slot}"
    kafka_wire.call(
        r.kafka.port, "InitProducerId", 1, TransactionalId=name, TransactionTimeoutMs=10_000
    )


def test_another_pipelines_open_transaction_holds_up_only_exactly_once(behind_proxy):
    hanging, plain, exact = behind_proxy(EXACTLY_ONCE), behind_proxy(), behind_proxy(EXACTLY_ONCE)
    leave_a_transaction_open(hanging)
    relayed(plain)
    plain.start().insert("2")
    arrive(plain, [1, 2])
    assert found_its_checkpoint(plain)

    exact.start(wait_ready=False).relay.wait_for_log("the end of an open transaction")
    assert "open transaction" in exact.relay.get("/readyz")[1]
    abort_transaction(hanging)
    exact.relay.wait_ready()


def test_an_aborted_checkpoint_skips_no_row_after_a_change_to_at_least_once(behind_proxy):
    r = behind_proxy(EXACTLY_ONCE)
    leave_a_transaction_open(r)
    abort_transaction(r)
    r.pipeline["delivery"]["guarantee"] = "at_least_once"
    r.relay.write_config()
    r.start()
    arrive(r, [1, 2])
    assert found_its_checkpoint(r)


def slow_fetches(r, seconds):
    r.proxy.script = lambda request: Action(hold=seconds) if request.api == "Fetch" else None


def test_a_recent_checkpoint_in_a_long_topic_behind_a_slow_link(behind_proxy):
    r = behind_proxy(SMALL_FETCHES)
    r.kafka.create_topics(r.positions, partitions=1, config={"cleanup.policy": "compact"})
    fill_positions(r.kafka, r.positions, 15_000)
    relayed(r)
    slow_fetches(r, 0.08)
    r.start(timeout_s=20).insert("2")
    arrive(r, [1, 2])
    assert found_its_checkpoint(r)


@pytest.mark.parametrize("delivery", [{}, pytest.param(EXACTLY_ONCE, marks=pytest.mark.full)])
def test_an_old_checkpoint_is_found_by_a_read_that_outlasts_the_timeout(behind_proxy, delivery):
    r = behind_proxy({**SMALL_FETCHES, **delivery})
    relayed(r)
    fill_positions(r.kafka, r.positions, 2_000)
    slow_fetches(r, 0.12)
    r.start(timeout_s=60).insert("2")
    arrive(r, [1, 2])
    assert found_its_checkpoint(r)
    assert "without progress" not in r.relay.log_text()


def test_absence_is_concluded_at_a_log_start_above_zero(behind_proxy):
    r = behind_proxy()
    r.kafka.create_topics(r.positions, partitions=1, config={"cleanup.policy": "compact,delete"})
    fill_positions(r.kafka, r.positions, 3_000)
    topics = [{"Name": r.positions, "Partitions": [{"PartitionIndex": 0, "Offset": 1_000}]}]
    kafka_wire.call(r.kafka.port, "DeleteRecords", 1, Topics=topics, TimeoutMs=10_000)
    assert r.kafka.admin.offsets(r.positions)[0][0] == 1_000
    relayed(r)
    assert "adopted" in r.relay.log_text()


@pytest.mark.full
def test_a_batch_at_a_frozen_broker_is_sent_again_soon(behind_proxy):
    r = behind_proxy().start()
    frozen = []

    def script(request):
        if request.topic != r.topic or frozen:
            return None
        frozen.append(request)
        return Action(delay=threading.Event())

    r.proxy.script = script
    r.insert("1")
    arrive(r, [1], timeout_s=30)
    assert frozen
