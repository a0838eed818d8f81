"""slot.stream.params=origin=none, which keeps the rows of a subscription out of the stream."""

import contextlib
import subprocess

import pytest

from support.debezium.debezium_connect import connector
from support.rigs.published import CLEANING, InitRig, plain
from support.rigs.relay import EXIT_CONFIGURATION, binary, environment
from support.servers.postgres_majors import MajorCluster

TIMEOUT_S = 120
TABLE = """
CREATE TABLE outbox (id text PRIMARY KEY, aggregatetype text DEFAULT 'order',
  aggregateid text DEFAULT 'k', type text, payload text, created_at timestamptz DEFAULT now());
CREATE PUBLICATION outbox FOR TABLE outbox;
SELECT pg_replication_origin_create('elsewhere')"""
ROWS = """
INSERT INTO outbox (id) VALUES ('first');
SELECT pg_replication_origin_session_setup('elsewhere');
INSERT INTO outbox (id) VALUES ('replicated');
SELECT pg_replication_origin_session_reset();
INSERT INTO outbox (id) VALUES ('last')"""
WARNING = "replicated rows are sent too"


def check_config(relay, *flags):
    command = [binary(), "check-config", "--debezium", relay.config_path, *flags]
    return subprocess.run(
        command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False, env=environment()
    )


@pytest.mark.parametrize("major", [15, 17])
def test_replicated_rows_are_left_out_or_warned_of(
    major, kafka, consumer, topic, unique, relay_factory
):
    is_too_old = major < 16
    expected = [b"first", b"replicated", b"last"] if is_too_old else [b"first", b"last"]
    with MajorCluster(major) as cluster:
        cluster.psql(TABLE)
        file = connector(
            cluster,
            slot=f"origin_{unique}",
            router={"route.topic.replacement": topic},
            slot_stream_params="origin=none",
            bootstrap_servers=kafka.bootstrap_servers,
        )
        relay = relay_factory(connector=file).start(timeout_s=TIMEOUT_S)
        cluster.psql(ROWS)
        records = consumer.read_until(topic, len(expected), TIMEOUT_S)
        assert [one.header("id") for one in records] == expected
        relay.stop(timeout_s=TIMEOUT_S)
        assert (WARNING in relay.log_text()) == is_too_old
        assert (WARNING in check_config(relay).stderr) == is_too_old


@pytest.mark.parametrize("option", ["cleanup.retention_ms=60000", "delivery.on_missed_rows=send"])
def test_nothing_deletes_or_recovers_the_rows_that_were_left_out(option, settings, relay_factory):
    more = {"slot.stream.params": "origin=none", "bootstrap.servers": "127.0.0.1:1"}
    relay = relay_factory(connector=settings | more | {"database.port": "1"})
    done = check_config(relay, "--set", option, "--set", "outbox.skip_replicated=true")
    assert done.returncode == EXIT_CONFIGURATION and "replicated rows" in done.stderr, done.stderr


def test_a_connector_with_a_clean_up_keeps_sending_them_and_says_so(settings, relay_factory):
    more = {"slot.stream.params": "origin=none", "bootstrap.servers": "127.0.0.1:1"}
    relay = relay_factory(connector=settings | more | {"database.port": "1"})
    done = check_config(relay, "--set", "cleanup.retention_ms=60000")
    assert "origin=none is not honoured" in done.stdout + done.stderr
    assert done.returncode != EXIT_CONFIGURATION, done.stderr


@pytest.mark.full
def test_a_later_clean_up_keeps_the_rows_that_were_left_out(kafka):
    with (
        MajorCluster(17) as cluster,
        contextlib.closing(InitRig(cluster, kafka, plain(), over=CLEANING)) as r,
    ):
        r.init().start()
        r.wait_cleaned()
        r.stop()
        r.configure({"cleanup": {"retention_ms": 0}, "outbox": {"skip_replicated": True}}).start()
        cluster.psql(
            "SELECT pg_replication_origin_create('elsewhere');"
            "SELECT pg_replication_origin_session_setup('elsewhere');"
            "INSERT INTO outbox (payload) VALUES ('replicated')",
            r.dbname,
        )
        r.write("local")
        r.stop()
        r.configure({**CLEANING, "outbox": {"skip_replicated": False}}).start()
        r.wait_cleaned()
        assert r.arrived() == ["local"]
        assert "replicated" in r.left()
