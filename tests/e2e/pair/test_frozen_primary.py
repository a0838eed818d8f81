"""After a failover from a frozen primary, every connection follows the stream."""

import contextlib
import os
import signal

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S, failover_rig
from support.rigs.matrix_site import KafkaDestination


def test_dead_letters_and_the_clean_up_follow_the_stream(kafka):
    with failover_rig(KafkaDestination(kafka), receipts=True) as r:
        r.start_and_clean().sync_slot()
        sessions = r.primary.query(
            "SELECT pid FROM pg_stat_activity WHERE usename = %s AND backend_type <> 'walsender'",
            (r.slot,),
        )
        # Only the stream learns of the failover at once, which spares the wait for its timeout.
        for (pid,) in sessions:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
        r.primary.set("default_transaction_read_only", "on")
        r.standby.wait_replayed(PATIENCE_S)
        r.promote()
        os.kill(r.primary.slot(r.slot)["active_pid"], signal.SIGTERM)
        try:
            wait_until(lambda: r.slot_state()["active"], PATIENCE_S, "the new stream")
            r.insert("x" * 2_000_000)
            r.wait_confirmed(PATIENCE_S)
            assert r.sql("SELECT count(*) FROM outrider.dead_letters") == [(1,)]
            r.wait_cleaned()
            assert r.relay.ready() and "has not answered" not in r.relay.log_text()
        finally:
            r.primary.kill()
