"""What the released relay has stored is picked up whole, and it can read what this one stores."""

import pytest

from support import released
from support.cleanup import wait_until
from support.control import obeyed, socket_in
from support.field_faults import EXACTLY_ONCE, GUARANTEES, LETTERS, arrive, letters
from support.positions import (
    SPLITTING,
    committed,
    pass_idle_wal,
    save_slot,
    stop_in_split_transaction,
    stored_position,
)
from support.relay import EXIT_OK, EXIT_POISON, binary
from support.rig import first_appearances, merged

BOTH_WAYS = pytest.mark.parametrize(
    ("writer", "reader"),
    [(released.binary, binary), (binary, released.binary)],
    ids=["upgrade", "rollback"],
)


def ends_with(r, values, delivery=EXACTLY_ONCE):
    """Kafka holds these in order; at least once they may be repeated."""
    r.wait_confirmed(90)
    assert r.relay.stop() == EXIT_OK
    seen = [int(record.value.split()[0]) for record in committed(r)]
    assert (seen if delivery else first_appearances(seen)) == list(values)


@GUARANTEES
def test_the_two_versions_take_turns_without_a_duplicate(rig, delivery):
    r = rig(plugin="wal2json", over=delivery)
    for turn, program in enumerate([released.binary(), binary(), released.binary()]):
        r.start(program=program)
        r.singles(10, start=20 * turn + 1)
        ends_with(r, range(1, 20 * turn + 11))
        r.singles(10, start=20 * turn + 11)
    assert r.relay.log_text().count("adopted") == 1, "a stored position was not found"


@pytest.mark.parametrize(
    ("writer", "reader", "delivery", "idle"),
    [
        pytest.param(released.binary, binary, {}, False, id="at_least_once"),
        pytest.param(released.binary, binary, EXACTLY_ONCE, False, id="exactly_once"),
        pytest.param(released.binary, binary, EXACTLY_ONCE, True, id="idle_position"),
        pytest.param(binary, released.binary, EXACTLY_ONCE, True, id="rollback"),
    ],
)
def test_a_position_ahead_of_its_slot(rig, writer, reader, delivery, idle):
    r = rig(over=delivery).start(program=writer())
    rewind = save_slot(r)
    r.singles(50)
    arrive(r, range(1, 51), 60)
    if idle:
        pass_idle_wal(r)
    r.relay.kill()
    rewind()
    r.singles(10, start=51)
    r.start(program=reader())
    ends_with(r, range(1, 61), delivery)


@BOTH_WAYS
def test_a_split_transaction_goes_on_at_its_next_row(rig, writer, reader):
    r = rig(over=SPLITTING).start(program=writer())
    stop_in_split_transaction(r)
    r.start(program=reader())
    ends_with(r, range(1, 31))
    letters(r, 1)


@GUARANTEES
def test_dead_letters_and_parked_keys(rig, delivery):
    """The slot goes back as well, so the rows of the letters come again."""
    parking = {
        "kafka": {"properties": {"compression.codec": "none"}},
        "dead_letters": {"on_poison": "park_key", "automatic_retry": "off"},
    }
    r = rig(create_topic=False, over=merged(parking, delivery))
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    socket_in(r.relay)
    r.start(program=released.binary())
    rewind = save_slot(r)
    r.insert("2 " + "x" * 9_000, "3", key="parked")
    ends_with(r, [])
    stored = letters(r, 2)
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    rewind()

    r.start()
    r.insert("4", key="parked")
    r.insert("1", key="free")
    r.wait_confirmed(60)
    arrive(r, [1])
    assert letters(r, 3)[:2] == stored
    obeyed(r.relay, "dead-letters", "release", "parked")
    wait_until(lambda: not r.sql(LETTERS), 60, "the dead letters to be sent")
    r.insert("5", key="parked")
    ends_with(r, range(1, 6))
    assert [
        (record.header("id").decode(), record.key.decode(), record.value.decode())
        for record in committed(r)
    ] == r.sql("SELECT id::text, aggregate_id, payload FROM outbox ORDER BY payload")


@GUARANTEES
def test_a_half_finished_snapshot(rig, delivery):
    """A row without an id stops the released relay in the middle."""
    snapshot = {
        "source": {"snapshot": "initial"},
        "delivery": {"transaction_records_max": 700},
        "dead_letters": {"on_poison": "stop"},
    }
    r = rig(over=merged(snapshot, delivery))
    r.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ALTER id DROP NOT NULL")
    r.sql("ALTER TABLE outbox ADD n serial PRIMARY KEY")
    r.numbers(3_000)
    r.sql("UPDATE outbox SET id = NULL WHERE n = 1500")
    r.start(program=released.binary(), wait_ready=False)
    assert r.relay.wait(90) == EXIT_POISON
    assert '"after":["' in stored_position(r)["snapshot"]
    r.sql("UPDATE outbox SET id = gen_random_uuid() WHERE n = 1500")
    r.singles(10, start=3_001)
    r.start()
    ends_with(r, range(1, 3_011), delivery)
    assert len(committed(r)) < 3_010 + 1_000, "the snapshot began anew"
