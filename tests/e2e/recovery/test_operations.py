"""What a year does to a database takes no command, and one for a new server.

Two relays and the clean-up run throughout, and the writers never wait for them.
"""

import re

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.recovering import PATIENCE_S, Bank, EveryRequest
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL
from support.servers import successors
from support.servers.patroni import PatroniCluster
from support.servers.postgres_majors import INSTALLED, MajorCluster, Standby, cluster_with_tools


@pytest.fixture
def cluster(request):
    make, major = getattr(request, "param", (MajorCluster, INSTALLED))
    with make(major, dead_letters=False) as made:
        yield made


@pytest.fixture
def address(cluster):
    """The name under which relays and writers know the database."""
    with TcpProxy(cluster.port) as proxy:
        yield proxy


@pytest.fixture
def bank(request, address, destination):
    failed_before = request.session.testsfailed
    with Bank(f"host=127.0.0.1 port={address.port}", destination) as made:
        made.start().start_writers().wait_booked(20)
        yield made.catch_up()
        # A test's exception does not reach its fixtures.
        if request.session.testsfailed > failed_before:
            made.print_logs()


def finish(bank):
    bank.wait_booked(30)
    repeats = bank.audit()
    print(f"{len(bank.booked())} events, {repeats} repeated")
    assert bank.recoveries() > 0
    return repeats


def adopt(bank, *flags):
    """The relays refuse the new server, and send nothing from it, until it is adopted."""
    assert [relay.wait(PATIENCE_S) for relay in bank.relays] == [EXIT_FATAL] * 2
    assert all("outrider adopt" in relay.log_text() for relay in bank.relays)
    before = bank.arrived()
    bank.wait_booked(20)
    shown = bank.run("adopt", *flags).stdout
    assert int(re.search(r"rows to send +(\d+)", shown)[1]) >= 20, shown
    assert bank.relays[0].start(wait_ready=False).wait(PATIENCE_S) == EXIT_FATAL
    assert bank.arrived() == before
    bank.run("adopt", *flags, "--apply")
    bank.start()


@pytest.mark.full
@pytest.mark.parametrize("planned", [True, False], ids=["switchover", "failover"])
def test_patroni_with_its_defaults(destination, planned):
    with (
        PatroniCluster() as patroni,
        Bank(patroni.dsn(), destination, wait_for_replay=patroni.wait_for_replay) as bank,
    ):
        bank.start().start_writers().wait_booked(20)
        before = bank.catch_up().recoveries()
        if planned:
            patroni.switchover(patroni.replicas()[0])
        else:
            patroni.primary().kill()
            patroni.expire_leader_key()
        primary = patroni.primary()
        patroni.wait(lambda: primary.query("SELECT 1 WHERE NOT pg_is_in_recovery()"), "writes")
        finish(bank)
        assert bank.recoveries() > before


def test_a_failover_to_a_standby_that_lags(cluster, address, bank):
    with Standby(cluster) as standby:
        bank.wait_booked(20)
        standby.wait_replayed(PATIENCE_S)
        standby.set("primary_conninfo", "")
        bank.wait_booked(20)
        bank.catch_up()
        cluster.kill()
        standby.promote()
        address.lead_to(standby.port)
        finish(bank)


def test_an_outage_past_max_slot_wal_keep_size(request, cluster, destination, bank):
    is_webhook = isinstance(destination, EveryRequest)
    sink = destination.receiver if is_webhook else request.getfixturevalue("victim_kafka")
    sink.stop()
    wait_until(lambda: not all(relay.ready() for relay in bank.relays), PATIENCE_S, "the outage")
    cluster.set("max_slot_wal_keep_size", "1MB")

    def is_gone():
        bank.wait_booked(3)
        cluster.query("SELECT pg_switch_wal()")
        cluster.query("CHECKPOINT")
        return cluster.slot(bank.name) is None

    wait_until(is_gone, PATIENCE_S, "the slot to be invalidated and dropped")
    cluster.set("max_slot_wal_keep_size", None)
    bank.wait_booked(100)
    assert cluster.slot(bank.name) is None
    sink.start()
    finish(bank)


def test_a_point_in_time_recovery(cluster, bank):
    with successors.recovery_to(cluster, "before_the_mistake"):
        bank.sql(f"{bank.burst(200)}; COMMIT; SELECT pg_create_restore_point('before_the_mistake')")
        assert [relay.stop() for relay in bank.relays] == [0, 0]
        bank.start().wait_booked(20)
        bank.catch_up()
    finish(bank)


def test_a_dump_and_restore(cluster, address, bank):
    address.lead_to(cleanup.free_port())
    with successors.restored_dump(cluster, bank.name, bank.name) as new:
        address.lead_to(new.port)
        adopt(bank)
        finish(bank)
        assert "nothing to adopt" in bank.run("adopt", "--apply").stdout


@pytest.mark.full
@pytest.mark.parametrize("cluster", [(cluster_with_tools, 15)], indirect=True, ids=["15"])
def test_pg_upgrade(cluster, address, bank):
    with successors.upgraded(cluster, 16) as new:
        address.lead_to(new.port)
        adopt(bank)
        finish(bank)


def test_a_blue_green_switch(cluster, address, bank):
    bank.sql(bank.burst(3_000))
    with successors.subscriber(cluster, bank.name, bank.name) as green:
        address.lead_to(cleanup.free_port())
        cluster.query(bank.burst(50), dbname=bank.name)
        successors.end_subscription(cluster, green, bank.name)
        address.lead_to(green.port)
        assert "--dsn" in bank.run("adopt").stdout
        adopt(bank, "--dsn", bank.dsn())
        finish(bank)


@pytest.mark.parametrize("destination", ["kafka"], indirect=True)
def test_without_the_receipts_adopt_asks_for_a_time_and_names_one(cluster, address, bank):
    wait_until(lambda: "all rows before" in bank.run("adopt").stdout, PATIENCE_S, "a time", 0.5)
    address.lead_to(cleanup.free_port())
    without = "--exclude-table-data=outrider.receipt*"
    with successors.restored_dump(cluster, bank.name, bank.name, without) as new:
        address.lead_to(new.port)
        refusal = bank.run("adopt", "--apply", code=EXIT_CONFIGURATION).stderr
        adopt(bank, "--since", re.search(r"--since (\d\S+)", refusal)[1])
        finish(bank)


@pytest.mark.parametrize("destination", ["kafka"], indirect=True)
def test_a_clone_is_not_adopted_while_its_original_is_relayed(cluster, bank):
    with successors.restored_dump(cluster, bank.name, bank.name) as clone:
        there = ["--set", f"source.dsn={clone.dsn(bank.name, bank.name)}"]
        refusal = bank.run("adopt", *there, "--apply", code=EXIT_CONFIGURATION).stderr
        assert "source.name" in refusal
        stale = bank.run("adopt", *there, "--dsn", bank.dsn(), "--apply", code=EXIT_CONFIGURATION)
        assert "different servers" in stale.stderr
        apart = ["--set", "http.listen=", "--set", "control.socket="]
        stop = bank.run("run", *there, *apart, code=EXIT_FATAL).stderr
        assert "another database cluster" in stop and clone.slot(bank.name) is None
    assert bank.audit() == 0


@pytest.mark.parametrize("destination", ["kafka"], indirect=True)
def test_a_restored_copy_that_the_relay_detects(cluster, bank):
    cluster.switch_copy("later")
    bank.sql("SELECT pg_switch_wal()")
    bank.wait_booked(20)
    bank.catch_up()
    assert [relay.stop() for relay in bank.relays] == [0, 0]
    cluster.switch_copy("data")
    adopt(bank.start())
    bank.audit()
