"""A lost slot is replaced before the relay stops, within limits, and its gap stays loud.

The relay is frozen or killed before each loss.
"""

import contextlib
import time

import pytest

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S, refused_start, reported_gaps
from support.rigs.matrix_site import KafkaDestination
from support.rigs.receipts import status_of
from support.rigs.recovering import SENDING, EveryRequest
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, Relay
from support.rigs.wal_only import (
    EXACTLY_ONCE,
    INSERT,
    MESSAGES,
    NO_RECEIPTS,
    PGOUTPUT,
    RECREATE,
    RETAINS_WAL,
    WAL2JSON,
    WalOnly,
)
from support.servers.postgres_majors import INSTALLED, MajorCluster, Standby
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")

BOUNDED = {"max_slot_wal_keep_size": "1GB"}
SETUPS = {
    "receipts": [PGOUTPUT],
    "receipts_once": [EXACTLY_ONCE],
    "topic": [NO_RECEIPTS, WAL2JSON],
    "topic_once": [NO_RECEIPTS, EXACTLY_ONCE, PGOUTPUT],
    "messages": [MESSAGES],
    "table": [NO_RECEIPTS],
}


def full(*values):
    return pytest.param(*values, marks=pytest.mark.full)


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


@pytest.fixture
def make_site(victim_postgres, victim_kafka, stack):
    """A set-up is named after where the loss is noted; "table" is the checkpoint of a webhook."""
    victim_postgres.set("max_slot_wal_keep_size", "1GB")

    def make(setup, *overs, servers=(victim_postgres,), **options):
        destination = KafkaDestination(victim_kafka)
        if setup == "table":
            destination = EveryRequest(stack.enter_context(WebhookReceiver()))
        site = stack.enter_context(WalOnly(servers, destination, *SETUPS[setup], *overs, **options))
        stack.callback(victim_kafka.thaw)
        return site

    return make


@contextlib.contextmanager
def unseen(site, relay):
    if relay == "running":
        site.relay.freeze()
        yield
        site.relay.thaw()
    else:
        site.relay.kill()
        yield
        site.relay.start(wait_ready=False)


def lose(site, relay, how="drop_slot"):
    """Returns the events of the gap."""
    with unseen(site, relay):
        getattr(site, how)()
        return site.write(3)


USUAL_LOSSES = [
    ("receipts", "running", "invalidate_slot"),
    ("topic", "starting", "invalidate_slot"),
    ("topic_once", "running", "drop_slot"),
    ("table", "starting", "drop_slot"),
    ("topic_once", "starting", "fail_over"),
]
LOSSES = [
    (setup, relay, how)
    for setup in SETUPS
    for relay in ("running", "starting")
    for how in ("drop_slot", "invalidate_slot", "fail_over")
]


@pytest.mark.parametrize(
    ("setup", "relay", "how"), [each if each in USUAL_LOSSES else full(*each) for each in LOSSES]
)
def test_events_after_the_stop_survive(make_site, stack, setup, relay, how):
    if how == "fail_over":
        primary = stack.enter_context(MajorCluster(INSTALLED, dead_letters=False))
        standby = stack.enter_context(Standby(primary))
        site = make_site(setup, servers=[primary, standby], init_flags=["--no-failover"]).start()
        standby.wait_replayed(PATIENCE_S)
    else:
        site = make_site(setup).start()
    missed = lose(site, relay, how)
    assert RETAINS_WAL in site.stops()
    site.write(5)
    assert site.repair() == missed


@pytest.mark.parametrize("setup", ["receipts", full("messages"), full("topic_once"), full("table")])
def test_both_relays_of_a_pair_stop(make_site, setup):
    site = make_site(setup).start()
    site.partner.start(timeout_s=PATIENCE_S)
    site.drop_slot()
    site.stops()
    assert site.partner.wait(PATIENCE_S) == EXIT_FATAL
    site.write(5)
    assert not site.repair()


@pytest.mark.parametrize(
    ("setup", "relay"),
    [
        ("receipts", "starting"),
        ("table", "running"),
        full("receipts", "running"),
        full("receipts_once", "running"),
        full("receipts_once", "starting"),
        full("table", "starting"),
    ],
)
def test_a_gap_in_the_database_does_not_wait_for_the_broker(make_site, victim_kafka, setup, relay):
    site = make_site(setup).start()
    if setup == "table":
        end, resume = site.destination.receiver.stop, site.destination.receiver.start
    else:
        end, resume = victim_kafka.freeze, victim_kafka.thaw
    end()
    unsure = site.write(1)
    missed = lose(site, relay)
    wait_until(site.slot, 20, "the new slot", 0.1)
    site.write(5)
    site.relay.kill()
    resume()
    assert site.repair() - unsure == missed


def test_a_gap_in_kafka_is_stored_before_there_is_a_slot(make_site, victim_kafka):
    site = make_site("messages").start()
    victim_kafka.freeze()
    missed = lose(site, "running")
    site.relay.wait_for_log("SLOT_MISSING")
    time.sleep(2)  # A slot would be made within this time.
    assert site.relay.running() and not site.slot()
    victim_kafka.thaw()
    site.stops()
    site.write(5)
    assert site.repair() == missed


def wait_blocked(site, statement):
    waits = f"wait_event_type = 'Lock' AND datname = '{site.name}' AND query ~ '{statement}'"
    question = f"SELECT FROM pg_stat_activity WHERE {waits}"
    wait_until(lambda: site.sql(question), PATIENCE_S, statement, 0.05)


@pytest.mark.parametrize("step", [full("note"), "creation", "second_note"])
@pytest.mark.parametrize("setup", ["receipts", full("table")])
def test_a_kill_at_any_step_hides_nothing(make_site, setup, step):
    site = make_site(setup).start()
    site.relay.kill()
    table = "outrider.checkpoints" if setup == "table" else "outrider.receipt_pipelines"
    lock = f"LOCK {table} IN SHARE MODE"
    with site.open_transaction(lock if step == "note" else "SELECT pg_current_xact_id()") as first:
        missed = lose(site, "starting")
        wait_blocked(site, table if step == "note" else "pg_create_logical")
        assert not site.slot()
        with site.open_transaction(lock):
            if step == "second_note":
                first.commit()
                wait_blocked(site, table)
            site.relay.kill()
            site.sql(
                "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity"
                f" WHERE usename = '{site.name}'"
            )
    assert RETAINS_WAL in refused_start(site.relay)
    site.write(5)
    assert site.repair() == missed


def test_the_receipts_keep_the_gap_if_the_checkpoint_is_lost(make_site):
    site = make_site("receipts").start()
    missed = lose(site, "running")
    site.stops()
    site.configure({"delivery": {"position_topic": f"{site.name}.empty"}})
    assert site.repair() == missed


@pytest.mark.parametrize("setup", ["receipts", "topic", full("topic_once"), full("table")])
def test_a_slot_is_replaced_once_for_each_stop(make_site, setup):
    site = make_site(setup).start()
    defaults = site.pipeline
    lose(site, "running")
    site.stops()
    refused_start(site.relay)
    site.drop_slot()
    assert "already replaced once" in refused_start(site.relay)
    assert not site.slot()
    site.configure(RECREATE)
    site.start()
    site.pipeline = defaults
    site.configure({})
    lose(site, "starting")
    site.stops()
    assert site.slot()


def test_an_unbounded_slot_stays_dropped(make_site):
    site = make_site("receipts").start()
    site.cluster.set("max_slot_wal_keep_size", None)
    lose(site, "running")
    assert "could fill the disk" in site.stops()
    refused_start(site.relay)
    assert not site.slot()


def test_an_explicit_stop_makes_no_slot(make_site):
    site = make_site("receipts", {"delivery": {"on_slot_lost": "stop"}}).start()
    lose(site, "running")
    site.stops()
    refused_start(site.relay)
    assert not site.slot()


@pytest.mark.parametrize("setup", ["receipts", "topic", full("topic_once"), full("table")])
def test_no_slot_is_made_after_a_teardown(make_site, setup):
    site = make_site(setup, WAL2JSON).start()
    site.relay.stop()
    wait_until(lambda: not site.slot()["active"], PATIENCE_S, "a free slot")
    site.run("teardown", "--yes", "--dsn", site.dsn())
    assert "torn down" in refused_start(site.relay)
    assert not site.slot()


def test_no_slot_is_made_after_a_change_over_to_polling(make_site):
    site = make_site("table", {"delivery": {"receipts": "auto"}}).start()
    site.relay.stop()
    site.init("--set", "source.mode=polling")
    site.run("change-over", "--to", "polling")
    assert site.relay.start(wait_ready=False).wait(PATIENCE_S) == EXIT_CONFIGURATION
    assert not site.slot()


def test_no_slot_is_made_on_another_server(make_site, stack, victim_kafka):
    """The receipts come along, as in a dump. At first they are all that the relay can read."""
    other = stack.enter_context(MajorCluster(INSTALLED, settings=BOUNDED, dead_letters=False))
    site = make_site("receipts").start()
    site.relay.kill()
    site.drop_slot()
    ((system,),) = site.sql("SELECT system_id FROM outrider.receipt_pipelines")
    other.query(f"CREATE DATABASE {site.name}")
    site.servers, site.cluster = [other], other
    site.configure({"source": {"dsn": site.dsn(site.name)}})
    site.init()
    site.drop_slot()
    site.sql(f"UPDATE outrider.receipt_pipelines SET system_id = '{system}', timeline = 1")
    victim_kafka.freeze()
    site.relay.start(wait_ready=False).wait_for_log("this is another server")
    victim_kafka.thaw()
    assert "OTHER_CLUSTER" in site.stops()
    assert not site.slot()


@pytest.mark.parametrize(
    ("setup", "relay"),
    [("receipts", "running"), full("topic_once", "running"), full("table", "starting")],
)
def test_recreate_replaces_an_invalidated_slot_without_a_limit(make_site, setup, relay):
    site = make_site(setup, RECREATE).start()
    with unseen(site, relay):
        site.invalidate_slot()
        site.cluster.set("max_slot_wal_keep_size", None)
        missed = site.write(3)
    site.relay.wait_for_log("the gap ends where")
    assert site.lost(reported_gaps(site.relay.log_text())[-1]) == missed


@pytest.mark.parametrize("how", ["drop_slot", full("invalidate_slot")])
@pytest.mark.parametrize("reads_settings", [False, True])
def test_recreate_takes_pgoutput_where_wal2json_is_not_allowed(make_site, how, reads_settings):
    site = make_site("topic", RECREATE).start()
    if not site.cluster.knows_plugin_list:
        pytest.skip("this PostgreSQL minor release has no output_plugin_libraries")
    change = "GRANT {} TO {}" if reads_settings else "REVOKE {} FROM {}"
    site.sql(change.format("pg_read_all_settings", site.name))
    with unseen(site, "starting"):
        getattr(site, how)()
        site.cluster.set("output_plugin_libraries", "pgoutput")
        site.configure({"source": {"plugin": "auto"}})
        missed = site.write(3)
    site.relay.wait_for_log("the gap ends where")
    assert site.lost(reported_gaps(site.relay.log_text())[-1]) == missed


def test_recreate_reports_an_invalidated_slot_that_no_relay_has_read(make_site):
    site = make_site("messages", RECREATE)
    site.invalidate_slot()
    assert "was lost" in site.start().run("gaps", "list", code=None)


@pytest.mark.parametrize("setup", ["receipts", full("topic_once"), full("table")])
@pytest.mark.parametrize("snapshot", ["initial", "never"])
def test_a_stop_while_recreate_waits_for_its_slot_keeps_the_gap(make_site, setup, snapshot):
    """The snapshot replaces the checkpoint. Without one, no relay has written a checkpoint."""
    site = make_site(setup, RECREATE, {"source": {"snapshot": snapshot, "create_slot": True}})
    if snapshot == "initial":
        site.start().relay.stop()
    missed = site.write(3)
    site.invalidate_slot()
    waits = "SELECT FROM pg_stat_activity WHERE wait_event = 'transactionid'"
    with site.open_transaction("SELECT pg_current_xact_id()"):
        site.relay.start(wait_ready=False)
        wait_until(lambda: site.sql(waits), PATIENCE_S, "the creation")
        site.relay.stop()
        wait_until(lambda: not site.sql(waits), PATIENCE_S, "its end")
    assert missed.isdisjoint(site.start().arrived())
    assert status_of(site.relay)["gaps"]


def test_the_snapshot_of_recreate_keeps_an_earlier_gap(make_site):
    site = make_site("receipts", RECREATE, {"source": {"snapshot": "initial"}}).start()
    first_gaps = []
    for how in (site.invalidate_slot, site.drop_slot):
        site.relay.stop()
        site.write(3)
        how()
        site.start()
        gap = status_of(site.relay)["gaps"][0]
        first_gaps.append((gap["from"], gap["found_at"]))
    assert first_gaps[0] == first_gaps[1]


@pytest.mark.full
def test_recreate_does_not_wait_for_the_broker(make_site, victim_kafka):
    site = make_site("receipts", RECREATE).start()
    victim_kafka.freeze()
    missed = lose(site, "running")
    wait_until(site.slot, 20, "the new slot", 0.1)
    site.write(5)
    victim_kafka.thaw()
    site.catch_up()
    assert site.lost(reported_gaps(site.relay.log_text())[-1]) == missed


@pytest.mark.parametrize("setup", ["receipts", full("topic"), full("topic_once")])
@pytest.mark.parametrize("stops_first", [True, full(False)])
def test_recreate_takes_its_snapshot(make_site, setup, stops_first):
    site = make_site(setup, {"source": {"snapshot": "initial"}}).start()
    site.relay.kill()
    site.invalidate_slot()
    site.sql(INSERT.format(100))
    if stops_first:
        assert RETAINS_WAL in refused_start(site.relay)
    site.configure(RECREATE)
    assert site.start().arrived() == [0, 100, 1]


@pytest.mark.full
def test_send_recovers_kept_rows_after_a_replacement(make_site):
    site = make_site("receipts")
    site.relay.start(timeout_s=PATIENCE_S)
    site.sql(INSERT.format(-3))
    wait_until(site.arrived, PATIENCE_S, "the first event")
    site.relay.stop()
    site.drop_slot()
    site.sql(INSERT.format(-2))
    assert RETAINS_WAL in refused_start(site.relay)
    site.sql(INSERT.format(-1))
    site.configure(SENDING)
    assert site.start().arrived() == [-3, -2, -1, 0]


@pytest.mark.parametrize(
    ("setup", "failover"), [("messages", True), full("receipts", True), full("receipts", False)]
)
def test_each_replacement_keeps_the_kind(make_site, stack, setup, failover):
    server = stack.enter_context(MajorCluster(18, settings=BOUNDED, dead_letters=False))
    site = make_site(setup, servers=[server], init_flags=[] if failover else ["--no-failover"])
    lose(site.start(), "running")
    site.stops()
    assert site.slot()["failover"] is failover
    site.configure(RECREATE)
    for lose_again in (site.drop_slot, site.invalidate_slot):
        site.relay.kill()
        lose_again()
        assert site.start().slot()["failover"] is failover


def test_a_connectors_file(make_site, victim_kafka):
    site = make_site("receipts")
    site.sql("DROP SCHEMA outrider CASCADE")
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": site.cluster.host,
        "database.port": str(site.cluster.port),
        "database.user": site.name,
        "database.dbname": site.name,
        "topic.prefix": "shop",
        "plugin.name": "pgoutput",
        "slot.name": site.name,
        "publication.name": "outrider",
        "table.include.list": "public.outbox",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.outbox.table.field.event.key": "aggregate_id",
        "transforms.outbox.route.by.field": "aggregate_type",
        "transforms.outbox.route.topic.replacement": site.name,
    }

    def use_connector(*flags):
        site.relay.close()
        brokers = ["--bootstrap-servers", victim_kafka.bootstrap_servers]
        site.relay = Relay(connector=connector, arguments=[*brokers, *flags])
        site.start()

    use_connector()
    missed = lose(site, "running")
    assert RETAINS_WAL in site.stops()
    site.write(5)
    gap = reported_gaps(refused_start(site.relay))[-1]
    use_connector("--set", "delivery.on_slot_lost=recreate")
    assert site.lost(gap) == missed
