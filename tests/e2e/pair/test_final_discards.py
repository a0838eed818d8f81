"""A discarded event is not sent later, and a retry covers what it has counted."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action
from support.rigs.control import command, obeyed
from support.rigs.field_faults import GUARANTEES
from support.rigs.pair import PARKING, PATIENCE_S
from support.rigs.positions import save_slot
from support.rigs.relay import EXIT_FATAL, EXIT_OK, EXIT_USAGE
from support.rigs.rig import first_appearances


def with_mended_letters(r, *payloads):
    """Both relays start after the topic has begun to take the dead letters."""
    r.first.start()
    r.make_letters(*payloads)
    assert r.first.stop() == EXIT_OK
    r.mend()
    for relay in r.relays:
        relay.start()
    return r


@contextlib.contextmanager
def retry_in_flight(r):
    """The first record reaches Kafka, which answers when the block ends. Gives the command."""
    sent, answers = threading.Event(), threading.Event()

    def hold_answer(request):
        if request.topic != r.topic:
            return None
        sent.set()
        return Action(hold=answers)

    r.first.proxy.script = hold_answer
    with ThreadPoolExecutor(1) as pool:
        retry = pool.submit(command, r.first, "dead-letters", "retry", "--all")
        try:
            assert sent.wait(PATIENCE_S)
            yield retry
        finally:
            answers.set()


@GUARANTEES
@pytest.mark.usefixtures("overtaking")
def test_a_retry_ends_with_its_tenure(pair, delivery):
    r = with_mended_letters(pair(delivery), *range(1, 10))
    with retry_in_flight(r) as retry:
        r.depose_first()
        r.second.wait_ready(PATIENCE_S)
        assert obeyed(r.second, "dead-letters", "discard", "--all")["discarded"] == 9
        r.first.thaw()
        r.first.wait_role("standby")
        wait([retry], 20)
        assert r.second.stop() == EXIT_OK
    assert set(r.read_through("last")) <= {"1", "last"}
    assert retry.result()[0] != EXIT_OK and "another relay" in str(retry.result())


def test_a_former_holder_passes_a_retry_on_to_the_active_relay(pair):
    r = with_mended_letters(pair(), 1)
    r.depose_first()
    r.second.wait_ready(PATIENCE_S)
    r.first.thaw()
    r.first.wait_role("standby")
    assert obeyed(r.first, "dead-letters", "retry", "--all")["delivered"] == 1
    retried = "outbox_dead_letters_retried_total"
    assert (r.first.metric(retried), r.second.metric(retried)) == (0, 1)
    assert r.second.stop() == EXIT_OK
    assert r.read_through("last") == ["1", "last"] and not r.letters()


def test_a_replay_does_not_send_a_discarded_event(pair):
    r = pair().start()
    rewind = save_slot(r)
    r.make_letters(1)
    obeyed(r.first, "dead-letters", "discard", "--all")
    r.mend()
    assert r.second.stop() == r.first.stop() == EXIT_OK
    rewind()
    r.second.start()
    assert first_appearances(r.read_through("2")) == ["0", "2"] and not r.letters()


@pytest.mark.usefixtures("overtaking")
def test_a_retry_does_not_chase_new_entries(pair):
    r = with_mended_letters(pair(), 1, 2, 3, 4)
    # Rows wait while a retry is in flight, so the last entry appears by other means.
    r.sql("UPDATE outrider.dead_letters SET slot = 'later' WHERE number = %s", (max(r.letters()),))
    with retry_in_flight(r) as retry:
        r.sql("UPDATE outrider.dead_letters SET slot = %s", (r.slot,))
    code, lines, _errors = retry.result()
    assert (code, lines[-1]["delivered"], lines[-1]["refused"]) == (EXIT_OK, 3, 0)
    assert r.read_through("last") == ["1", "2", "3", "last"]


def test_a_retry_can_be_cancelled(pair):
    r = with_mended_letters(pair(), 1, 2, 3)
    with retry_in_flight(r) as retry:
        assert obeyed(r.first, "dead-letters", "cancel")["cancelled"]
    code, lines, _errors = retry.result()
    assert (code, lines[-1]["delivered"], lines[-1]["cancelled"]) == (EXIT_FATAL, 1, True)
    assert r.read_through("last") == ["1", "last"]
    wait_until(lambda: list(r.letters().values()) == ["2", "3"], PATIENCE_S, "the others to stay")
    assert not obeyed(r.first, "dead-letters", "cancel")["cancelled"]


def test_a_correction_goes_before_its_key_is_freed(pair):
    r = pair(PARKING).start()
    r.make_letters(1)
    r.insert("2", "corrected-1")
    r.wait_confirmed(PATIENCE_S)
    bad, _follower, correction = map(str, r.letters())
    obeyed(r.first, "dead-letters", "retry", "--ahead", "--number", correction)
    r.insert("3")
    r.wait_confirmed(PATIENCE_S)
    assert r.read() == ["0", "corrected-1"]
    obeyed(r.first, "dead-letters", "discard", "--number", bad)
    obeyed(r.first, "dead-letters", "release", "k")
    wait_until(lambda: "3" in r.read(), PATIENCE_S, "the released events", 0.1)
    assert r.read() == ["0", "corrected-1", "2", "3"]


def test_a_retry_of_an_unknown_number_is_an_error(pair):
    r = pair()
    code, _lines, errors = command(r.first.start(), "dead-letters", "retry", "--number", "77")
    assert code == EXIT_USAGE and "dead-letters list" in errors
