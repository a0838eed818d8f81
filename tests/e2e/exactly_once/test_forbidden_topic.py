"""Under exactly once, a topic without the WRITE grant holds up no other topic and is named."""

import pytest

from support.cleanup import wait_until
from support.rigs.field_faults import EXACTLY_ONCE, arrive, letters
from support.rigs.rig import merged
from support.servers.guarded_kafka import GuardedKafka


@pytest.fixture(scope="module")
def guarded():
    with GuardedKafka() as kafka:
        yield kafka


def with_forbidden_topic(rig, guarded, policy):
    """A relay whose transactions hold a sound row, a forbidden one and the checkpoint at once."""
    over = {
        "route": {"topic": "", "by": "event_type", "replacement": "${routedByValue}"},
        "kafka": guarded.client(),
        "dead_letters": {"on_topic_error": policy},
    }
    r = rig(kafka=guarded, over=merged(EXACTLY_ONCE, over))
    r.forbidden = r.topic + "-forbidden"
    guarded.create_topics(r.forbidden, partitions=1)
    r.start()
    write(r, 0)
    r.wait_confirmed(60)
    guarded.forbid(r.forbidden)
    return r


def write(r, number):
    r.sql(
        "INSERT INTO outbox (event_type, aggregate_id, payload)"
        " VALUES (%s, 'a', %s), (%s, 'b', %s)",
        (r.forbidden, number, r.topic, number),
    )


@pytest.mark.usefixtures("overtaking")
def test_only_the_forbidden_topics_rows_become_dead_letters(guarded, rig):
    r = with_forbidden_topic(rig, guarded, "dead_letter")
    for number in range(1, 4):
        write(r, number)
    arrive(r, range(4))
    for reason, _code, message, _event, _attempts in letters(r, 3):
        assert reason == "not_authorised" and f'"{r.forbidden}"' in message
    assert "cannot write the position" not in r.relay.log_text()


@pytest.mark.full
def test_health_names_the_forbidden_topic_until_the_grant_is_back(guarded, rig):
    r = with_forbidden_topic(rig, guarded, "wait")
    write(r, 1)
    wait_until(lambda: f'"{r.forbidden}"' in r.relay.get("/readyz")[1], 30, "the topic's name")
    guarded.allow(r.forbidden)
    arrive(r, range(2), 60)
    assert "cannot write the position" not in r.relay.log_text()
