"""Which events the inbox takes for the same, and for how long it remembers them."""

import uuid

import psycopg2
import pytest

from support.cleanup import wait_until

IDS = "SELECT consumer, event_id FROM outrider.processed_events ORDER BY 1, 2"


def send(service, event, payload, topic=None, key="k", **headers):
    service.send(payload, headers={"id": event, "kind": "Paid", **headers}, topic=topic, key=key)


@pytest.fixture
def other(service):
    service.kafka.create_topics(f"{service.topic}.other", partitions=1)
    return f"{service.topic}.other"


@pytest.mark.parametrize("batch", [1, 100])
def test_two_producers_with_serial_ids_lose_no_event(service, other, batch):
    for _repeat in range(2):
        for number in map(str, range(20)):
            send(service, number, f"SELECT {number}")
            send(service, number, f"SELECT -{number}", other)
    service.start(f"{service.topic},{other}", table="", batch=batch)
    service.reach(processed=40, duplicates=40)
    assert (sorted(service.effects()), service.stored()) == (sorted([*range(20)] * 2), [])


@pytest.mark.parametrize("batch", [1, 100])
def test_an_event_that_differs_in_one_way_is_a_letter_that_a_retry_applies(service, other, batch):
    for payload in ("SELECT 1", "SELECT 2", "SELECT 2"):
        send(service, "7", payload)
    send(service, "8", "")
    service.start(f"{service.topic},{other}", table="", batch=batch)
    service.reach_stored([("failed",), ("parked",)], columns="state")
    send(service, "7", "SELECT 1", other)
    service.reach(dead_letters=2, duplicates=1)
    (first, content), _parked, (last, topic) = service.stored("number, error")
    assert "another key or payload" in content and "from another topic" in topic
    assert service.effects() == [7]

    service.sql(f"SELECT outrider.retry_inbox_letter({first})")
    service.sql(f"SELECT outrider.discard_inbox_letter({last})")
    assert service.reach_effects(3) == [7, 7, 8]
    send(service, "7", "SELECT 2")
    send(service, "7", "SELECT 1", other)
    service.reach(duplicates=3)
    assert (service.effects(), service.stored()) == ([7, 7, 8], [])


def test_a_uuid_is_enough(service, other):
    event = str(uuid.uuid4())
    send(service, event, "SELECT 1")
    send(service, event, "SELECT 2")
    send(service, event, "SELECT 3", other)
    service.start(f"{service.topic},{other}", table="")
    service.reach(processed=1, duplicates=2)


def test_a_consumer_may_give_its_own_identity(service):
    send(service, "1", "SELECT 1", payment="a")
    send(service, "2", "SELECT 2", payment="a")
    send(service, "1", "SELECT 1", payment="b")
    send(service, "3", "")  # The function throws for this one.
    service.start(table="", identity="payment")
    service.reach(processed=2, duplicates=1, dead_letters=1)
    assert (service.effects(), service.stored("record_offset")) == ([1, 1], [(3,)])


def test_the_recipe_for_other_languages_drops_no_event_in_silence(service):
    def claim(event, topic, payload, if_in_doubt="NULL"):
        arguments = f"'c', '{event}', '{topic}', 'k', '{payload}', {if_in_doubt}"
        return service.sql(f"SELECT outrider.claim_event({arguments})")[0][0]

    assert [claim(7, "a", "x"), claim(7, "b", "y")] == [True, True]
    assert [claim(7, "a", "x"), claim(7, "b", "y")] == [False, False]
    for topic, payload in (("a", "z"), ("b", "z"), ("c", "y")):
        with pytest.raises(psycopg2.IntegrityError, match="may be a repeat or a new event"):
            claim(7, topic, payload)
    assert [claim(7, "a", "z", "true"), claim(7, "a", "z")] == [True, False]
    # The first event with an id is forgotten before the others.
    service.sql("DELETE FROM outrider.processed_events WHERE event_id = '7'")
    assert not claim(7, "b", "y")
    event = uuid.uuid4()
    assert [claim(event, "a", "x"), claim(event, "b", "y")] == [True, False]


def test_it_prunes_its_own_old_ids_only_if_asked_to(service):
    service.send("reject")
    service.start(table="")
    service.reach(dead_letters=1)
    service.sql(
        "UPDATE outrider.processed_events SET processed_at = '2020-01-01';"
        " INSERT INTO outrider.processed_events"
        " SELECT 'old' || n, consumer, now() - interval '1 day' - n * interval '1 s'"
        f" FROM generate_series(1, 2500) n, unnest(ARRAY['{service.topic}', '~']) AS consumer"
    )
    assert service.process.stop() == 0
    service.send("", key="other")
    service.start(table="")
    service.reach(processed=1)
    assert len(service.sql(IDS)) == 5_002
    assert service.process.stop() == 0
    service.start(table="", keep_hours=1)
    wait_until(lambda: len(service.sql(IDS)) == 2_502, 30, "the old ids to go")
    assert service.sql(IDS)[:3] == [(service.topic, "0"), (service.topic, "1"), ("~", "old1")]
    assert service.start(keep_hours=0).wait() == 1
