"""A corrected row that was republished is not undone by its dead letter."""

import contextlib

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.receipts import PLAIN, ReceiptRig

OVER = {
    "kafka": {"properties": {"compression.codec": "none"}},
    "dead_letters": {"retry_first_ms": 200, "retry_max_ms": 500},
}


def test_the_stored_copy_does_not_follow_the_correction(postgres, kafka):
    with contextlib.closing(ReceiptRig(postgres, kafka, PLAIN, over=OVER).init()) as r:
        kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000})
        r.start().write("x" * 2_000, "next")

        def codes():
            letters = r.sql("SELECT code FROM outrider.dead_letters ORDER BY number")
            return [code for (code,) in letters]

        wait_until(lambda: len(codes()) == 2, 30, "the dead letters")
        ((event,),) = r.sql(
            "UPDATE outbox SET payload = 'corrected' WHERE payload <> 'next' RETURNING id::text"
        )
        assert obeyed(r.relay, "republish", "--id", event)["delivered"] == 1
        kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
        wait_until(lambda: codes()[:1] in (["REPUBLISHED"], []), 30, "an automatic retry")
        assert r.values() == ["corrected"]

        obeyed(r.relay, "dead-letters", "discard", "--id", event)
        assert r.values(2) == ["corrected", "next"]
