"""Switching streaming off or on takes a reconnect, which must harm neither topics nor relays."""

import time

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.proxies.outages import scripted
from support.rigs.control import obeyed
from support.rigs.large_transactions import SUSPENSIONS, bulk, events, expect
from support.rigs.relay import Relay
from support.rigs.rig import merged

LIMITED = {"source": {"streaming_bytes_max": 50_000, "slot_poll_interval_ms": 10}}
STREAMS = "outbox_streaming_enabled"
STUCK = 1


@pytest.fixture
def proxy(victim_kafka):
    with KafkaProxy(victim_kafka.bootstrap_servers) as made:
        yield made


def through(proxy, **over):
    return {**LIMITED, "kafka": {"bootstrap_servers": proxy.bootstrap_servers}, **over}


def refusing(proxy, topic, partition):
    """A context in which that partition acknowledges nothing."""

    def script(request):
        stuck = (request.topic, request.partition) == (topic, partition)
        return Action(refuse=Error.NOT_ENOUGH_REPLICAS) if stuck else None

    return scripted(proxy, script)


def refusing_the_next_rows_checkpoint(proxy):
    """An idle checkpoint that comes first is only delayed, or the row would wait behind it."""
    has_row, refused_at = False, None

    def script(request):
        nonlocal has_row, refused_at
        if request.topic != "outrider.positions":
            has_row = has_row or request.api == "Produce"
            return None
        refused_at = refused_at or time.monotonic()
        if has_row or time.monotonic() < refused_at + 3:
            return Action(refuse=Error.NOT_ENOUGH_REPLICAS)
        refused_at = None
        return None

    return scripted(proxy, script)


@pytest.fixture
def stuck_site(proxy, site):
    rig, job = site(partitions=2, over=through(proxy, outbox={"columns": {"partition": "part"}}))
    return rig, job, refusing(proxy, rig.topic, STUCK)


def assert_each_arrived_once(rig, count):
    rig.wait_confirmed(60)
    assert sorted(map(int, rig.values(count + 1))) == list(range(count + 1))


def next_role(relay):
    """The holder has no role while it reconnects, nor has a standby that saw the slot free then."""
    return wait_until(lambda: relay.role().replace("none", ""), 30, "the relay's role")


def assert_holds_the_slot(rig, standby):
    assert (next_role(rig.relay), next_role(standby)) == ("active", "standby")


def test_other_partitions_flow_across_a_forced_reconnect_and_nothing_is_repeated(stuck_site):
    rig, job, outage = stuck_site
    with rig.another_relay() as standby, outage:
        standby.start()
        rig.write("0", part=str(STUCK))
        rig.singles(20)
        rig.expect(range(1, 21))
        job(events(21, 2_000))
        rig.write("2001")
        rig.expect(range(1, 2_002))
        assert rig.relay.metric(SUSPENSIONS) == 1
        assert_holds_the_slot(rig, standby)
    assert_each_arrived_once(rig, 2_001)


def test_a_return_to_streaming_waits_for_a_stuck_record_and_reading_goes_on(stuck_site):
    rig, job, outage = stuck_site
    # Streaming cannot resume while an older transaction is open.
    older = rig.cluster.connect(rig.dbname).cursor().execute
    older(f"BEGIN; {bulk(1)}")
    job(events(1, 2_000))
    expect(rig, range(1, 2_001))
    holder = rig.slot_state()["active_pid"]
    with outage:
        obeyed(rig.relay, "pause")
        older("COMMIT")
        for number in ("2001", "2002"):
            rig.sql("CHECKPOINT")
            rig.write(number)
        rig.write("0", part=str(STUCK))
        obeyed(rig.relay, "resume")
        rig.relay.wait_for_log("reconnecting to stream open transactions again")
        rig.write("2003")
        rig.expect(range(1, 2_004))
        assert rig.slot_state()["active_pid"] == holder and not rig.relay.metric(STREAMS)
    wait_until(lambda: rig.relay.metric(STREAMS), 30, "streaming to resume")
    assert_each_arrived_once(rig, 2_003)


def test_the_holder_keeps_the_slot_from_its_standby_while_the_broker_is_frozen(site):
    rig, job = site(over=LIMITED)
    rig.write("1")
    expect(rig, [1])
    holder = rig.slot_state()["active_pid"]
    with rig.another_relay() as standby:
        standby.start()
        rig.kafka.freeze()
        rig.write("2")
        job(events(3, 2_000))
        wait_until(
            lambda: rig.slot_state()["active_pid"] not in (holder, None), 30, "the reconnect"
        )
        rig.kafka.thaw()
        expect(rig, range(1, 2_001))
        assert_holds_the_slot(rig, standby)


@pytest.mark.parametrize("cause", ["planned", "terminated"])
def test_an_exactly_once_holder_that_loses_the_slot_becomes_the_standby(proxy, site, cause):
    """Its role may not log in for a while, so it can neither claim the slot nor return to it."""
    rig, job = site(over=through(proxy, delivery={"guarantee": "exactly_once"}))
    direct = {
        "source": {"dsn": rig.cluster.dsn(rig.dbname)},
        "kafka": {"bootstrap_servers": rig.kafka.bootstrap_servers},
    }
    with Relay(merged(rig.pipeline, direct)) as standby:
        standby.start()
        rig.write("1")
        expect(rig, [1])
        rig.sql(f"ALTER ROLE {rig.slot} NOLOGIN")
        with refusing_the_next_rows_checkpoint(proxy):
            rig.write("2")
            wait_until(lambda: rig.relay.metric("outbox_events_pending"), 30, "the row")
            if cause == "terminated":
                rig.sql("SELECT pg_terminate_backend(%s)", (rig.slot_state()["active_pid"],))
            job(events(3, 2_000))
            wait_until(lambda: standby.role() == "active", 30, "the standby to take over")
            rig.expect(range(1, 2_001))
        if cause == "terminated":
            wait_until(lambda: rig.relay.metric("outbox_producer_restarts_total"), 30, "the fence")
        rig.sql(f"ALTER ROLE {rig.slot} LOGIN")
        wait_until(lambda: rig.relay.role() == "standby", 30, "the former holder to stand by")
        assert standby.stop() == 0
    rig.write("2001")
    expect(rig, range(1, 2_002))
    assert cause == "terminated" or "FENCED" not in rig.relay.log_text()
