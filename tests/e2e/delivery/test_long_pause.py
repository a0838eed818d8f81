"""A relay that reads nothing for a long time still keeps its replication connection."""

import time

from support.cleanup import wait_until

SENDER_TIMEOUT_S = 5


def test_status_updates_pass_when_small_messages_have_filled_the_socket(rig, victim_kafka):
    """Linux rounds the window up with each status update, and so invites more than fits."""
    source = {"wal_sender_timeout_ms": SENDER_TIMEOUT_S * 1_000, "status_interval_ms": 10}
    r = rig(over={"source": source, "limits": {"in_flight_bytes_max": 100_000}}).start()
    r.insert("0")
    r.records(1)
    victim_kafka.freeze()
    r.numbers(1_000, filler=150)
    wait_until(lambda: r.relay.metric("outbox_pauses_total") > 0, 20, "the pause")
    for number in range(1_001, 2_001):
        r.numbers(1, start=number, filler=400)
        time.sleep(0.005)
    time.sleep(SENDER_TIMEOUT_S + 1)
    victim_kafka.thaw()
    r.wait_confirmed(timeout_s=60)
    assert r.relay.metric("outbox_source_losses_total") == 0
    assert r.kafka.count(r.topic) == 2_001
