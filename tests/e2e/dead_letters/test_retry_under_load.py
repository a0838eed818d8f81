"""A dead letter that is mapped anew waits for its turn while rows go through the same mapper."""

import json
import threading

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in

LETTERS = 30


def test_a_retried_row_keeps_its_own_payload_while_other_rows_flow(rig):
    r = rig(over={"outbox": {"envelope": ["event_type"]}, "route": {"topic": ""}})
    socket_in(r.relay)
    r.start()
    r.sql(
        "INSERT INTO outbox (event_type, payload) SELECT NULL, 'letter ' || n"
        f" FROM generate_series(1, {LETTERS}) AS n"
    )
    count = "SELECT count(*) FROM outrider.dead_letters WHERE reason = 'unroutable'"
    wait_until(lambda: r.sql(count) == [(LETTERS,)], 30, "the dead letters")
    r.wait_confirmed()
    assert r.relay.stop() == 0
    r.pipeline["route"]["topic"] = r.topic
    r.relay.write_config()
    r.start()
    retried = threading.Event()

    def write():
        while not retried.is_set():
            r.insert("a live row")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        r.consumer.wait_for(r.topic, 1)
        obeyed(r.relay, "dead-letters", "retry", "--all")
    finally:
        retried.set()
        writer.join()
    payloads = [json.loads(record.value)["payload"] for record in r.records()]
    assert [each for each in payloads if each != "a live row"] == [
        f"letter {n}" for n in range(1, LETTERS + 1)
    ]
