"""Without receipts too, a slot that is moved past one event after a kill is noticed."""

import concurrent.futures
import contextlib
import time

import pytest

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S, refused_start, reported_gaps
from support.rigs.installation import INIT, NO_RECEIPTS
from support.rigs.positions import stored_position, wait_slot_free
from support.rigs.published import InitRig
from support.rigs.relay import Relay
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import MajorCluster, Standby
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

WAYS = ["dropped", "remade", "advanced"]
WITHOUT_TIME = """CREATE TABLE outbox (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'placed', payload text)"""
DEBEZIUMS = """CREATE TABLE outbox (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text DEFAULT 'order',
  aggregateid text DEFAULT 'k', type text DEFAULT 'placed', payload text)"""
CREATE_SLOT = "SELECT pg_create_logical_replication_slot(%s, 'pgoutput')"


def write(r, payload):
    r.sql("INSERT INTO outbox (payload) VALUES (%s)", (payload,))


def assert_noticed(r, how):
    r.start(timeout_s=PATIENCE_S)
    write(r, "seen")
    r.wait_confirmed(PATIENCE_S)
    r.relay.kill()
    wait_slot_free(r)
    if how != "advanced":
        r.drop_slot()
    write(r, "skipped")
    if how == "remade":
        r.sql(CREATE_SLOT, (r.slot,))
    elif how == "advanced":
        r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    assert reported_gaps(refused_start(r.relay))
    assert r.values(1) == ["seen"]


@pytest.mark.parametrize("how", WAYS)
def test_with_a_connectors_file(rig, how):
    r = rig(table=None, setup=NO_RECEIPTS)
    r.sql(DEBEZIUMS)
    server = dict(part.split("=", 1) for part in r.cluster.dsn(r.dbname).split())
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": server["host"],
        "database.port": server["port"],
        "database.user": server["user"],
        "database.dbname": r.dbname,
        "slot.name": r.slot,
        "snapshot.mode": "no_data",
        "topic.prefix": "shop",
        "table.include.list": "public.outbox",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "route",
        "transforms.route.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.route.route.topic.replacement": r.topic,
    }
    r.relay.close()
    r.relay = Relay(
        connector=connector, arguments=["--bootstrap-servers", r.kafka.bootstrap_servers]
    )
    assert_noticed(r, how)


@pytest.mark.parametrize("how", WAYS)
def test_with_a_table_without_a_time(init_rig, how):
    assert_noticed(init_rig(WITHOUT_TIME).init(), how)


@pytest.fixture
def webhook():
    with WebhookReceiver() as receiver:
        yield WebhookDestination(receiver)


@pytest.mark.parametrize("how", WAYS)
def test_with_a_webhook(sink_rig, webhook, how):
    assert_noticed(sink_rig(webhook, setup=NO_RECEIPTS), how)


def test_before_the_first_event(init_rig):
    r = init_rig(WITHOUT_TIME).init().start(timeout_s=PATIENCE_S)
    wait_until(lambda: stored_position(r), PATIENCE_S, "the first checkpoint")
    r.relay.kill()
    r.drop_slot()
    write(r, "skipped")
    r.init()
    assert reported_gaps(refused_start(r.relay))


def create_slot_on_standby(r, standby):
    """The standby needs a record of the running transactions, which only the primary can write."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        creation = pool.submit(standby.query, CREATE_SLOT, (r.slot,), dbname=r.dbname)
        wait_until(
            lambda: r.sql("SELECT pg_log_standby_snapshot()") and creation.done(),
            PATIENCE_S,
            "the standby's slot",
            0.1,
        )
        creation.result()


def test_with_a_standby_source(victim_kafka):
    with (
        MajorCluster(17, dead_letters=False) as primary,
        Standby(primary) as standby,
        contextlib.closing(InitRig(primary, victim_kafka, WITHOUT_TIME)) as r,
    ):
        r.init().drop_slot()
        letters = {"dsn": primary.dsn(r.dbname, r.slot)}
        source = {"dsn": standby.dsn(r.dbname, r.slot)}
        standby.wait_replayed(PATIENCE_S)
        create_slot_on_standby(r, standby)
        r.configure({"source": source, "dead_letters": letters}).start(timeout_s=PATIENCE_S)
        write(r, "seen")
        assert r.values(1) == ["seen"]
        wait_until(lambda: stored_position(r), PATIENCE_S, "the first checkpoint")
        r.relay.kill()
        write(r, "skipped")
        standby.wait_replayed(PATIENCE_S)

        def once_it_is_free(statement):
            held = "SELECT 1 FROM pg_replication_slots WHERE active"
            wait_until(lambda: not standby.query(held), 30, "the slot to be free")
            standby.query(statement, (r.slot,), dbname=r.dbname)

        once_it_is_free("SELECT pg_replication_slot_advance(%s, pg_last_wal_replay_lsn())")
        assert reported_gaps(refused_start(r.relay))
        once_it_is_free("SELECT pg_drop_replication_slot(%s)")
        assert reported_gaps(refused_start(r.relay))
        create_slot_on_standby(r, standby)
        assert reported_gaps(refused_start(r.relay))
        assert r.values() == ["seen"]


def start_and_rest(r):
    r.start(timeout_s=PATIENCE_S).insert("1")
    r.wait_confirmed(PATIENCE_S)


def transactions_in_a_while(r):
    """Returns their number, and that of the watch's intervals, which are seconds by default."""
    next_xid = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint"
    began = time.monotonic()
    ((before,),) = r.sql(next_xid)
    time.sleep(6)
    return r.sql(next_xid)[0][0] - before, (time.monotonic() - began) * 10


FAST = {"source": {"watch_interval_ms": 100}}


@pytest.fixture(scope="module")
def quiet():
    """Other tests and autovacuum would take transaction ids too."""
    with PostgresCluster(settings={"autovacuum": "off"}) as cluster:
        yield cluster


@pytest.mark.parametrize("setup", [INIT, NO_RECEIPTS])
def test_an_idle_pipeline_writes_once_in_ten_intervals(quiet, sink_rig, webhook, setup):
    r = sink_rig(webhook, cluster=quiet, over=FAST, setup=setup)
    start_and_rest(r)

    def is_at_rest():
        count, intervals = transactions_in_a_while(r)
        # The two writes of one position may both fall just inside the span.
        return count <= intervals / 10 + 2

    # The first comparisons of the table with its receipts keep the pace up for a while.
    wait_until(is_at_rest, 40, "the pace to slow down")


def test_an_idle_pipeline_without_receipts_never_writes_beside_kafka(quiet, rig):
    r = rig(cluster=quiet, over=FAST, setup=NO_RECEIPTS)
    start_and_rest(r)
    wait_until(lambda: "catalog" in stored_position(r), PATIENCE_S, "the first check")
    assert transactions_in_a_while(r)[0] == 0
