"""A relay that leaves as a synchronous standby writes WAL, so that real standbys report at once."""

import os
import signal
import time

from support.cleanup import wait_until
from support.process import freeze

#: Longer than the client_connection_check_interval of the relay's sessions.
FROZEN_S = 1.5
WRITTEN = (
    "SELECT 1 FROM pg_logical_slot_peek_changes('observer', NULL, NULL)"
    " WHERE data LIKE '%outrider.left%'"
)


def test_wal_is_written_after_a_walsender_that_is_slow_to_end(rig):
    r = rig().start()
    r.insert("1")
    r.expect([1])
    r.sql("SELECT pg_create_logical_replication_slot('observer', 'test_decoding')")
    walsender = r.slot_state()["active_pid"]
    freeze(walsender)
    try:
        r.cluster.set("synchronous_standby_names", "*")
        r.relay.wait_for_log("synchronous_standby_names")
        time.sleep(FROZEN_S)
        assert not r.sql(WRITTEN), "too early: the walsender still counts"
    finally:
        os.kill(walsender, signal.SIGCONT)
    wait_until(lambda: r.sql(WRITTEN), 30, "the relay's message")
    r.cluster.set("synchronous_standby_names", "")
    r.sql("SELECT pg_drop_replication_slot('observer')")
    r.insert("2")
    r.expect([1, 2])
