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
        # A session that is frozen at work could hold a lock that the whole server needs.
        r.relay.freeze()
        own = f"FROM pg_stat_activity WHERE usename = '{r.slot}' AND backend_type <> 'walsender'"
        busy = f"SELECT 1 {own} AND state = 'active'"
        wait_until(lambda: not r.primary.query(busy), PATIENCE_S, "the sessions to rest")
        sessions = r.primary.query(f"SELECT pid {own}")
        # Only the stream learns of the failover at once, which spares the wait for its timeout.
        for (pid,) in sessions:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
        r.primary.set("default_transaction_read_only", "on")
        r.standby.wait_replayed(PATIENCE_S)
        r.promote()
        os.kill(r.primary.slot(r.slot)["active_pid"], signal.SIGTERM)
        r.relay.thaw()
        try:
            wait_until(lambda: r.slot_state()["active"], PATIENCE_S, "the new stream")
            logged = len(r.relay.log_text())
            r.insert("x" * 2_000_000)
            r.wait_confirmed(PATIENCE_S)
            assert r.sql("SELECT count(*) FROM outrider.dead_letters") == [(1,)]
            r.wait_cleaned()
            assert r.relay.ready() and "has not answered" not in r.relay.log_text()[logged:]
        finally:
            r.primary.kill()
