"""wal2json 2.7 leaves out empty transactions, among them those that its filter has emptied."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.downloads.unstable_postgres import WITH_WAL2JSON
from support.rigs.installation import NO_RECEIPTS
from support.servers.postgres_majors import cluster_with_wal2json

OPTION = "include-empty-transaction"
#: Neither a periodic look nor a receipt comes to the rescue.
NO_LOOKS = {"source": {"watch_interval_ms": 60_000}}
MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"], "non_transactional": True}}}
CHILD = (
    "CREATE TABLE child () INHERITS (outbox);"
    " INSERT INTO child (number, aggregate_id, payload) VALUES (0, 'k', '2')"
)


@pytest.fixture(scope="module")
def server():
    with cluster_with_wal2json(WITH_WAL2JSON) as cluster:
        yield cluster


@pytest.fixture
def streaming(rig, server):
    """Makes a rig whose relay has sent event 1, and gets no empty transactions."""

    def make(over):
        r = rig(cluster=server, plugin="wal2json", setup=NO_RECEIPTS, over=over).start()
        r.insert("1")
        r.expect([1])
        assert asks_for_option(r) == [True]
        return r

    return make


def asks_for_option(r):
    """For each start of the slot's stream, whether the relay gave the option."""
    start = f'replication command: START_REPLICATION SLOT "{r.slot}"'
    lines = r.cluster.log_text().splitlines()
    return [OPTION in line for line in lines if start in line and "STATEMENT" not in line]


def other_transactions(r, count):
    r.sql("CREATE TABLE IF NOT EXISTS other (n int)")
    r.sql(
        f"DO $$ BEGIN FOR n IN 1..{count} LOOP"
        " INSERT INTO other VALUES (n); COMMIT; END LOOP; END $$"
    )


def emit(r, payload):
    event = {"id": payload, "aggregate_id": "k", "event_type": "made", "payload": payload}
    r.sql("SELECT pg_logical_emit_message(false, 'outrider', %s, true)", (json.dumps(event),))


@contextlib.contextmanager
def invisible_commit(r, sql):
    """Meanwhile the commit is in the WAL, and waits for a synchronous standby."""
    waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    r.cluster.set("synchronous_commit", "local")
    r.cluster.set("synchronous_standby_names", "nobody")
    with (
        contextlib.closing(r.cluster.connect(r.dbname)) as connection,
        ThreadPoolExecutor(1) as pool,
    ):
        execute = connection.cursor().execute
        execute("SET synchronous_commit = on")

        def commit_waits():
            # The server applies the new setting after a moment.
            done = pool.submit(execute, "SELECT pg_logical_emit_message(true, 'trial', '')")
            wait_until(lambda: done.done() or r.sql(f"SELECT 1 {waiting}"), 30, "the trial")
            waits = r.sql(f"SELECT pg_cancel_backend(pid) {waiting}")
            done.result()
            return waits

        try:
            wait_until(commit_waits, 30, "commits to wait")
            committed = pool.submit(execute, sql)
            wait_until(lambda: r.sql(f"SELECT 1 {waiting}"), 30, "the commit to wait")
            yield
        finally:
            r.cluster.set("synchronous_standby_names", None)
        committed.result()


def test_other_transactions_are_not_sent_and_yet_confirmed(streaming):
    r = streaming({})
    other_transactions(r, 50)
    r.insert("2")
    other_transactions(r, 50)
    r.wait_confirmed()
    r.expect([1, 2])
    assert r.relay.metric("outbox_empty_transactions_total") == 0


def test_an_older_wal2json_is_asked_once_and_without_complaint(rig):
    r = rig(plugin="wal2json").start()
    if asks_for_option(r) == [True]:
        pytest.skip("the installed wal2json has the option")
    log = r.relay.log_text()
    assert OPTION not in log and "trying again" not in log
    r.sql("SELECT pg_terminate_backend(%s)", (r.slot_state()["active_pid"],))
    r.insert("1")
    r.expect([1])
    assert asks_for_option(r) == [True, False, False]


def test_a_keepalive_does_not_pass_rows_that_the_filter_left_out(streaming):
    r = streaming(NO_LOOKS)
    r.sql(CHILD)
    r.wait_confirmed()
    r.insert("3")
    r.expect([1, 2, 3], 10)


def test_a_message_does_not_pass_rows_that_the_filter_left_out(streaming):
    r = streaming({**NO_LOOKS, **MESSAGES})
    r.sql(CHILD)
    emit(r, "3")
    r.expect([1, 2, 3], 10)


def test_an_event_does_not_pass_a_commit_that_no_probe_can_see(streaming):
    r = streaming(NO_LOOKS)
    with invisible_commit(r, CHILD):
        r.insert("3")
        wait_until(lambda: len(asks_for_option(r)) > 1 or len(r.values()) > 1, 30, "a reaction")
        assert r.values() == ["1"]
    r.expect([1, 2, 3])


def test_an_open_migration_brings_the_empty_transactions_back_while_it_lasts(streaming):
    r = streaming({})
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as migration:
        migration.cursor().execute("GRANT SELECT ON outbox TO PUBLIC")
        r.insert("2")
        r.expect([1, 2])
        assert asks_for_option(r) == [True, False]
        migration.commit()
    wait_until(lambda: asks_for_option(r) == [True, False, True], 30, "the option's return")
    r.insert("3")
    r.expect([1, 2, 3])
