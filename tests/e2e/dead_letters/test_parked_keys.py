"""Parked keys where two things go wrong at once: the key's order holds all the same."""

import contextlib
import threading

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, LETTERS, arrive, letters
from support.rigs.rig import first_appearances, merged

PARKING = {"kafka": {"properties": {"compression.codec": "none"}, "topics": {"create": False}},
           "route": {"topic": "", "replacement": "${routedByValue}"},
           "dead_letters": {"automatic_retry": "off"}}
TOO_LARGE = " " + "x" * 9_000


@pytest.fixture
def parking(rig):
    """Make rigs whose topic refuses TOO_LARGE; a row with an event_type goes to that topic."""
    def make(over):
        r = rig(create_topic=False, over=merged(PARKING, over))
        socket_in(r.relay)
        r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
        r.sql(f"ALTER TABLE outbox ALTER event_type SET DEFAULT '{r.topic}'")
        return r

    return make


def repair(r):
    """The topic takes everything, and the relay knows."""
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    assert r.relay.stop() == 0
    r.start()


@contextlib.contextmanager
def written_all_the_time(r):
    """Rows 1, 2, … of key k0, about 800 a second; gives the list of them."""
    written, enough = [], threading.Event()

    def write():
        while not enough.wait(0.005):
            r.numbers(5, start=len(written) + 1)
            written.extend(range(len(written) + 1, len(written) + 6))

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_until(lambda: len(r.sql(LETTERS)) > 20, 30, "followers")
        yield written
    finally:
        enough.set()
        writer.join()


@GUARANTEES
def test_a_row_that_only_the_broker_refuses_parks_its_key_before_a_later_one_does(parking,
                                                                                 delivery):
    """Whether a compressed record fits only the broker knows; the client refuses the third."""
    r = parking(merged(delivery, {"kafka": {"properties": {"compression.codec": "lz4"}}})).start()
    r.insert("0")
    r.wait_confirmed()
    r.sql("INSERT INTO outbox (payload) VALUES ('1 ' || (SELECT string_agg(md5(i::text), '')"
          " FROM generate_series(1, 500) AS i)), ('2'), ('3 ' || repeat('x', 2000000)), ('4')")
    r.wait_confirmed(60)
    arrive(r, [0])
    assert r.sql("SELECT index_in_transaction FROM outrider.dead_letters ORDER BY number") == [
        (0,), (1,), (2,), (3,)]


@GUARANTEES
def test_a_key_that_is_written_faster_than_letters_are_sent_is_released(parking, delivery):
    r = parking(delivery).start()
    r.insert("0" + TOO_LARGE, key="k0")
    letters(r, 1)
    repair(r)
    with written_all_the_time(r) as written:
        obeyed(r.relay, "dead-letters", "release", "k0")
    r.wait_confirmed(60)
    arrive(r, [0, *written])
    letters(r, 0)


def test_exactly_once_a_follower_released_within_its_transaction_does_not_come_again(parking):
    r = parking(EXACTLY_ONCE).start()
    r.insert("1" + TOO_LARGE)
    letters(r, 1)
    repair(r)
    missing = r.topic + "-missing"
    r.sql("INSERT INTO outbox (aggregate_id, event_type, payload)"
          " VALUES ('k', DEFAULT, '2'), ('other', %s, '3')", (missing,))
    letters(r, 2)
    obeyed(r.relay, "dead-letters", "release", "k")
    r.relay.kill()
    r.kafka.create_topics(missing)
    r.start()
    r.wait_confirmed(60)
    arrive(r, [1, 2])
    assert [record.value for record in r.consumer.read(missing)] == [b"3"]


def test_followers_stay_behind_when_a_resumed_snapshot_has_fewer_rows_before_them(parking):
    r = parking({"source": {"snapshot": "initial"}})
    r.sql("ALTER TABLE outbox DROP id, ADD id bigserial PRIMARY KEY")
    r.numbers(100)
    r.insert("101" + TOO_LARGE, "102", "103", key="a")
    r.sql("INSERT INTO outbox (event_type, payload) VALUES ('holds-the-page', '104')")
    r.start(wait_ready=False)
    letters(r, 3)
    r.relay.kill()
    r.sql("DELETE FROM outbox WHERE id <= 50 OR id = 104")
    r.start()
    r.wait_confirmed(60)
    assert first_appearances(r.values()) == [str(number) for number in range(1, 101)]


AUTOMATIC = {"automatic_retry": "on", "retry_first_ms": 200, "retry_max_ms": 500,
             "max_attempts": 1_000}


def test_a_letter_is_sent_by_itself_or_discarded_and_never_both(parking):
    r = parking(EXACTLY_ONCE).start()
    r.insert("0" + TOO_LARGE, key="k0")
    r.numbers(999)
    r.wait_confirmed(60)
    # A letter with a fault of its own goes alone, so the batches are small and the retry lasts.
    r.sql("UPDATE outrider.dead_letters SET attempts = 1, code = number WHERE number % 4 = 0")
    r.pipeline["dead_letters"].update(AUTOMATIC)
    r.relay.write_config()
    repair(r)
    wait_until(lambda: len(r.sql(LETTERS)) < 1_000, 60, "the retry to begin")
    everything = ("--key", "k0", "--accept-loss")
    discarded = obeyed(r.relay, "dead-letters", "discard", *everything)["discarded"]
    assert discarded > 0
    # It follows whatever the retry still has in hand, and shows that retries go on.
    r.insert("1000", key="k0")
    wait_until(lambda: "1000" in r.values(), 60, "the next row of the key")
    arrive(r, [*range(1_000 - discarded), 1_000])


@pytest.mark.parametrize("on_poison", ["park_key", "dead_letter"])
def test_a_letter_whose_topic_is_missing_does_not_hold_up_those_of_other_keys(parking, on_poison):
    r = parking({"dead_letters": {**AUTOMATIC, "on_poison": on_poison,
                                  "on_topic_error": "dead_letter"}}).start()
    r.sql("INSERT INTO outbox (aggregate_id, event_type, payload)"
          " VALUES ('a', 'never-made', '0'), ('a', 'never-made', '0')")
    r.insert("1" + TOO_LARGE, key="b")
    letters(r, 3)
    repair(r)
    arrive(r, [1])
    wait_until(lambda: len(r.sql(LETTERS)) < 3, 30, "the sent letter to be removed")
    letters(r, 2)
    assert r.sql("SELECT max(attempts) FROM outrider.dead_letters") == [(0,)]
