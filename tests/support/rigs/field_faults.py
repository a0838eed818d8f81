"""What the tests of the field faults share: two guarantees, and reading as a careful consumer does.
"""

import functools

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.clients.kafka_admin import KafkaAdmin
from support.rigs.rig import difference

EXACTLY_ONCE = {"delivery": {"guarantee": "exactly_once"}}
GUARANTEES = pytest.mark.parametrize("delivery", [{}, EXACTLY_ONCE],
                                     ids=["at_least_once", "exactly_once"])
LETTERS = ("SELECT reason, code, message, event_id, attempts FROM outrider.outbox_dead_letters"
           " ORDER BY number")


def arrive(r, values, timeout_s=30):
    """As Rig.expect, for one who reads what is committed."""
    reader = Consumer(r.kafka.bootstrap_servers, read_committed=True)
    values = [str(value) for value in values]
    read = functools.partial(reader.read, r.topic)
    found = []

    def enough():
        # Offsets are cheap to ask for, and there are never fewer of them than records.
        if admin.count(r.topic) >= len(values):
            found[:] = [record.value.split(b" ")[0].decode() for record in read()]
        return len(found) >= len(values)

    try:
        with KafkaAdmin(r.kafka.bootstrap_servers) as admin:
            wait_until(enough, timeout_s, f"{len(values)} records")
    except TimeoutError as error:
        raise TimeoutError(f"{error}, not {len(read())}\n{r.relay.log_text()[-3000:]}") from None
    assert found == values, f"{len(found)} of {len(values)}: {difference(found, values)}"
    r.expect_no_repeat(len(values), read)


def relayed(r):
    """One row relayed and confirmed, the relay stopped."""
    r.start()
    r.insert("1")
    r.records(1)
    r.wait_confirmed()
    assert r.relay.stop() == 0


def letters(r, count):
    """Dead letters of the table, once there are so many."""
    wait_until(lambda: len(r.sql(LETTERS)) >= count, 20, f"{count} dead letters")
    seen = r.sql(LETTERS)
    assert len(seen) == count, seen
    return seen
