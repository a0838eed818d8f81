"""The consumer's database knows how far it has got, whatever happens to it or to the topic."""

import contextlib

import psycopg2
import pytest

from support.cleanup import wait_until
from support.clients.inbox_letters import InboxLetters
from support.clients.inbox_service import EVERY_LIBRARY, Service, driver_with_shipped_librdkafka
from support.proxies import kafka_wire
from support.servers.pgbouncer import POOL_SIZE, PgBouncer
from support.servers.postgres_cluster import PostgresCluster
from support.servers.successors import lagging_standby

#: Such a member leaves its group as it stops.
DYNAMIC = {"instance": "", "table": ""}


@pytest.fixture
def alone(kafka, topic):
    """A service with a server of its own."""
    with (
        PostgresCluster(dead_letters=False) as cluster,
        contextlib.closing(Service(cluster, "postgres", kafka, topic)) as service,
    ):
        yield service


def handle(service, count, total):
    service.send(*[""] * count)
    service.reach_effects(total)
    service.reach_position(total)


@pytest.mark.parametrize("when", ["busy", "idle behind a pooler", "stopped"])
def test_a_failover_of_its_database_undoes_no_event(alone, when):
    service, cluster = alone, alone.postgres
    with contextlib.ExitStack() as stack:
        options, meet_standby = {"table": "", "prepares": "off"}, lambda: None
        if "pooler" in when:
            pooler = stack.enter_context(PgBouncer(cluster, settings="server_login_retry = 1"))
            options["dsn"] = f"port={pooler.port}"

            def meet_standby():
                """The pooler then remembers that its server was one."""
                wait_until(lambda: "read-only" in service.process.log_text(), 30, "a refusal")

        service.start_with_metrics(**options)
        handle(service, 3, 3)
        with lagging_standby(cluster, meet_standby):
            handle(service, 20, 23)
            if when == "stopped":
                assert service.process.stop() == 0
            elif when == "busy":
                service.process.freeze()
                service.send(*[""] * 7)
        if when == "stopped":
            service.start_with_metrics(**options)
        elif when == "busy":
            service.process.thaw()
        total = 30 if when == "busy" else 23
        assert service.reach_effects(total) == list(range(total))
        service.reach(service.metrics, rewinds_total=1, healthy=1)
        assert service.gaps() == []


def test_a_database_that_has_lost_its_position_reads_from_the_beginning(service):
    service.start(**DYNAMIC)
    handle(service, 3, 3)
    assert service.process.stop() == 0
    service.sql("TRUNCATE effects, outrider.processed_events, outrider.inbox_positions")
    service.start(**DYNAMIC)
    assert service.reach_effects(3) == [0, 1, 2]


def test_an_operators_offset_is_obeyed_in_both_directions(service):
    service.start(**DYNAMIC)
    handle(service, 2, 2)
    for offset, expected in ((4, [0, 1, 4]), (3, [0, 1, 4, 3, 5, 6, 7])):
        assert service.process.stop() == 0
        service.send("", "", "")
        service.set_offset(offset)
        service.start(**DYNAMIC)
        assert service.reach_effects(len(expected)) == expected
    assert service.gaps() == []


def test_a_new_group_may_begin_at_the_end(service):
    service.send("", "")
    service.start(auto_offset_reset="latest", **DYNAMIC)
    service.reach_position(2)
    service.send("")
    assert service.reach_effects(1) == [2]


@pytest.mark.parametrize("offsets", ["kept", "dropped"])
def test_expired_records_are_a_gap_until_a_person_accepts_it(service, offsets):
    service.start(**DYNAMIC)
    handle(service, 2, 2)
    assert service.process.stop() == 0
    service.send(*[""] * 5)
    service.expire(5)
    if offsets == "dropped":
        kafka_wire.call(service.kafka.port, "DeleteGroups", 1, GroupsNames=[service.topic])
        assert service.committed() < 0
    for _again in range(2):
        service.start_with_metrics(**DYNAMIC)
        service.reach_health("EVENTS MAY BE MISSING")
        assert service.reach_effects(4) == [0, 1, 5, 6]
        assert service.process.stop() == 0
    assert service.gaps() == [(2, 4)]

    service.start_with_metrics(**DYNAMIC)
    service.reach(service.metrics, open_gaps=1)
    command = InboxLetters(service.postgres, service.database)
    told = command.run("gaps", code=3)
    assert "offsets 2 to 4" in told and "outrider republish" in told
    assert "outrider inbox gaps" in command.run("list")
    assert "no open gap has number 2" in command.run("accept", 2, code=64)
    assert "accepted gap 1" in command.run("accept", 1)
    assert "no open gaps" in command.run("gaps")
    service.reach_health()


@pytest.mark.parametrize(
    ("consumer", "count", "librdkafka"),
    [
        ("stopped", 40, "system"),
        ("stopped", 4, "system"),
        ("frozen", 40, "system"),
        pytest.param("running", 40, "system", marks=pytest.mark.full),
        pytest.param("frozen", 4, "system", marks=pytest.mark.full),
        pytest.param("frozen", 40, "shipped", marks=pytest.mark.full),
        pytest.param("frozen", 4, "shipped", marks=pytest.mark.full),
    ],
)
def test_a_topic_that_was_made_anew_is_read_from_its_beginning(
    service, consumer, count, librdkafka
):
    options = {"driver": driver_with_shipped_librdkafka()} if librdkafka == "shipped" else {}
    service.start_with_metrics(**options, **DYNAMIC)
    handle(service, 10, 10)
    if consumer == "stopped":
        assert service.process.stop() == 0
    elif consumer == "frozen":
        service.process.freeze()
    service.remake_topic()
    service.send(*[""] * count)
    if consumer == "stopped":
        service.start_with_metrics(**options, **DYNAMIC)
    elif consumer == "frozen":
        service.process.thaw()
    service.reach(service.metrics, remade_topics_total=1)
    effects = service.reach_effects(10 + count)
    # If all that takes only a moment, a running process may meet later records before it knows.
    assert (effects if consumer == "stopped" else sorted(effects)) == list(range(10 + count))
    assert service.gaps() == [(10, None)]


@EVERY_LIBRARY
def test_a_statement_that_a_pooler_keeps_across_a_migration_blames_no_event(service, library):
    """Each of the pooler's connections has it, and they are as many as an event has attempts."""
    service.sql("CREATE TABLE prices (cents int)")
    prepare = "PREPARE price AS SELECT cents FROM prices"
    use = (
        "DO $$ BEGIN IF NOT EXISTS (SELECT FROM pg_prepared_statements WHERE name = 'price')"
        f" THEN EXECUTE '{prepare}'; END IF; EXECUTE 'EXECUTE price'; END $$"
    )
    with PgBouncer(service.postgres) as pooler:
        pooled = f"{service.postgres.dsn(service.database)} port={pooler.port}"
        with contextlib.ExitStack() as stack:
            for _each in range(POOL_SIZE):
                client = stack.enter_context(contextlib.closing(psycopg2.connect(pooled)))
                client.cursor().execute(prepare)
                stack.callback(client.commit)
        service.sql("ALTER TABLE prices ALTER cents TYPE bigint")
        service.send(use, use, use)
        service.start(library=library, dsn=f"port={pooler.port}", table="", prepares="off")
        stats = service.reach(processed=3)
    assert (stats["failures"], service.effects()) == (0, [0, 1, 2])
    assert "cached plan" in service.process.log_text()


def test_of_several_hosts_it_takes_the_one_that_can_write(service):
    with PostgresCluster(dead_letters=False) as first:
        first.create_database(service.database)
        first.set("default_transaction_read_only", "on")
        service.send("")
        service.start(dsn=f"host=127.0.0.1,127.0.0.1 port={first.port},{service.postgres.port}")
        service.reach(processed=1)
