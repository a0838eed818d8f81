"""A WAL sender that is told to exit while its relay is not reading."""

import json
import re
import time

import pytest

from support.cleanup import wait_until
from support.paths import CHECKOUT
from support.rigs.waiting import WaitingRelays, address_of
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import MajorCluster, Standby

#: Otherwise the server might end the sender of a frozen relay before the test does.
NO_TIMEOUT = {"source": {"wal_sender_timeout_ms": 600_000}}


@pytest.fixture
def relays(kafka):
    with (
        PostgresCluster(dead_letters=False, settings={"max_slot_wal_keep_size": "512MB"}) as server,
        WaitingRelays(address_of(server), kafka, over=NO_TIMEOUT) as made,
    ):
        made.init()
        yield made


def terminate_once(relays):
    pid = relays.sender()
    # A sleeping sender's socket may have gained room for its last message. Waking it fills that.
    for _ in range(4):
        relays.sql("SELECT pg_reload_conf()")
        time.sleep(0.3)
    relays.sql(f"SELECT pg_terminate_backend({pid})")
    return pid


def wait_gone(relays, pid):
    wait_until(lambda: relays.sender() != pid, 15, "the WAL sender to exit")


def from_manual(pattern):
    text = (CHECKOUT / "docs/reference/errors.md").read_text()
    return re.search(pattern, text, re.S).group()


def test_a_paused_relay_lets_it_go_and_repeats_nothing(relays):
    wait_gone(relays, terminate_once(relays.hold("paused")))
    assert "SENDER_HUNG" in relays.recent_codes()
    relays.release()
    assert relays.wait_delivered() == 0


def test_a_standby_ends_that_of_its_frozen_partner(relays):
    wait_gone(relays, terminate_once(relays.hold("frozen")))
    relays.wait_delivered()
    assert "SENDER_HUNG" in relays.second.log_text()


def test_doctor_names_the_hang_and_the_manuals_statement_ends_nothing_else(relays):
    statement = from_manual(r"SELECT pg_terminate_backend\(pid\) FROM pg_stat_activity.*?;")
    statement = " ".join(statement.replace("'outrider'", f"'{relays.name}'").split())
    relays.hold("paused").freeze(within_page=False)
    assert relays.sql(statement) == []
    pid = terminate_once(relays)
    wait_until(lambda: relays.sender("wait_event") == "ClientWrite", 15, "the hang")

    report = json.loads(relays.run("doctor", "--json", "--set", "control.socket=", code=1))
    checks = {check["number"]: check for check in report["checks"]}
    assert checks[33]["verdict"] == "fail"
    assert checks[33]["fix"]["text"].rstrip(";").split() == statement.rstrip(";").split()
    assert "does not protect the disk" in checks[20]["found"]
    relays.sql(statement)
    wait_gone(relays, pid)
    relays.release()
    relays.wait_delivered()


@pytest.mark.full
def test_the_manuals_timeout_ends_that_of_a_lone_frozen_relay(relays):
    setting = from_manual(r"ALTER ROLE outrider_relay SET tcp_user_timeout = '\w+'")
    relays.sql(re.sub(r"'\w+'", "'10s'", setting).replace("outrider_relay", relays.name))
    relays.hold("paused").freeze(within_page=False)
    wait_gone(relays, terminate_once(relays))
    relays.release()
    relays.wait_delivered()


def test_a_standby_servers_sender_gets_past_a_large_rollback(kafka):
    """Such a sender exits on every error, also on the one by which it notices the rollback."""
    settings = {"logical_decoding_work_mem": "64kB"}
    with (
        MajorCluster(17, dead_letters=False, settings=settings) as primary,
        Standby(primary) as standby,
        WaitingRelays(address_of(primary), kafka) as relays,
    ):
        relays.init_on_standby(standby)
        relays.first.stop()
        relays.sql(
            "BEGIN; INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
            " SELECT 'order', 0, 'made', '[0]' FROM generate_series(1, 5000); ROLLBACK"
        )
        relays.write(3)
        standby.wait_replayed()
        relays.first.start(wait_ready=False)
        assert relays.wait_delivered() == 0
        assert standby.log_contains("FATAL:  transaction aborted")
