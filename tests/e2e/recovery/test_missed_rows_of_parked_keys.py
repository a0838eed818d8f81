"""With Kafka too, a missed row is never sent ahead of the dead letters of its key."""

import pytest

from support.cleanup import wait_until
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.recovering import PATIENCE_S
from support.rigs.sending import REPORTING

DECISION = 3
MISSED = "INSERT INTO outbox (payload, aggregate_id) VALUES ('missed', 'k'), ('other', 'j')"


def run(r, *words, code=0):
    return outrider(*words, "-c", r.relay.config_path, code=code).stdout


def park_the_key(r):
    r.write("x" * 2_000_000, "follower")
    letters = "SELECT count(*) FROM outrider.dead_letters"
    wait_until(lambda: r.sql(letters) == [(2,)], PATIENCE_S, "the letters")
    r.wait_confirmed(PATIENCE_S)


def release_the_key(r):
    run(r, "dead-letters", "discard", "--number", "1", "--yes")
    wait_until(lambda: "follower" in r.read(), PATIENCE_S, "the key's release", 0.2)


@pytest.mark.parametrize("guarantee", [{}, pytest.param(EXACTLY_ONCE, marks=pytest.mark.full)])
def test_republish_stores_a_missing_row_behind_its_key(sending, guarantee):
    r = sending(REPORTING, guarantee)
    park_the_key(r)
    r.hide(MISSED)
    r.wait_missing(2)
    told = run(r, "republish", "--missing")
    assert r.read() == ["before", "other"]
    assert "stored 1 event behind" in told
    release_the_key(r)
    r.write("newer")
    wait_until(lambda: "newer" in r.read(), PATIENCE_S, "a newer event", 0.2)
    assert r.read() == ["before", "other", "follower", "missed", "newer"]


def test_a_row_that_kafka_lacks_stays_until_its_key_is_released(sending):
    r = sending(REPORTING, receipts=False)
    park_the_key(r)
    told = run(r.lose(MISSED), "repair", "--apply", code=DECISION)
    assert r.read() == ["before", "other"]
    assert "1 row(s) stay in the outbox, because their keys are parked" in told
    release_the_key(r.start())
    run(r, "repair", "--apply", code=DECISION)
    assert r.read() == ["before", "other", "follower", "missed"]
