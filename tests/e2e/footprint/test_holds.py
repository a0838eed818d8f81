"""The locks and snapshots that the manual lists end when it says, whatever the relay waits for."""

import contextlib
import json
import subprocess
import time

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.receipts import status_of
from support.rigs.relay import binary, environment
from support.rigs.server_work import insert_behind
from support.rigs.waiting import BACKLOG, PATIENCE_S, WaitingRelays, address_of
from support.servers.pgbouncer import PgBouncer
from support.servers.postgres_cluster import PostgresCluster

#: The server then ends the hold of a frozen relay after HOLD_S.
SHORT_HOLD = {"source": {"wal_sender_timeout_ms": 5_000}}
HOLD_S = 10
#: The batch would outlast the test, unless it gives way.
LONG_BATCH = {"source": {"polling": {"hold_max_ms": 600_000}}}


def in_full(*values):
    return pytest.param(*values, marks=pytest.mark.full)


@pytest.fixture
def cluster():
    with PostgresCluster(dead_letters=False) as made:
        yield made


@pytest.fixture
def waiting(cluster, kafka):
    with contextlib.ExitStack() as stack:

        def make(activity, over=None):
            relays = stack.enter_context(WaitingRelays(address_of(cluster), kafka, activity, over))
            relays.init()
            return relays

        yield make


@contextlib.contextmanager
def republishing(relays, condition="true"):
    """Sends a backlog, and starts to send it again to a broker that acknowledges nothing."""
    relays.first.start()
    relays.write(BACKLOG, filler=500)
    relays.wait_delivered()
    reached = relays.withhold_acknowledgements()
    words = ["republish", "--where", condition, "--json", "-c", relays.first.config_path]
    with subprocess.Popen([binary(), *words], stdout=subprocess.PIPE, env=environment()) as command:
        try:
            yield command, reached
        finally:
            command.kill()


def republished(command):
    output, _errors = command.communicate(timeout=PATIENCE_S)
    assert command.returncode == 0, output
    return json.loads(output.splitlines()[-1])


def index_another_table(relays):
    relays.sql("CREATE TABLE other (n int)")
    bounded = f"{relays.server} options=-cstatement_timeout=20s"
    relays.sql("CREATE INDEX CONCURRENTLY ON other (n)", server=bounded)


@pytest.mark.parametrize("activity", ["snapshot", in_full("recovery")])
def test_the_server_unlocks_the_page_of_a_frozen_relay(waiting, activity):
    relays = waiting(activity, SHORT_HOLD).hold("unacknowledged")
    relays.freeze(within_page=True)
    assert insert_behind(relays) < 3 * HOLD_S
    relays.release()
    relays.wait_delivered()


@pytest.mark.full
def test_the_server_unlocks_the_page_of_a_frozen_republish(waiting):
    relays = waiting("streaming", SHORT_HOLD)
    with republishing(relays) as (command, reached):
        assert reached.wait(PATIENCE_S)
        relays.freeze(within_page=True)
        assert insert_behind(relays) < 3 * HOLD_S
        relays.release()
        assert republished(command)["delivered"] >= BACKLOG


@pytest.mark.parametrize("is_frozen", [False, in_full(True)])
def test_a_first_snapshot_is_warned_of_and_kept_for_its_deleted_rows(waiting, is_frozen):
    over = {**SHORT_HOLD, "limits": {"stall_timeout_ms": 3_000}}
    relays = waiting("snapshot", over).hold("paused")
    relays.sql("DELETE FROM outbox")

    def warnings():
        verdicts = status_of(relays.first)["slot_verdicts"]
        return [each for each in verdicts if "CREATE INDEX CONCURRENTLY" in each["text"]]

    assert wait_until(warnings, 30, "the warning", 0.3)[0]["concern"] == "watch"
    if is_frozen:
        relays.freeze(within_page=False)
    time.sleep(HOLD_S + 1)
    relays.release()
    assert relays.wait_delivered() == 0
    wait_until(lambda: not warnings(), 30, "the warning to end", 0.3)


@pytest.mark.usefixtures("reporting")
def test_a_first_snapshot_that_loses_its_deleted_rows_opens_a_gap(waiting):
    relays = waiting("snapshot").hold("paused")
    relays.sql(f"DELETE FROM outbox WHERE number = {BACKLOG - 1}")
    relays.sql("VACUUM FULL outbox")
    relays.release()
    wait_until(lambda: relays.written in relays.arrived(), PATIENCE_S, "the last event", 1)
    assert BACKLOG - 1 not in relays.arrived()
    relays.first.stop()
    gaps = status_of(relays.second.start())["gaps"]
    assert any("deleted before they were published" in gap["message"] for gap in gaps), gaps


@pytest.mark.parametrize("state", ["paused", in_full("broker down")])
def test_a_waiting_recovery_gives_its_snapshot_up_for_an_index(waiting, state):
    relays = waiting("recovery").hold(state)
    index_another_table(relays)
    relays.release()
    assert relays.wait_delivered() == 0


def test_a_waiting_republish_gives_its_snapshot_up_and_repeats_nothing(waiting):
    relays = waiting("streaming")
    with republishing(relays) as (command, reached):
        assert reached.wait(PATIENCE_S)
        index_another_table(relays)
        relays.release()
        outcome = republished(command)
    assert outcome["matched"] == outcome["delivered"] == BACKLOG
    assert relays.arrived()[BACKLOG:] == list(range(1, BACKLOG + 1))


def test_a_slow_query_gives_way_to_a_migration(waiting):
    relays = waiting("streaming")
    relays.sql("CREATE TABLE delay AS SELECT 600 AS seconds; GRANT SELECT ON delay TO PUBLIC")
    slow = "(SELECT pg_sleep(seconds) FROM public.delay) IS NOT NULL"
    with republishing(relays, slow) as (command, _reached):
        relays.release()
        # The count gives up after ten seconds. The query that follows it has an hour.
        lasting = "wait_event = 'PgSleep' AND query_start > xact_start + '9s'"
        wait_until(lambda: relays.sessions("snapshot", lasting), PATIENCE_S, "the query", 0.3)
        relays.sql("UPDATE delay SET seconds = 0")
        assert insert_behind(relays) < 15
        assert republished(command)["delivered"] >= BACKLOG


@pytest.mark.parametrize("is_pooled", [in_full(False), True])
def test_a_stuck_batch_gives_way_to_the_drop_of_a_partition(cluster, waiting, is_pooled):
    relays = waiting("polling", LONG_BATCH)
    relays.sql(
        "ALTER TABLE outbox RENAME TO plain;"
        " CREATE TABLE outbox (LIKE plain INCLUDING ALL) PARTITION BY RANGE (id);"
        " CREATE TABLE present PARTITION OF outbox DEFAULT; DROP TABLE plain CASCADE;"
        f" CREATE TABLE spare PARTITION OF outbox FOR VALUES FROM ('{'f' * 32}') TO (MAXVALUE)"
    )
    relays.init()
    with PgBouncer(cluster, [relays.name]) as pooler:
        if is_pooled:
            dsn = relays.dsn(relays.name, server=f"host=127.0.0.1 port={pooler.port}")
            relays.configure({"source": {"dsn": dsn}})
        relays.hold("unacknowledged")
        assert insert_behind(relays, "DROP TABLE spare") < 15
        relays.release()
        relays.wait_delivered()


def test_the_clean_up_queues_for_no_lock_that_a_dump_holds(cluster, kafka):
    days = {"cleanup": {"retention_ms": 1_000, "method": "drop_partitions"}}
    with WaitingRelays(address_of(cluster), kafka, over=days) as relays:
        relays.init()
        relays.sql(
            "CREATE TABLE old PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2020-01-02')"
        )
        relays.init()
        # The server logs each wait that lasts longer than this.
        cluster.set("deadlock_timeout", "10ms")
        cluster.set("log_lock_waits", "on")

        def is_blocked():
            obstacles = status_of(relays.first)["cleanup_blocked"]["first"]
            return any(each["reason"] == "lock" for each in obstacles)

        with contextlib.closing(psycopg2.connect(relays.dsn())) as dump:
            dump.cursor().execute("LOCK TABLE outbox IN ACCESS SHARE MODE")
            relays.first.start()
            wait_until(is_blocked, PATIENCE_S, "a round of the clean-up", 0.3)
            assert not cluster.log_contains("still waiting for AccessExclusiveLock")
        gone = "SELECT 1 WHERE to_regclass('old') IS NULL"
        wait_until(lambda: relays.sql(gone), PATIENCE_S, "the partition to be dropped", 0.3)


@pytest.mark.parametrize("state", ["paused", in_full("broker down")])
def test_pollers_let_a_smart_shutdown_finish(cluster, waiting, state):
    relays = waiting("polling").hold(state)
    relays.second.start(wait_ready=False)
    relays.second.wait_for_log("polling the outbox")
    cluster.stop("smart", 90)
    cluster.start()
    relays.release()
    relays.wait_delivered()
