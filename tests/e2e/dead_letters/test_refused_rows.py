"""Rows that Kafka refuses, on a real broker: who leaves, who stays, in which order."""

import contextlib
import threading
import time

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.control import command, socket_in
from support.rigs.field_faults import arrive
from support.rigs.relay import EXIT_POISON
from support.rigs.rig import first_appearances

GUARANTEES = pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
RANDOM_TEXT = "(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, {}))"


def letters(r):
    """What the view says: reason and event id, in the order of the rows."""
    return r.sql("SELECT reason, event_id FROM outrider.outbox_dead_letters ORDER BY number")


def wait_for_letters(r, count):
    wait_until(lambda: len(letters(r)) >= count, 60, f"{count} dead letters")
    return letters(r)


def with_socket(r):
    socket_in(r.relay)
    return r


@GUARANTEES
@pytest.mark.usefixtures("overtaking")
def test_one_oversize_row_among_neighbours_of_its_key_leaves_alone(rig, victim_kafka, guarantee):
    """Several batches in flight on one key; the topic's limit is lowered after it was read, so
    only the broker can tell. The innocents arrive once each, in commit order."""
    r = rig(create_topic=False,
            over={"delivery": {"guarantee": guarantee}, "kafka": {"properties": {
                "compression.codec": "none", "batch.num.messages": "50"}}})
    victim_kafka.create_topics(r.topic, partitions=1)
    r.start()
    r.numbers(10)
    r.expect(range(1, 11))
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 20_000})
    r.sql("INSERT INTO outbox (payload) SELECT CASE WHEN i = 700 THEN i || ' ' || "
          + RANDOM_TEXT.format(1000) + " ELSE i::text END FROM generate_series(11, 2000) AS i")
    ((event_id,),) = r.sql("SELECT id::text FROM outbox WHERE length(payload) > 100")
    assert wait_for_letters(r, 1) == [("too_large", event_id)]
    r.wait_confirmed(60)
    arrive(r, [i for i in range(1, 2001) if i != 700])
    assert len(letters(r)) == 1
    assert r.relay.stop() == 0
    assert "librdkafka: FATAL" not in r.relay.log_text()


@GUARANTEES
def test_a_topic_for_small_batches_makes_no_dead_letter(rig, victim_kafka, guarantee):
    """1,000 records of 100 bytes into max.message.bytes=2000."""
    r = rig(create_topic=False, over={"delivery": {"guarantee": guarantee}})
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 2000})
    r.start()
    r.numbers(1000, filler=95)
    r.wait_confirmed(60)
    arrive(r, range(1, 1001))
    assert letters(r) == []


@GUARANTEES
def test_with_park_key_the_followers_wait_and_a_release_brings_all_back(rig, victim_kafka,
                                                                       guarantee):
    """The key's later rows follow it, another key's do not; after the cause is fixed a release
    delivers them in order and the key flows again."""
    r = with_socket(rig(create_topic=False, over={
        "delivery": {"guarantee": guarantee},
        "kafka": {"properties": {"compression.codec": "none"}},
        "dead_letters": {"on_poison": "park_key", "automatic_retry": "off"}}))
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.start()
    r.insert("1", key="a")
    r.sql("INSERT INTO outbox (aggregate_id, payload) VALUES ('a', '2 ' || "
          + RANDOM_TEXT.format(300) + ")")
    r.insert("3", key="a")
    r.insert("4", key="b")
    r.insert("5", key="a")
    reasons = [reason for reason, _ in wait_for_letters(r, 3)]
    assert reasons == ["too_large", "key_parked", "key_parked"]
    r.wait_confirmed()
    arrive(r, [1, 4])
    r.relay.stop()
    r.relay.start()  # Parked keys are read again at the start.
    r.insert("6", key="a")
    wait_for_letters(r, 4)
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.relay.stop()
    r.relay.start()  # The topic's limit is read again.
    code, lines, errors = command(r.relay, "dead-letters", "release", "a")
    assert code == 0, (lines, errors)
    r.insert("7", key="a")
    arrive(r, [1, 4, 2, 3, 5, 6, 7])
    assert letters(r) == []


@pytest.mark.usefixtures("overtaking")
def test_exactly_once_a_letter_that_was_sent_and_not_yet_removed_is_not_sent_again(rig,
                                                                                  victim_kafka):
    """The removal waits for a lock, more letters and rows want to go, and the relay is killed."""
    r = with_socket(rig(create_topic=False, over={
        "delivery": {"guarantee": "exactly_once"},
        "kafka": {"properties": {"compression.codec": "none"}}}))
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.start()
    r.numbers(3, filler=10_000)
    wait_for_letters(r, 3)
    r.wait_confirmed()
    r.relay.stop()
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.start()
    r.wait_confirmed()
    with contextlib.closing(r.cluster.connect(r.dbname)) as holder:
        holder.cursor().execute("BEGIN; LOCK outrider.dead_letters IN SHARE MODE")
        retry = threading.Thread(target=command, args=(r.relay, "dead-letters", "retry", "--all"))
        retry.start()
        waiting = "FROM pg_locks WHERE NOT granted"
        wait_until(lambda: r.sql("SELECT pid " + waiting), 30, "the removal")
        r.insert("4")
        time.sleep(1)  # Time for what must not happen.
        r.relay.kill()
        retry.join()
        r.sql("SELECT pg_terminate_backend(pid, 10000) " + waiting)
    r.start()
    r.wait_confirmed(60)
    assert command(r.relay, "dead-letters", "retry", "--all")[0] == 0
    arrive(r, [1, 4, 2, 3])


def test_a_letter_older_than_the_retention_is_sent_with_the_present_time(rig, victim_kafka):
    """With its own time Kafka would delete the record, and the relay the letter."""
    r = with_socket(rig(create_topic=False,
                        over={"kafka": {"properties": {"compression.codec": "none"}}}))
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.start()
    r.insert("x" * 10_000)
    wait_for_letters(r, 1)
    r.relay.stop()
    ((month_ago,),) = r.sql("UPDATE outrider.dead_letters SET timestamp_ms = timestamp_ms"
                            " - 30 * 86400000::bigint RETURNING timestamp_ms")
    victim_kafka.admin.alter_topic(r.topic, {"retention.ms": 86_400_000})
    r.start()
    assert command(r.relay, "dead-letters", "retry", "--all")[0] == 0
    (record,) = r.records(1)
    assert record.timestamp_ms > (time.time() - 600) * 1000
    assert record.header("outrider.original_timestamp") == str(month_ago).encode()


def test_five_kinds_of_poison_among_good_rows_are_kept_with_their_reasons(rig, victim_kafka):
    """All are in the table, also after a kill -9; a retry delivers those whose cause is fixed."""
    r = with_socket(rig(create_topic=False, over={
        "kafka": {"properties": {"compression.codec": "none"}},
        "outbox": {"headers": ["note:note"]},
        "route": {"topic": "", "replacement": "${routedByValue}"},
        "dead_letters": {"burst": 1000}}))
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.sql("ALTER TABLE outbox ADD note text")
    r.sql(f"ALTER TABLE outbox ALTER event_type SET DEFAULT '{r.topic}'")
    r.start()
    r.numbers(2000)
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (NULL, 'no type')")
    r.sql("INSERT INTO outbox (event_type, payload) VALUES ('no topic name!', 'bad topic')")
    r.sql("INSERT INTO outbox (event_type, payload) VALUES ('', 'empty topic')")
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (repeat('x', 300), 'long topic')")
    r.sql("INSERT INTO outbox (payload) VALUES (" + RANDOM_TEXT.format(300) + ")")
    r.numbers(2000, start=2001)
    found = wait_for_letters(r, 5)
    r.relay.kill()
    r.relay.start()
    r.wait_confirmed(60)
    assert letters(r) == found, "the same five, each once"
    assert sorted(reason for reason, _ in found) == ["too_large"] + ["unroutable"] * 4
    assert first_appearances(r.values()) == [str(i) for i in range(1, 4001)]
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.relay.stop()
    r.relay.start()
    code, lines, errors = command(r.relay, "dead-letters", "retry", "--reason", "too_large")
    assert code == 0, (lines, errors)
    left = letters(r)
    assert [reason for reason, _ in left] == ["unroutable"] * 4
    code, lines, errors = command(r.relay, "dead-letters", "discard", "--all")
    assert code == 0, (lines, errors)
    assert letters(r) == [], left


@GUARANTEES
@pytest.mark.usefixtures("overtaking")
def test_a_row_whose_letter_outlived_a_crash_is_not_sent_beside_it(rig, victim_kafka, guarantee):
    """The relay dies between letter and position, and the cause is gone at the next start. Staged
    with a second slot of the same age, to which the letter is given over."""
    r = rig(create_topic=False, over={
        "delivery": {"guarantee": guarantee},
        "kafka": {"properties": {"compression.codec": "none"}}})
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    r.start()
    r.insert("1")
    r.wait_confirmed()
    r.sql("SELECT pg_create_logical_replication_slot('after_the_crash', 'pgoutput')")
    r.sql("INSERT INTO outbox (payload) SELECT CASE WHEN i = 3 THEN '3 ' || "
          + RANDOM_TEXT.format(300) + " ELSE i::text END FROM generate_series(2, 4) AS i")
    wait_for_letters(r, 1)
    r.wait_confirmed()
    assert r.relay.stop() == 0
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.sql("UPDATE outrider.dead_letters SET slot = 'after_the_crash'")
    r.pipeline["source"]["slot"] = "after_the_crash"
    r.relay = r.another_relay()
    with_socket(r).start()
    r.insert("5")
    arrive(r, [1, 2, 4, 2, 4, 5])
    code, lines, errors = command(r.relay, "dead-letters", "retry", "--all")
    assert code == 0, (lines, errors)
    arrive(r, [1, 2, 4, 2, 4, 5, 3])
    assert letters(r) == []
    assert r.relay.stop() == 0
    wait_until(lambda: not r.cluster.slot("after_the_crash")["active"], 30, "the slot to be free")
    r.sql("SELECT pg_drop_replication_slot('after_the_crash')")


def test_a_letter_is_not_taken_for_one_that_was_sent_from_another_table(rig, victim_kafka):
    """Exactly once the last letter that was sent again is noted with the position; in a table that
    is made anew its number comes again."""
    r = with_socket(rig(create_topic=False, over={
        "delivery": {"guarantee": "exactly_once"},
        "kafka": {"properties": {"compression.codec": "none"}}}))
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    large = "INSERT INTO outbox (payload) VALUES (" + RANDOM_TEXT.format(300) + ")"
    r.start()
    r.sql(large)
    wait_for_letters(r, 1)
    r.relay.stop()
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.start()
    code, lines, errors = command(r.relay, "dead-letters", "retry", "--all")
    assert code == 0 and letters(r) == [], (lines, errors)
    r.relay.stop()
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 5_000})
    r.sql("TRUNCATE outrider.dead_letters RESTART IDENTITY")
    r.start()
    r.sql(large)
    found = wait_for_letters(r, 1)
    r.wait_confirmed()
    for _ in range(2):
        assert r.relay.stop() == 0
        r.start()
        r.wait_confirmed()
    assert letters(r) == found


@GUARANTEES
def test_a_letter_as_the_last_row_holds_up_neither_slot_nor_stop(rig, guarantee):
    r = rig(over={"delivery": {"guarantee": guarantee}}).start()
    r.insert("fine")
    r.insert("x" * 1_500_000)
    r.wait_confirmed()
    assert r.sql("SELECT count(*) FROM outrider.dead_letters") == [(1,)]
    assert r.relay.stop(timeout_s=10) == 0
    r.expect(["fine"])


def test_readers_see_nothing_of_a_transaction_in_which_the_relay_stops(rig, victim_kafka):
    r = rig(over={"delivery": {"guarantee": "exactly_once"},
                  "dead_letters": {"on_poison": "stop"}}).start()
    r.insert("before")
    r.wait_confirmed()
    r.sql("BEGIN; INSERT INTO outbox (payload) SELECT 'part' FROM generate_series(1, 5);"
          " INSERT INTO outbox (payload) VALUES (repeat('x', 2000000)); COMMIT")
    assert r.relay.wait(8) == EXIT_POISON
    seen = Consumer(victim_kafka.bootstrap_servers, read_committed=True).read(r.topic)
    assert [record.value for record in seen] == [b"before"]


def test_a_record_as_large_as_the_java_client_sends_is_no_dead_letter(rig):
    r = rig(over={"kafka": {"properties": {"compression.codec": "none"}}}).start()
    r.numbers(3, filler=1_040_000)
    r.expect([1, 2, 3])


def test_no_row_gets_into_the_topic_of_the_positions(rig):
    positions = "outrider.own.positions"
    r = rig(over={"delivery": {"position_topic": positions},
                  "route": {"topic": "", "replacement": "${routedByValue}"}})
    r.start()
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, 'no'), (%s, 'yes')",
          (positions, r.topic))
    r.expect(["yes"])
    wait_until(lambda: r.sql("SELECT code FROM outrider.dead_letters") == [("POSITION_TOPIC",)], 10,
               "the dead letter")
    assert r.relay.stop() == 0
    r.start()
