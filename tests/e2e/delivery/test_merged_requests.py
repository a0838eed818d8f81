"""With the librdkafka of the packages, several partitions share a request and keep the contract."""

import contextlib

import pytest

from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import GUARANTEES
from support.rigs.merging import PATIENCE_S, Merges, MergingRig
from support.rigs.timers import FIXTURE_TIMERS


@pytest.fixture
def merges():
    return Merges()


@pytest.fixture
def start(victim_postgres, victim_kafka, merges):
    """start(overs...) gives a running rig whose requests go through `merges`."""
    with contextlib.ExitStack() as stack:
        proxy = stack.enter_context(KafkaProxy(victim_kafka.bootstrap_servers, merges))
        through = {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}

        def make(*overs, **shape):
            overs = (FIXTURE_TIMERS, through, *overs)
            r = MergingRig(victim_postgres, victim_kafka, *overs, long_name=True, **shape)
            stack.callback(r.close)
            return r.start()

        yield make


def test_one_producer_sends_several_topics_and_partitions_in_a_request(start, merges):
    r = start()

    def has_both_topics(request):
        return len(request.parts) > 4 and set(r.topics) <= {one.topic for one in request.parts}

    r.write_until(lambda: sum(map(has_both_topics, merges.requests)) >= 3, "such requests")
    assert r.relay.metric("outbox_kafka_producers") == len(merges.producers) == 1
    r.audit()


@GUARANTEES
def test_a_merged_request_is_lost_and_then_an_answer(start, merges, delivery):
    r = start(delivery)
    faults = [Action(drop_response=True), Action(drop_request=True)]
    merges.fate = lambda part: faults.pop() if faults and part is part.whole.parts[0] else None
    r.write_until(lambda: not faults, "both faults")
    r.audit()


@GUARANTEES
@pytest.mark.parametrize("own", [{}, {"debug": "broker"}], ids=["bare", "own_debug_log"])
def test_requests_shrink_for_a_broker_that_closes_the_connection_on_large_ones(
    start, merges, delivery, own
):
    """As it does above socket.request.max.bytes. Each partition's batch is below that limit."""
    plain = {"kafka": {"properties": {"compression.codec": "none", **own}}}
    r = start(delivery, plain, partitions=96, keys=10_000)
    dropped = set()

    def fate(part):
        if len(part.whole.frame) <= 100_000:
            return None
        dropped.add(part.whole)
        return Action(drop_request=True)

    merges.fate = fate
    r.load.bulk(8_000, bytes=1_000)
    r.wait_confirmed(PATIENCE_S)
    assert 0 < len(dropped) <= 20
    r.audit()


@GUARANTEES
def test_one_partition_of_a_merged_request_fails(start, merges, delivery):
    r = start(delivery)
    r.write_until(lambda: merges.requests, "a merged request")
    merges.refusals.clear()  # A new topic may have had no leader yet.
    faults = [
        Action(refuse=Error.NOT_LEADER_OR_FOLLOWER),
        Action(refuse=Error.NOT_ENOUGH_REPLICAS),
        Action(fail=Error.NOT_ENOUGH_REPLICAS_AFTER_APPEND),
    ]
    merges.fate = lambda part: faults.pop() if faults and part is part.whole.parts[1] else None
    r.write_until(lambda: not faults, "all faults")
    assert len(merges.refusals) == 3
    r.audit()


@GUARANTEES
def test_a_keyless_record_for_a_compacted_topic_is_the_only_dead_letter(start, merges, delivery):
    r = start(delivery, {"kafka": {"topics": {"config": {"cleanup.policy": "compact"}}}})
    r.audit(letters=r.refuse_keyless_rows(merges))
