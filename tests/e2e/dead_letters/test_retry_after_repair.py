"""An operator's retry asks the broker anew, whatever it said before."""

import pytest

from support.rigs.control import obeyed, socket_in


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_the_first_retry_after_a_topic_is_created_delivers(rig, guarantee):
    letters = {"on_topic_error": "dead_letter", "automatic_retry": "off"}
    r = rig(over={"dead_letters": letters, "delivery": {"guarantee": guarantee}})
    r.pipeline["kafka"]["topics"] = {"create": False}
    r.pipeline["route"] = {"replacement": "${routedByValue}"}
    socket_in(r.relay)
    late = f"{r.topic}-late"
    r.start().sql(
        "INSERT INTO outbox (event_type, payload) VALUES (%s, 'late'), (%s, '1')", (late, r.topic)
    )
    r.expect([1])
    r.wait_confirmed(60)
    r.kafka.create_topics(late, partitions=1)
    obeyed(r.relay, "dead-letters", "retry", "--all")
    assert [record.value for record in r.consumer.read(late)] == [b"late"]
