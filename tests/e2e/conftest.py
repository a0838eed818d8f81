"""Fixtures of the end-to-end and fault tests: one cluster and one broker that may be hurt."""

import contextlib

import pytest

from support.downloads import released
from support.clients.browser import Browser
from support.clients.kafka_admin import KafkaError
from support.servers.common_broker import CommonBroker
from support.servers.kafka_broker import BACK_SOON, KafkaBroker
from support.clients.open_transactions import abort_open_transactions
from support.servers.postgres_cluster import PostgresCluster
from support.servers.rabbitmq import RabbitNode
from support.rigs.published import InitRig
from support.rigs.relay import Relay
from support.rigs.rig import Rig, merged
from support.rigs.sink_rig import SinkRig
from support.rigs.timers import FIXTURE_TIMERS


@pytest.fixture(scope="session")
def _victim_postgres():
    with PostgresCluster(settings={"max_prepared_transactions": 5}, keeps_templates=True) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def _idle_closing_kafka():
    with KafkaBroker(settings={**BACK_SOON, "connections.max.idle.ms": "2000"}) as broker:
        yield broker


@pytest.fixture
def victim_postgres(_victim_postgres):
    """A running cluster that the test may stop, kill and reconfigure (ALTER SYSTEM is reset)."""
    _victim_postgres.start()
    yield _victim_postgres
    _victim_postgres.start()
    _victim_postgres.query("ALTER SYSTEM RESET ALL")
    _victim_postgres.reload()
    # A rig that is closed while its server is down leaves its slot. That would hold back the
    # catalog_xmin of all later slots, whose publications then look altered at a restart.
    left = "FROM pg_replication_slots WHERE NOT active"
    if _victim_postgres.observe(f"SELECT 1 {left}"):
        _victim_postgres.query(f"SELECT pg_drop_replication_slot(slot_name) {left}")


@pytest.fixture
def victim_kafka(request):
    """A running broker that the test may stop, kill and freeze.

    It is the broker of the fixture `kafka`, since a second one costs each worker a JVM. Tests that
    have the mark `idle_closing` or `full` get one that closes connections after two idle seconds.
    The other tests of a file that uses the common broker get that one, and may not harm it.
    """
    is_own = any(map(request.node.get_closest_marker, ("idle_closing", "full")))
    broker = request.getfixturevalue("_idle_closing_kafka" if is_own else "kafka")
    if isinstance(broker, CommonBroker):
        yield broker
        return
    broker.start()
    # Tests share the position topic, also those that kill a relay without this fixture.
    abort_open_transactions(broker)
    yield broker
    broker.thaw() if broker.running() else broker.start()
    abort_open_transactions(broker)
    # Each topic makes every metadata request dearer, and the recovery after a kill.
    with contextlib.suppress(KafkaError):
        if len(broker.topics()) > 20:
            broker.delete_all_topics(keep=["outrider.positions"])


@pytest.fixture
def reporting(monkeypatch):
    """For tests of what a missed row shows: a file without on_missed_rows gets `report`."""
    monkeypatch.setattr(Relay, "only_reports", True)


@pytest.fixture
def overtaking(monkeypatch):
    """For tests of how a refused event is told from others of its key, which then have to go on: a
    file without on_poison gets `dead_letter`."""
    monkeypatch.setattr(Relay, "overtakes", True)


@pytest.fixture
def _timers(request):
    return {} if request.node.get_closest_marker("default_timers") else FIXTURE_TIMERS


def _close_all(rigs):
    """In this order, and also those behind one whose last check fails."""
    with contextlib.ExitStack() as stack:
        for one in reversed(rigs):
            stack.callback(one.close)


@pytest.fixture
def rig(victim_postgres, victim_kafka, _timers):
    """Make rigs that are closed with the test: rig(plugin=…, over={…})."""
    made = []

    def make(over=None, **options):
        cluster = options.pop("cluster", victim_postgres)
        kafka = options.pop("kafka", victim_kafka)
        made.append(Rig(cluster, kafka, over=merged(_timers, over or {}), tell=True, **options))
        return made[-1]

    yield make
    _close_all(made)


@pytest.fixture
def init_rig(victim_postgres, victim_kafka):
    """Make InitRigs that are closed with the test: init_rig(sql, over={…})."""
    with contextlib.ExitStack() as stack:
        def make(sql, **options):
            return stack.enter_context(
                contextlib.closing(InitRig(victim_postgres, victim_kafka, sql, **options)))

        yield make


@pytest.fixture(params=[pytest.param(released.LATEST, marks=pytest.mark.full)])
def release():
    """The binary of the last release. Its parameter leaves each such test to ./dev test full."""
    return released.binary()


@pytest.fixture(scope="session")
def _rabbit():
    with RabbitNode(tls=True, settings={"max_message_size": 2**20}) as node:
        node.add_user("narrow", "narrow", write="^allowed.*")
        yield node


@pytest.fixture
def rabbit(_rabbit):
    """A running RabbitMQ that takes messages up to 1 MiB; use exchanges and queues of your own."""
    yield _rabbit.start()
    if _rabbit.running():
        _rabbit.thaw()


@pytest.fixture
def sink_rig(victim_postgres, _timers):
    """As rig, without Kafka: sink_rig(rabbit, plugin=…, over={…})."""
    made = []

    def make(destination, over=None, **options):
        cluster = options.pop("cluster", victim_postgres)
        over = merged(_timers, over or {})
        made.append(SinkRig(cluster, destination, over=over, tell=True, **options))
        return made[-1]

    yield make
    _close_all(made)


@pytest.fixture(scope="module")
def _browser():
    with Browser() as browser:
        yield browser


@pytest.fixture
def browser(_browser):
    """A page without memory of the test before."""
    _browser.open("about:blank")
    _browser.errors.clear()
    _browser.requests.clear()
    return _browser
