"""A relay with `send` that will refuse to recover keeps to the limits of a replacement."""

import pytest

from support.cleanup import wait_until
from support.rigs.failovers import refused_start
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.positions import doctor_checks
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import EXIT_FATAL
from support.rigs.sending import receipts_held

ERASE = "DELETE FROM outbox WHERE payload = 'before'"
DELETES = "somebody deletes rows of public.outbox"
ANEW = "no receipts from before the gap"
UNLIMITED = "max_slot_wal_keep_size is unlimited"


def full(*values, **options):
    return pytest.param(*values, marks=pytest.mark.full, **options)


def assert_doctor_fails(r, words):
    check = doctor_checks(r.relay)[69]
    assert check["verdict"] == "fail" and words in check["found"], check
    assert "by itself" not in str(check)


def assert_makes_no_slot(r, words):
    assert_doctor_fails(r, words)
    r.assert_stops(words, UNLIMITED)
    assert r.slot_state() is None


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        pytest.param(ERASE, DELETES, id="erasure"),
        pytest.param("ALTER TABLE outbox ALTER created_at TYPE timestamptz(0)", ANEW, id="time"),
        full("TRUNCATE outrider.receipts", ANEW, id="lost_receipts"),
        full("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey", "has no primary key", id="no_key"),
        full("ALTER TABLE outbox ENABLE ROW LEVEL SECURITY", "may not read", id="row_security"),
    ],
)
def test_no_slot_is_made_without_a_wal_limit(sending, statement, words):
    r = sending().lose()
    r.sql(statement)
    assert_makes_no_slot(r, words)


@pytest.mark.parametrize("guarantee", [{}, full(EXACTLY_ONCE)], ids=["at_least", "exactly"])
def test_nor_by_a_relay_that_runs(sending, guarantee):
    r = sending(guarantee).wait_verified()
    r.lose_under_relay(ERASE)
    assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
    assert DELETES in r.relay.log_text() and r.slot_state() is None


def test_nor_if_a_recovery_would_repeat_events_under_exactly_once(sending):
    r = sending(EXACTLY_ONCE)
    with receipts_held(r):
        r.write("unreceipted")
        wait_until(lambda: "unreceipted" in r.read(), PATIENCE_S, "the event", 0.2)
        r.kill()
    r.drop_slot()
    assert_makes_no_slot(r, "would be sent twice")


@pytest.mark.full
def test_nor_if_only_the_receipts_know_of_the_slot(sending):
    r = sending({"source": {"create_slot": True}})
    r.stop()
    outrider("forget-position", "-c", r.relay.config_path)
    r.drop_slot()
    r.sql(ERASE)
    assert_makes_no_slot(r, DELETES)


def test_with_a_wal_limit_the_slot_is_replaced_once(sending, victim_postgres):
    victim_postgres.set("max_slot_wal_keep_size", "1GB")
    r = sending().lose()
    r.sql(ERASE)
    assert "retains WAL until a relay reads it" in refused_start(r.relay)
    assert_doctor_fails(r, DELETES)
    r.drop_slot()
    r.assert_stops(DELETES, "already replaced once")
    assert r.slot_state() is None


def test_doctor_promises_a_recovery_that_takes_place(sending):
    r = sending().lose()
    check = doctor_checks(r.relay)[69]
    assert check["verdict"] == "warn" and "sends those rows by itself" in str(check)
    assert r.start().read_all() == ["before", "missed"]
