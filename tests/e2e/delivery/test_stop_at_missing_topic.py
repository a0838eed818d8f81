"""A stop does not wait for somebody to create a topic, and loses nothing by that."""

from support.cleanup import wait_until
from support.rigs.field_faults import GUARANTEES
from support.rigs.positions import committed
from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE
from support.rigs.rig import first_appearances, merged

BY_TYPE = {
    "route": {"topic": "", "by": "event_type", "replacement": "${routedByValue}"},
    "kafka": {"topics": {"create": False}},
    "limits": {"shutdown_timeout_ms": 600_000},
}
WRITE = "INSERT INTO outbox (event_type, payload) VALUES (%s, '1'), (%s, '2'), (%s, '3')"


@GUARANTEES
def test_a_stop_leaves_a_transaction_that_lacks_a_topic(rig, delivery):
    r = rig(over=merged(BY_TYPE, delivery)).start()
    missing = r.topic + "-missing"
    r.sql(WRITE, (r.topic, missing, r.topic))
    wait_until(lambda: missing in r.relay.get("/readyz")[1], 60, "the topic's name")
    assert r.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    r.kafka.create_topics(missing, partitions=1)
    r.start().wait_confirmed(60)
    sent = [record.value for record in committed(r)]
    is_once = delivery.get("delivery", {}).get("guarantee") == "exactly_once"
    assert (sent if is_once else first_appearances(sent)) == [b"1", b"3"]
    assert [record.value for record in r.consumer.read_until(missing, 1, 30)] == [b"2"]
