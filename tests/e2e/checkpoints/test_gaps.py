"""A gap in the slot, once seen, stops every later relay until an operator accepts it."""

import contextlib
import re
import time

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.control import forget_position
from support.rigs.failovers import (
    PATIENCE_S,
    failover_rig,
    freeze_and_free_the_slot,
    refused_start,
    reported_gaps,
)
from support.rigs.installation import NO_RECEIPTS
from support.rigs.matrix_site import KafkaDestination
from support.rigs.positions import wait_slot_free
from support.rigs.published import CLEANING, plain
from support.rigs.relay import EXIT_FATAL, EXIT_OK
from support.servers.elasticmq import SqsDestination
from support.servers.postgres_majors import INSTALLED

pytestmark = pytest.mark.usefixtures("reporting")

#: The relay takes a turn of its loop that is 5 s late for a freeze.
LONG_FREEZE_S = 8


@pytest.fixture
def pair(victim_kafka):
    with failover_rig(KafkaDestination(victim_kafka), major=INSTALLED) as rig:
        yield rig


def leave_rows_in_flight(pair):
    """Returns the one row of four that the standby has too."""
    replicated = pair.commit(1)
    pair.standby.wait_replayed()
    pair.cut_off_standby()
    pair.commit(3)
    wait_until(lambda: pair.relay.metric("outbox_in_flight_records") == 4, 30, "rows to wait")
    return replicated


def fail_over_and_skip_rows(pair):
    pair.fail_over()
    skipped = pair.commit(10)
    pair.remake_slot()
    return skipped


def assert_every_start_stops(pair):
    assert pair.stops(), "the relay passed the gap"
    assert "SLOT_RECREATED" in refused_start(pair.relay)


@pytest.mark.parametrize("in_flight", [False, True], ids=["idle", "in_flight"])
def test_a_slot_remade_after_a_failover_stops_every_start(pair, victim_kafka, in_flight):
    """A freeze could drop rows in flight, so a proxy hides the new primary until it has a slot."""
    with TcpProxy(pair.primary.port) as proxy:
        pair.connect_by(proxy.port)
        pair.start_and_clean()
        if in_flight:
            victim_kafka.freeze()
            leave_rows_in_flight(pair)
        else:
            pair.relay.freeze()
            pair.standby.wait_replayed()
        skipped = fail_over_and_skip_rows(pair)
        victim_kafka.thaw()
        proxy.lead_to(pair.standby.port)
        pair.relay.thaw()
        assert_every_start_stops(pair)
        assert pair.audit(pair.accept_gap())[1] == set(skipped)


def test_the_gap_of_a_failover_covers_the_rows_that_a_frozen_relay_dropped(pair, victim_kafka):
    """After a freeze the relay discards its producer, whose rows the broker never got."""
    refusal = Action(refuse=Error.NOT_ENOUGH_REPLICAS)
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        pair.configure({"kafka": {"bootstrap_servers": proxy.bootstrap_servers}})
        pair.start_and_clean()
        proxy.script = lambda request: refusal if request.topic == pair.topic else None
        dropped = leave_rows_in_flight(pair)
        pair.relay.freeze()
        skipped = fail_over_and_skip_rows(pair)
        time.sleep(LONG_FREEZE_S)
        pair.relay.thaw()
        assert_every_start_stops(pair)
        proxy.script = None
        assert pair.audit(pair.accept_gap())[1] == {*dropped, *skipped}


def test_a_start_after_a_failover_gives_the_range_of_the_phantoms(pair):
    pair.start_and_clean()
    pair.cut_off_standby()
    pair.commit(3)
    pair.stop()
    # PostgreSQL 19 pads a position with zeros, and the log does not.
    relayed = re.sub(r"/0+\B", "/", pair.slot_state()["confirmed_flush_lsn"])
    pair.fail_over()
    pair.accept_gap()
    assert f"relayed at least up to {relayed}: " in pair.relay.log_text()


def test_the_clean_up_removes_nothing_on_a_new_primary_that_the_stream_has_not_reached(pair):
    """The old primary lives on, and only the clean-up's connection has moved."""
    with TcpProxy(pair.primary.port) as proxy:
        pair.connect_by(proxy.port)
        pair.start_and_clean()
        pair.cut_off_standby()
        pair.sql("SELECT pg_logical_emit_message(true, 'noise', ''), pg_switch_wal()")
        pair.wait_confirmed()
        pair.promote()
        unsent = [str(number) for number in pair.commit(3)]
        proxy.lead_new_to(pair.standby.port)
        pair.primary.query(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
            " WHERE application_name = 'outrider_cleanup'"
        )
        pair.standby.set("log_statement", "all")
        wait_until(
            lambda: pair.standby.log_text().count("pg_snapshot_xmin") >= 4,
            PATIENCE_S,
            "three rounds of the clean-up",
        )
        assert set(unsent) <= set(pair.left())


@contextlib.contextmanager
def unseen(r):
    """The running relay is frozen and has lost its connection."""
    freeze_and_free_the_slot(r)
    try:
        yield
    finally:
        r.relay.thaw()


def remake_slot(r):
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))


def skip_a_row(r, how):
    r.insert("skipped")
    if how == "advanced":
        r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
        return
    r.drop_slot()
    if how == "remade":
        remake_slot(r)


def relay_a_row(r):
    r.start(timeout_s=PATIENCE_S).insert("1")
    r.wait_confirmed(PATIENCE_S)


@pytest.mark.parametrize("how", ["advanced", "remade", "dropped"])
@pytest.mark.parametrize("store", ["topic", "table"])
def test_a_gap_that_a_running_relay_saw_stops_the_next_start(request, store, how):
    if store == "topic":
        r = request.getfixturevalue("rig")()
    else:
        r = request.getfixturevalue("sink_rig")(
            SqsDestination(request.getfixturevalue("elasticmq"))
        )
    relay_a_row(r)
    with unseen(r):
        skip_a_row(r, how)
    assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
    if how == "dropped":
        remake_slot(r)
    assert reported_gaps(refused_start(r.relay))
    assert r.values(1) == ["1"]


def test_a_gap_that_the_active_relay_saw_stops_its_standby(rig):
    r = rig()
    relay_a_row(r)
    with r.another_relay() as standby:
        standby.start().freeze()
        with unseen(r):
            skip_a_row(r, "remade")
        r.relay.wait_for_log("SLOT_RECREATED")
        standby.thaw()
        assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
        assert standby.wait(PATIENCE_S) == EXIT_FATAL
        assert reported_gaps(standby.log_text())


def is_lost_at_a_checkpoint(r):
    r.sql("CHECKPOINT")
    status = "SELECT wal_status FROM pg_replication_slots WHERE slot_name = %s"
    return r.sql(status, (r.slot,)) == [("lost",)]


@pytest.mark.parametrize("how", ["dropped", "invalidated"])
def test_a_gap_that_a_start_after_a_crash_saw_stops_the_next_start(rig, how):
    r = rig()
    r.sql("SELECT pg_switch_wal()")
    r.sql("SELECT pg_logical_emit_message(true, 'noise', repeat('x', 15 << 20))")
    relay_a_row(r)
    r.sql("SELECT pg_logical_emit_message(true, 'noise', '')")
    r.relay.kill()
    wait_until(lambda: not r.slot_state()["active"], 30, "the slot to be free")
    if how == "dropped":
        skip_a_row(r, how)
    else:
        r.cluster.set("max_slot_wal_keep_size", "0")
        r.sql("SELECT pg_switch_wal()")
        r.insert("skipped")
        wait_until(lambda: is_lost_at_a_checkpoint(r), 30, "the slot to be invalidated")
    assert reported_gaps(refused_start(r.relay))
    r.drop_slot()
    remake_slot(r)
    assert reported_gaps(refused_start(r.relay))


def test_without_checkpoints_the_next_start_goes_on(rig):
    r = rig(over={"delivery": {"witness": False}})
    r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox")
    remake_slot(r)
    relay_a_row(r)
    with unseen(r):
        skip_a_row(r, "advanced")
    assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
    r.start().insert("2")
    r.expect([1, 2])


def test_a_gap_that_was_seen_while_the_broker_was_away_stops_the_next_start(rig, victim_kafka):
    r = rig(over={"limits": {"shutdown_timeout_ms": 500}}, setup=NO_RECEIPTS)
    relay_a_row(r)
    with unseen(r):
        skip_a_row(r, "dropped")
        victim_kafka.freeze()
    r.relay.wait_for_log("SLOT_MISSING")
    r.relay.kill()
    victim_kafka.thaw()
    remake_slot(r)
    assert reported_gaps(refused_start(r.relay))


@pytest.mark.parametrize("way", ["recreate", "forget"])
def test_the_clean_up_keeps_the_rows_of_an_accepted_gap(init_rig, way):
    r = init_rig(plain(), over=CLEANING, receipts=False).init()
    relay_a_row(r)
    with unseen(r):
        skip_a_row(r, "remade")
    assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
    wait_slot_free(r)
    if way == "forget":
        assert forget_position(r.relay).returncode == EXIT_OK
    else:
        r.configure({"delivery": {"on_slot_lost": "recreate"}})
    r.start().wait_blocked("not_known_published")
    assert r.left() == ["1", "skipped"] and r.arrived() == ["1"]
