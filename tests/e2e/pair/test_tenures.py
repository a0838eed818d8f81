"""What a relay knows ends when the other one has held the slot."""

import contextlib
import os
import signal
import threading
import time

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES
from support.rigs.pair import PARKING, PATIENCE_S
from support.rigs.positions import save_slot, store_position, stored_position
from support.rigs.relay import EXIT_OK
from support.rigs.rig import first_appearances


@contextlib.contextmanager
def hidden_turn_of_the_second(r):
    """The first relay is frozen with event 1 in flight, and finds the slot where it has left it."""
    rewind = save_slot(r)
    in_flight = threading.Event()

    def cut_off_at_the_record(request):
        if request.topic == r.topic:
            in_flight.set()
        return Action(drop_request=in_flight.is_set())

    r.first.proxy.script = cut_off_at_the_record
    r.insert("1", key="other")
    assert in_flight.wait(PATIENCE_S)
    r.depose_first()
    # After so long a freeze the relay replaces its producer, which Kafka would otherwise fence.
    thaw_at = time.monotonic() + 8
    yield
    r.wait_confirmed(PATIENCE_S)
    assert r.second.stop() == EXIT_OK
    rewind()
    time.sleep(max(0, thaw_at - time.monotonic()))
    r.first.thaw()
    wait_until(lambda: r.slot_state()["active"], PATIENCE_S, "the first relay's return")
    r.first.reconnect()


def test_exactly_once_holds_when_a_restart_hides_the_others_turn(pair):
    r = pair(EXACTLY_ONCE).start()
    with hidden_turn_of_the_second(r):
        r.singles(20, start=2)
    assert r.read_through("22") == [str(number) for number in range(23)]


@GUARANTEES
def test_a_key_that_the_other_has_parked_stays_parked(pair, delivery):
    r = pair(PARKING, delivery).start()
    with hidden_turn_of_the_second(r):
        r.make_letters(2)
        r.mend()
    r.insert("3")
    assert first_appearances(r.read_through("4")) == ["0", "1", "4"]
    r.wait_confirmed(PATIENCE_S)
    assert list(r.letters().values()) == ["2", "3"]


@GUARANTEES
def test_a_plain_reconnect_repeats_nothing(pair, delivery):
    r = pair(delivery).start()
    assert r.second.stop() == EXIT_OK
    rewind = save_slot(r)
    r.singles(5)
    r.wait_confirmed(PATIENCE_S)
    r.first.freeze()
    r.end_wal_sender()
    rewind()
    r.first.thaw()
    assert r.read_through("6") == [str(number) for number in range(7)]


@pytest.mark.parametrize("copies", [1, 2])
def test_a_late_checkpoint_stops_nobody(pair, copies):
    """After two copies, as after compaction, the slot's key tells nothing of the successor."""
    r = pair().start()
    assert r.second.stop() == r.first.stop() == EXIT_OK
    late = stored_position(r)
    r.second.start()
    r.insert("1")
    r.wait_confirmed(PATIENCE_S)
    r.second.kill()
    for _ in range(copies):
        store_position(r, late)
    r.first.start()
    assert first_appearances(r.read_through("2")) == ["0", "1", "2"]


def test_the_last_checkpoint_of_a_deposed_relay_stops_nobody(pair):
    r = pair().start()
    written, arrives = threading.Event(), threading.Event()

    def delay_checkpoints(request):
        if request.api != "Produce":
            return None
        written.set()
        return Action(delay=arrives)

    r.first.proxy.script = delay_checkpoints
    os.kill(r.first.pid, signal.SIGTERM)
    assert written.wait(PATIENCE_S)
    r.depose_first()
    r.insert("1")
    r.wait_confirmed(PATIENCE_S)
    r.second.freeze()
    arrives.set()
    r.first.thaw()
    r.first.wait(PATIENCE_S)
    r.second.kill()
    r.second.start()
    assert first_appearances(r.read_through("2")) == ["0", "1", "2"]
