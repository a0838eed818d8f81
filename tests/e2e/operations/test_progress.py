"""Ready means that events flow: ways to stop them, and harmless things that look alike.

All of them: ./dev test e2e tests/e2e/operations/test_progress.py -m 'full or not full'
"""

import contextlib
import os
import re
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import psycopg2.extras
import pytest

from support.cleanup import TIME_SCALE, wait_until
from support.process import freeze
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.log_messages import DELAYED, STALL_BEGAN
from support.rigs.published import InitRig, plain
from support.rigs.rig import first_appearances, merged
from support.servers.postgres_majors import MajorCluster, Standby

TIMEOUT_S = 1
#: What a stall may take beyond the timeout to be reported.
MARGIN_S = 10
LINE_MAX = 200
#: Between two samples of /readyz. No result depends on it: deadlines and answers decide.
SAMPLE_INTERVAL_S = 0.05
TABLES = f"{plain()}; CREATE TABLE bulk (number integer)"
POLLING = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}
SNAPSHOT = {"source": {"snapshot": "initial", "create_slot": True}}
full = pytest.mark.full


@pytest.fixture
def site(victim_postgres, victim_kafka):
    """Makes rigs that `init` has prepared, with a short timeout. They are not started."""
    with contextlib.ExitStack() as stack:

        def make(over=None, cluster=victim_postgres, init=(), **options):
            over = merged({"limits": {"stall_timeout_ms": TIMEOUT_S * 1_000}}, over or {})
            rig = InitRig(cluster, victim_kafka, TABLES, over=over, **options)
            return stack.enter_context(contextlib.closing(rig)).init(*init)

        yield make


@pytest.fixture(scope="module")
def _pair():
    with MajorCluster(17) as primary, Standby(primary, slot="replica") as standby:
        yield primary, standby


@pytest.fixture
def pair(_pair):
    """A primary and its standby."""
    yield _pair
    for server in _pair:
        server.start().query("ALTER SYSTEM RESET ALL")
        server.reload()


@pytest.fixture
def proxy(victim_postgres):
    with TcpProxy(victim_postgres.port) as made:
        yield made


def through(proxy, rig):
    return rig.configure(
        {"source": {"dsn": rig.cluster.dsn(rig.dbname, rig.slot, port=proxy.port)}}
    )


def flowing(rig):
    """Starts the relay, and sends event 1."""
    rig.start().write("1")
    rig.expect([1])
    return rig


def assert_stopped(rig, cause, timeout_s=TIMEOUT_S, lasting_s=0.5):
    """Call it as the flow stops. /readyz must name the cause in time, and then stay at 503."""
    deadline = time.monotonic() + timeout_s + MARGIN_S * TIME_SCALE
    while True:
        code, body = rig.relay.get("/readyz")
        if code == 503 and re.search(cause, body):
            break
        assert time.monotonic() < deadline, f"{code} {body}\n{rig.relay.log_text()[-3000:]}"
        time.sleep(SAMPLE_INTERVAL_S)
    print(body)
    end = time.monotonic() + lasting_s
    while time.monotonic() < end:
        code, body = rig.relay.get("/readyz", timeout_s=20)
        (line,) = body.splitlines()
        assert code == 503 and len(line) <= LINE_MAX, body
        time.sleep(SAMPLE_INTERVAL_S)


def assert_recovers(rig, count=2):
    """The relay becomes ready by itself, and a consumer reads the events 1 to `count` in order."""
    wanted = [str(number) for number in range(1, count + 1)]
    wait_until(lambda: first_appearances(rig.values(count, 60)) == wanted, 60, "every event")
    rig.relay.wait_ready()


@contextlib.contextmanager
def ready_throughout(relay, at_least_s=4 * TIMEOUT_S):
    """Asks /readyz for as long as the block runs, and then until `at_least_s` have passed."""
    done = threading.Event()
    end = time.monotonic() + at_least_s

    def ask():
        answers = set()
        while not done.is_set() or time.monotonic() < end:
            answers.add(relay.get("/readyz", timeout_s=20))
            time.sleep(SAMPLE_INTERVAL_S)
        return answers

    with ThreadPoolExecutor() as pool:
        asked = pool.submit(ask)
        try:
            yield
        finally:
            done.set()
        assert [body for code, body in asked.result() if code != 200] == []
    assert STALL_BEGAN not in relay.log_text()


@contextlib.contextmanager
def transaction(rig, sql):
    """Keeps a transaction open, and commits it at the end. Yields the id of its process."""
    with contextlib.closing(rig.cluster.connect(rig.dbname)) as connection:
        connection.cursor().execute(f"BEGIN; {sql}")
        yield connection.get_backend_pid()
        connection.cursor().execute("COMMIT")


@contextlib.contextmanager
def frozen(pid):
    freeze(pid)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def load(rows):
    return f"COPY bulk FROM PROGRAM 'seq {rows}'"


# The server does not send -------------------------------------------------------------------------


def test_a_dead_standby_in_synchronized_standby_slots(pair, site):
    primary, standby = pair
    primary.set("synchronized_standby_slots", "replica")
    rig = flowing(site(cluster=primary, init=["--failover"]))
    standby.stop()
    rig.write("2")
    assert_stopped(rig, "synchronized_standby_slots: replica.*STANDBY_WAIT")
    assert any(
        name.startswith("outbox_stall_seconds{") and 'side="database"' in name and value > 0
        for name, value in rig.relay.metrics().items()
    )
    assert rig.values() == ["1"]
    standby.start()
    assert_recovers(rig)


def test_another_program_holds_the_slot(site):
    rig = site()
    dsn = rig.cluster.dsn(rig.dbname, application_name="connector")
    other = psycopg2.connect(dsn, connection_factory=psycopg2.extras.LogicalReplicationConnection)
    with contextlib.closing(other):
        options = {"proto_version": "1", "publication_names": rig.slot}
        other.cursor().start_replication(rig.slot, options=options)
        rig.start(wait_ready=False).write("1", "2")
        assert_stopped(rig, f'{other.get_backend_pid()}, application "connector".*SLOT_HELD')
    assert_recovers(rig)


@full
def test_a_frozen_walsender(site):
    rig = flowing(site())
    walsender = rig.slot_state()["active_pid"]
    with frozen(walsender):
        rig.write("2")
        assert_stopped(rig, rf"walsender \(process {walsender}\).*NO_PROGRESS")
    assert_recovers(rig)


def test_no_relay_is_a_ready_standby_behind_a_frozen_walsender(site):
    timeouts = {
        "wal_sender_timeout_ms": 2_000,
        "status_interval_ms": 500,
        "silence_probe_ms": 1_000,
    }
    rig = flowing(site().configure({"source": timeouts}))
    walsender = rig.slot_state()["active_pid"]
    with frozen(walsender):
        rig.write("2")
        assert_stopped(rig, rf"\({walsender}, .* serves no relay", lasting_s=2)
        rig.relay.kill()
        rig.sql(f"GRANT pg_read_all_stats TO {rig.slot}")  # A new process sees only by this.
        rig.start(wait_ready=False)
        assert_stopped(rig, rf"\({walsender}, .* serves no relay")
    assert_recovers(rig)


@full
def test_a_walsender_that_freezes_within_a_large_transaction(site):
    """It still looks busy."""
    rig = site(plugin="wal2json")
    rig.sql(f"ALTER ROLE {rig.slot} SET logical_decoding_work_mem = '64kB'")
    walsender = flowing(rig).slot_state()["active_pid"]
    rig.sql(load(2_000_000))
    rig.write("2")
    wait_until(lambda: rig.relay.metric("outbox_slot_large_transaction_seconds"), 30, "spills")
    with frozen(walsender):
        assert_stopped(rig, rf"walsender \(process {walsender}\).*NO_PROGRESS")
    assert_recovers(rig)


@full
def test_a_walsender_that_decodes_many_savepoints_is_not_called_hung(site):
    """A pause in the middle of its computing stands for a machine that is too busy for it."""
    rig = site(plugin="wal2json")
    rig.sql(f"ALTER ROLE {rig.slot} SET logical_decoding_work_mem = '64kB'")
    walsender = flowing(rig).slot_state()["active_pid"]
    with frozen(walsender):
        rig.sql(
            """DO $$ BEGIN FOR i IN 1..45000 LOOP
              BEGIN INSERT INTO bulk VALUES (i); EXCEPTION WHEN unique_violation THEN NULL; END;
            END LOOP; END $$"""
        )
        rig.write("2")

    def caught_computing():
        with frozen(walsender):
            wait = "SELECT wait_event FROM pg_stat_activity WHERE pid = %s"
            if rig.sql(wait, (walsender,)) != [(None,)]:
                return False
            assert_stopped(rig, rf"walsender \(process {walsender}\) is busy decoding")
            assert "pg_terminate_backend" not in rig.relay.get("/readyz")[1]
            return True

    wait_until(caught_computing, 30, "the walsender to compute")
    assert_recovers(rig)


@full
def test_a_lock_on_a_catalog_that_the_walsender_reads(site):
    rig = site().start()
    with transaction(rig, "LOCK pg_publication_rel") as holder:
        rig.write("1", "2")
        assert_stopped(rig, rf"lock of process {holder}\b")
    assert_recovers(rig)


# The relay reads from a standby -------------------------------------------------------------------


@pytest.fixture
def on_standby(pair, site):
    primary, standby = pair
    rig = site(cluster=primary)
    rig.drop_slot()
    standby.wait_replayed()
    with ThreadPoolExecutor() as pool:
        creation = "SELECT pg_create_logical_replication_slot(%s, 'pgoutput')"
        made = pool.submit(standby.query, creation, (rig.slot,), rig.dbname)
        wait_until(
            lambda: primary.query("SELECT pg_log_standby_snapshot()") and made.done(),
            60,
            "the slot on the standby",
            0.2,
        )
        made.result()
    rig.configure(
        {
            "source": {"dsn": standby.dsn(rig.dbname, rig.slot)},
            "dead_letters": {"dsn": primary.dsn(rig.dbname, rig.slot)},
        }
    )
    yield flowing(rig), standby
    rig.relay.kill()
    active = "SELECT active FROM pg_replication_slots WHERE slot_name = %s"
    wait_until(lambda: not standby.scalar(active, (rig.slot,)), 30, "the slot to be free")
    standby.query("SELECT pg_drop_replication_slot(%s)", (rig.slot,))


@full
def test_a_standby_whose_replay_is_paused(on_standby):
    rig, standby = on_standby
    standby.query("SELECT pg_wal_replay_pause()")
    state = "SELECT pg_get_wal_replay_pause_state()"
    wait_until(lambda: standby.scalar(state) == "paused", 30, "the pause")
    try:
        rig.write("2")
        assert_stopped(rig, "paused its replay.*REPLAY_PAUSED")
    finally:
        standby.query("SELECT pg_wal_replay_resume()")
    assert_recovers(rig)


@full
def test_a_standby_that_delays_its_replay(on_standby):
    rig, standby = on_standby
    standby.set("recovery_min_apply_delay", "1h")
    rig.write("2")
    assert_stopped(rig, "does not replay.*REPLAY_BEHIND")
    standby.set("recovery_min_apply_delay", None)
    assert_recovers(rig)


@full
def test_a_standby_that_has_lost_its_primary(on_standby):
    rig, standby = on_standby
    standby.set("primary_conninfo", "")
    wait_until(lambda: not standby.query("SELECT 1 FROM pg_stat_wal_receiver"), 30, "no receiver")
    rig.write("2")
    assert_stopped(rig, "not connected to its primary.*REPLAY_BEHIND")
    standby.set("primary_conninfo", None)
    assert_recovers(rig)


# The network and the broker -----------------------------------------------------------------------


@full
def test_a_network_that_drops_everything(proxy, site):
    rig = flowing(through(proxy, site()))
    proxy.swallow()
    rig.write("2")
    assert_stopped(rig, "answers on neither.*network")
    proxy.restore()
    assert_recovers(rig)


@full
def test_a_firewall_that_forgets_the_replication_connection(proxy, site):
    rig = flowing(through(proxy, site()))
    walsender = rig.slot_state()["active_pid"]
    ((port,),) = rig.sql("SELECT client_port FROM pg_stat_activity WHERE pid = %s", (walsender,))
    proxy.swallow_present(port)
    rig.write("2")
    assert_stopped(rig, rf"walsender \(process {walsender}\).*network")
    proxy.restore()
    assert_recovers(rig)


@full
def test_a_frozen_broker(site):
    rig = flowing(site())
    rig.kafka.freeze()
    rig.write("2")
    assert_stopped(rig, "nothing acknowledged.*kafka: ")
    rig.kafka.thaw()
    assert_recovers(rig)


# Polling ------------------------------------------------------------------------------------------


def test_a_locked_table_under_polling(site):
    """Each lock timeout, and the reconnect after it, comes before the stall's timeout."""
    short = {"source": {"lock_timeout_ms": 2_000}, "limits": {"stall_timeout_ms": 3_000}}
    rig = flowing(site(merged(POLLING, short)))
    with transaction(rig, "LOCK outbox; INSERT INTO outbox (payload) VALUES ('2')") as holder:
        assert_stopped(rig, rf"stalled.*lock of process {holder}\b", timeout_s=3, lasting_s=5)
    assert_recovers(rig)


@full
def test_a_locked_row_under_polling(site):
    rig = site(POLLING)
    rig.write("1", "2")
    with transaction(rig, "SELECT FROM outbox WHERE payload = '1' FOR UPDATE"):
        rig.start(wait_ready=False)
        assert_stopped(rig, "has locked the rows.*55P03", lasting_s=3)
    assert_recovers(rig)


@full
def test_a_frozen_backend_under_polling(site):
    rig = flowing(site(POLLING))
    ((backend,),) = rig.sql(
        "SELECT pid FROM pg_stat_activity WHERE datname = current_database()"
        " AND application_name = 'outrider_polling' ORDER BY backend_start LIMIT 1"
    )
    with frozen(backend):
        rig.write("2")
        assert_stopped(rig, "does not answer the poll.*NO_PROGRESS")
    assert_recovers(rig)


# Snapshots ----------------------------------------------------------------------------------------


def slow_snapshot(proxy, site, rows):
    """Starts a snapshot that reads about a thousand rows a second."""
    rig = through(proxy, site(SNAPSHOT))
    rig.sql(
        "INSERT INTO outbox (id, payload) SELECT lpad(to_hex(i), 32, '0')::uuid,"
        f" i || repeat(' ', 200) FROM generate_series(1, {rows}) AS i"
    )
    proxy.latency_s = 0.05
    return rig.start()


@full
def test_a_locked_table_in_a_snapshot(proxy, site):
    rig = slow_snapshot(proxy, site, 8_000)
    with transaction(rig, "LOCK outbox") as holder:
        proxy.latency_s = 0
        assert_stopped(rig, rf"lock of process {holder}\b")
    assert_recovers(rig, 8_000)


@full
def test_an_old_transaction_holds_up_the_slot_of_a_snapshot(site):
    rig = site(SNAPSHOT)
    rig.write("1")
    with transaction(rig, "INSERT INTO bulk VALUES (1)") as holder:
        rig.start(wait_ready=False)
        assert_stopped(rig, rf"creating the slot.*process {holder}\b")
    rig.relay.wait_ready()
    rig.write("2")
    assert_recovers(rig)


# What leaves it ready -----------------------------------------------------------------------------


def test_a_standby_behind_another_outrider_is_ready_and_names_it(site):
    rig = flowing(site())
    holder = f'{rig.slot_state()["active_pid"]}, application "outrider_{rig.slot}"'
    with rig.another_relay() as standby:
        standby.start()
        with ready_throughout(standby, 2 * TIMEOUT_S):
            wait_until(lambda: holder in standby.get("/readyz")[1], 10, "the holder's name")


def test_a_bulk_job_under_wal2json_is_logged_as_a_delay(site):
    # The source has three watch intervals in any case, so only the broker gains time by this.
    rig = flowing(site({"limits": {"stall_timeout_ms": 3_000}}, plugin="wal2json"))
    with ready_throughout(rig.relay, 0):
        # Only a delay of a second is logged, for which a fast machine needs a larger job.
        for event, rows in enumerate([1_000_000, 2_000_000, 4_000_000], 2):
            rig.sql(load(rows))
            rig.write(str(event))
            rig.expect(range(1, event + 1), 120)
            if DELAYED in rig.relay.log_text():
                break
    rig.relay.wait_for_log(DELAYED)


@full
def test_a_bulk_job_that_commits_after_a_rest_leaves_it_ready(site):
    """The server has spilled all of it, so no statistics move while it reads that back."""
    rig = flowing(site(plugin="wal2json"))
    with ready_throughout(rig.relay):
        with transaction(rig, load(8_000_000)):
            rig.write("2")
            rig.expect([1, 2], 300)
            gauge = "outbox_slot_large_transaction_seconds"
            wait_until(lambda: not rig.relay.metric(gauge), 30, "the walsender to rest")
        committed = time.monotonic()
        rig.write("3")
        wait_until(lambda: rig.relay.metric(gauge), 30, "the delay to be measured")
        rig.expect([1, 2, 3], 300)
        print(f"the event waited {time.monotonic() - committed:.1f} s")


@full
@pytest.mark.parametrize("over", [{}, POLLING], ids=["stream", "polling"])
def test_an_idle_database_leaves_it_ready(site, over):
    rig = flowing(site(over))
    with ready_throughout(rig.relay):
        pass
    rig.write("2")
    rig.expect([1, 2])


@full
def test_an_idle_standby_server_leaves_it_ready(on_standby):
    rig, _standby = on_standby
    with transaction(rig, load(100_000)), ready_throughout(rig.relay):
        pass
    rig.write("2")
    rig.expect([1, 2])


@full
def test_a_busy_neighbour_database_leaves_it_ready(site):
    rig, neighbour = flowing(site()), site()
    neighbour.drop_slot()
    end = time.monotonic() + 4 * TIMEOUT_S
    with ready_throughout(rig.relay):
        while time.monotonic() < end:
            neighbour.sql(load(50_000))
            neighbour.singles(100)
    rig.write("2")
    rig.expect([1, 2])


@full
@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_a_long_open_transaction_leaves_it_ready(site, plugin):
    """Its last WAL record is only partly flushed."""
    rig = flowing(site(plugin=plugin))
    writes = f"INSERT INTO outbox (payload) VALUES ('2'); {load(100_000)}"
    with transaction(rig, writes), ready_throughout(rig.relay):
        pass
    rig.expect([1, 2])


@full
def test_a_long_snapshot_leaves_it_ready(proxy, site):
    rig = slow_snapshot(proxy, site, 18_000)
    began = time.monotonic()
    with ready_throughout(rig.relay):
        rig.write("18001")
        rig.expect(range(1, 18_002), 120)
    assert time.monotonic() - began > 11, "a snapshot gets that long in any case"
