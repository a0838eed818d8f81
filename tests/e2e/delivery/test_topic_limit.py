"""What counts against route.topics_max."""

import pytest

from support.cleanup import wait_until
from support.rigs.control import command
from support.rigs.published import plain

LETTERS = "SELECT reason, count(*) FROM outrider.dead_letters GROUP BY 1"


def routed(init_rig, *, create):
    over = {
        "route": {"topic": "", "replacement": "${routedByValue}", "topics_max": 10},
        "kafka": {"topics": {"create": create, "partitions": 1}},
        "dead_letters": {"on_topic_error": "dead_letter", "burst": 10_000},
    }
    return init_rig(plain(), over=over).init()


def write_types_with_ids(r, count, payload="'stray'"):
    r.sql(
        f"INSERT INTO outbox (event_type, payload) SELECT '{r.topic}-' || i, {payload}"
        f" FROM generate_series(1, {count}) AS i"
    )


def created(r):
    return [name for name in r.kafka.topics() if name.startswith(f"{r.topic}-")]


def test_missing_topics_take_no_place(init_rig):
    """There are more of them than the Kafka sink remembers."""
    r = routed(init_rig, create=False).start()
    write_types_with_ids(r, 300)
    r.write("1", event_type=f"'{r.topic}'")
    r.wait_confirmed(120)
    assert r.sql(LETTERS) == [("topic_missing", 300)]
    r.expect([1])


@pytest.mark.usefixtures("overtaking")
def test_a_retry_creates_no_more_topics_than_the_limit(init_rig):
    r = routed(init_rig, create=False).start()
    write_types_with_ids(r, 12)
    r.stop()
    r.configure({"kafka": {"topics": {"create": True}}}).start()
    _code, lines, errors = command(r.relay, "dead-letters", "retry", "--all")
    assert (lines[-1]["delivered"], lines[-1]["refused"]) == (10, 2), errors
    wait_until(lambda: len(created(r)) == 10, 30, "ten topics")


def test_created_topics_count_though_they_take_no_record(init_rig):
    r = routed(init_rig, create=True)
    r.configure({"kafka": {"properties": {"message.max.bytes": "1000"}}}).start()
    write_types_with_ids(r, 12, payload="repeat('x', 2000)")
    r.wait_confirmed(120)
    assert sorted(r.sql(LETTERS)) == [("too_large", 10), ("unroutable", 2)]
    assert len(created(r)) == 10
