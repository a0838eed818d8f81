"""A resumed snapshot has each row from before the slot, even if its commit is not visible yet."""

import contextlib
import threading

from support.cleanup import wait_until
from support.rigs.log_messages import SNAPSHOT_END
from support.rigs.receipts import PLAIN, ReceiptRig, payloads, rows_sql
from support.rigs.snapshot_gates import SNAPSHOT, finish

WAITING = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
AWAITING = "SELECT pid FROM pg_locks WHERE NOT granted AND transactionid::text = %s"
WARNING = "may be waiting for a synchronous standby"


def open_transaction(r, stack):
    """Returns its cursor and its id."""
    cursor = stack.enter_context(contextlib.closing(r.cluster.connect(r.dbname))).cursor()
    cursor.execute("BEGIN; SELECT pg_current_xact_id()::xid::text")
    return cursor, cursor.fetchone()[0]


def in_background(r, statement):
    thread = threading.Thread(target=r.cluster.query, args=(statement, None, r.dbname), daemon=True)
    thread.start()
    return thread


def interrupt_snapshot_just_after_a_waiting_commit(r, stack):
    """Leaves what a relay leaves that is killed as soon as it has made its slot. A new slot waits
    twice for the open transactions, and not for those that begin after that."""
    first, xid = open_transaction(r, stack)
    r.start(wait_ready=False)
    ((sender,),) = wait_until(lambda: r.sql(AWAITING, (xid,)), 30, "the relay to ask for its slot")
    r.relay.kill()
    r.sql("SELECT pg_terminate_backend(%s)", (sender,))
    wait_until(lambda: r.slot_state() is None, 30, "the unfinished slot to go")

    slot = in_background(r, f"SELECT pg_create_logical_replication_slot('{r.slot}', 'pgoutput')")
    wait_until(lambda: r.sql(AWAITING, (xid,)), 30, "the slot's first wait")
    second, xid = open_transaction(r, stack)
    first.execute("COMMIT")
    wait_until(lambda: r.sql(AWAITING, (xid,)), 30, "the slot's second wait")
    in_background(r, "SET synchronous_commit = on; INSERT INTO outbox (payload) VALUES ('unseen')")
    wait_until(lambda: r.sql(WAITING), 30, "the commit to wait")
    second.execute("COMMIT")
    wait_until(lambda: not slot.is_alive(), 20, "the slot")


def test_a_commit_before_the_slot_that_waits_for_a_standby_is_sent(victim_postgres, victim_kafka):
    with contextlib.ExitStack() as stack:
        layout = f"{PLAIN}; {rows_sql(3, 'old')}"
        rig = ReceiptRig(victim_postgres, victim_kafka, layout, over=SNAPSHOT, plugin="pgoutput")
        r = stack.enter_context(contextlib.closing(rig)).init()
        r.sql(f"ALTER DATABASE {r.dbname} SET synchronous_commit = local")
        r.sql("SET synchronous_commit = local")
        r.cluster.set("synchronous_standby_names", "nobody")
        stack.callback(r.cluster.set, "synchronous_standby_names", None)
        wait_until(lambda: r.cluster.scalar("SHOW synchronous_standby_names"), 30, "the reload")
        r.sql("CHECKPOINT")  # Commits wait only once the checkpointer has read the setting.
        interrupt_snapshot_just_after_a_waiting_commit(r, stack)

        r.start(wait_ready=False)
        outcomes = (WARNING, SNAPSHOT_END)
        wait_until(lambda: any(each in r.relay.log_text() for each in outcomes), 30, "an outcome")
        r.sql(f"SELECT pg_cancel_backend(pid) FROM ({WAITING}) w")
        r.relay.wait_for_log(SNAPSHOT_END, 30)
        assert finish(r) == [*payloads(3, "old"), "unseen"]
        assert WARNING in r.relay.log_text()
