"""What protects events that exist only in the WAL: the slot of `init`, doctor and the status."""

import contextlib
import json

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S
from support.rigs.neighbours import outrider
from support.rigs.receipts import status_of
from support.rigs.recovering import SENDING, EveryRequest
from support.rigs.wal_only import INSERT, MESSAGES, NO_RECEIPTS, RECREATE, WalOnly
from support.servers.postgres_majors import MajorCluster, Standby
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")

WATCHFUL = {"source": {"watch_interval_ms": 100}}
ONLY_IN_WAL = "events exist only in the WAL"


@pytest.fixture(scope="module")
def servers():
    settings = {"max_slot_wal_keep_size": "2GB"}
    with (
        MajorCluster(18, settings=settings, dead_letters=False) as primary,
        Standby(primary) as standby,
    ):
        yield primary, standby


@pytest.fixture
def make_site(servers):
    with WebhookReceiver() as receiver, contextlib.ExitStack() as stack:
        yield lambda *overs, on=servers[0], **options: stack.enter_context(
            WalOnly([on], EveryRequest(receiver), WATCHFUL, *overs, **options)
        )


def verdict_of(site):
    verdicts = status_of(site.relay)["slot_verdicts"]
    return next((each for each in verdicts if ONLY_IN_WAL in each["text"]), None)


def test_a_new_pipeline_gets_a_failover_slot_and_hears_of_the_wait(make_site, servers):
    site = make_site()
    assert site.slot()["failover"]
    assert "sync_replication_slots = on" in site.init_text
    assert "the relay waits for" not in site.init_text
    servers[0].set("synchronized_standby_slots", "standby")
    try:
        assert "the relay waits for the standbys" in make_site().init_text
    finally:
        servers[0].set("synchronized_standby_slots", None)


@pytest.mark.parametrize("no", [["--no-failover"], ["--set", "source.failover_slot=false"]])
def test_an_ordinary_slot_stays_one(make_site, no):
    site = make_site(init_flags=no)
    site.init()
    assert not site.slot()["failover"]
    site.drop_slot()
    site.init()
    assert not site.slot()["failover"]


def test_patroni_gets_an_ordinary_slot(make_site, servers):
    with contextlib.closing(psycopg2.connect(servers[0].dsn(), application_name="Patroni")):
        site = make_site(MESSAGES)
        assert not site.slot()["failover"]
        assert "Patroni keeps the slot" in site.check(39)["found"]


def test_no_failover_slot_is_planned_on_a_standby(servers):
    scripts = [outrider("init", "--dsn", server.dsn()).stdout for server in servers]
    assert ["failover => true" in script for script in scripts] == [True, False]


@pytest.mark.parametrize("keys", [{}, {"slot.failover": "true"}])
def test_a_connectors_file_follows_its_own_key(servers, tmp_path, keys):
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": servers[0].host,
        "database.port": str(servers[0].port),
        "database.user": "postgres",
        "database.dbname": "postgres",
        "topic.prefix": "shop",
        "plugin.name": "pgoutput",
        "snapshot.mode": "no_data",
        "table.include.list": "public.outbox",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    }
    path = tmp_path / "connector.json"
    path.write_text(json.dumps(connector | keys))
    script = outrider("init", "--debezium", path).stdout
    assert "pg_create_logical_replication_slot" in script
    assert ("failover => true" in script) == bool(keys)


@pytest.mark.parametrize("over", [{}, NO_RECEIPTS], ids=["receipts", "no_receipts"])
def test_deleted_rows_beside_a_standby_are_a_warning(make_site, over):
    site = make_site(over, init_flags=["--no-failover"])
    site.sql(INSERT.format(-1) + "; UPDATE outbox SET created_at = now() - interval '1 day'")
    site.start()
    verdict = wait_until(lambda: site.write(1) and verdict_of(site), PATIENCE_S, "a verdict", 0.1)
    assert verdict["concern"] == "watch"
    assert "public.outbox are deleted at once" in verdict["text"]
    assert "nothing is known to keep the slot" in verdict["text"]
    assert "more than 2" in verdict["text"]
    check = site.check(39)
    assert (check["verdict"], check["found"]) == ("warn", verdict["text"])
    site.sql(INSERT.format(-2))
    wait_until(lambda: not verdict_of(site), PATIENCE_S, "a kept row to count", 0.1)


def test_doctor_warns_of_messages_in_a_failover_slot_that_has_no_copy(make_site):
    site = make_site(MESSAGES).start()
    verdict = wait_until(lambda: verdict_of(site), PATIENCE_S, "a verdict")
    assert verdict["concern"] == "good"
    assert "logical messages" in verdict["text"]
    assert "It is a failover slot" in site.run("status")
    check = site.check(39)
    assert (check["verdict"], check["found"]) == ("warn", verdict["text"])


def test_doctor_fails_for_send_with_deleted_rows(make_site, victim_postgres):
    site = make_site(SENDING, on=victim_postgres)
    assert site.check(39)["verdict"] == "pass"
    site.write(1)
    wait_until(lambda: site.check(39)["verdict"] == "fail", PATIENCE_S, "the statistics")
    site.configure({"cleanup": {"retention_ms": 3_600_000}})
    site.start().relay.stop()
    assert site.check(39)["verdict"] == "fail"


def test_the_clean_up_does_not_count_as_deleting_at_once(make_site):
    site = make_site(SENDING, {"cleanup": {"retention_ms": 1_000}})
    site.relay.start(timeout_s=PATIENCE_S)
    site.sql(INSERT.format(1))
    counted = "SELECT FROM pg_stat_user_tables WHERE relname = 'outbox' AND n_tup_del > 0"
    wait_until(lambda: site.sql(counted), PATIENCE_S, "the clean-up", 0.2)
    assert not verdict_of(site)
    assert ONLY_IN_WAL not in site.check(39)["found"]


def test_a_written_failover_flag_outranks_that_of_the_lost_slot(make_site):
    site = make_site(RECREATE).start()
    assert site.slot()["failover"]
    site.relay.stop()
    site.drop_slot()
    site.configure({"source": {"failover_slot": False}})
    assert not site.start().slot()["failover"]
