"""Fixtures shared by all Python tests: a broker and a cluster for each worker, topics by test.

Servers that a test may stop or kill are in e2e/conftest.py.
"""

import collections
import gc
import math
import os
import shutil
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

from support import file_times, suites  # noqa: E402
from support.admission import pytest_runtest_protocol  # noqa: E402, F401
from support.interrupts import pytest_sessionfinish  # noqa: E402, F401
from support.downloads.aws_tools import no_identity  # noqa: E402
from support.clients.consumer import Consumer  # noqa: E402
from support.unique_numbers import unique_numbers  # noqa: E402
from support.servers import common_broker, newest_postgres  # noqa: E402
from support.servers.elasticmq import process_elasticmq  # noqa: E402
from support.servers.kafka_broker import process_broker  # noqa: E402
from support.servers.postgres_cluster import PostgresCluster  # noqa: E402
from support.rigs.relay import Relay  # noqa: E402

_numbers = unique_numbers(1)


def _keep_away_from_aws():
    """No process of a test finds the machine's AWS identity or asks its metadata service."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(no_identity())


def pytest_configure(config):
    """Servers keep their data in memory where there is plenty, which spares the file system."""
    _keep_away_from_aws()
    needed = 8 * 2**30
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    if (os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free >= needed
            and memory >= 2 * needed):
        os.environ.setdefault("TEST_SERVER_DIR", "/dev/shm")
    if config.option.xmlpath:
        config.pluginmanager.register(file_times.Recorder(config.option.xmlpath))


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes():
    common_broker.start_for_workers()


def pytest_ignore_collect(collection_path, config):
    """Each worker imports every file that is collected, and ./dev test needs a sixth of them."""
    is_test = collection_path.name.startswith(("test_", "prove_"))
    if is_test and config.option.markexpr.startswith("suite"):
        return collection_path.name not in suites.files() or None
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if item.path.name.startswith("prove_"):
            item.add_marker("proof")
        if mark := suites.mark_of(item):
            item.add_marker(mark)
        if suites.is_placed("alone", item.path, item.originalname):
            item.add_marker("alone")
        if any(module in item.name for module in newest_postgres.LACKING):
            item.add_marker(pytest.mark.skip("this PostgreSQL lacks a module that the test needs"))
    for item in suites.spare_among(items):
        item.add_marker("spare")
    _put_long_files_first(items)
    # Last, so that a worker can stop its own broker for good.
    items.sort(key=lambda item: suites.is_placed("common broker", item.path))


def _put_long_files_first(items):
    """A long file at the end would leave the other workers idle.

    Proofs are long, and the number of tests tells of the other files. That order ends within a few
    percent of the one by measured times, and needs no list.
    """
    counts = collections.Counter(one.path for one in items if not one.get_closest_marker("spare"))

    def length(item):
        return math.inf if item.get_closest_marker("proof") else counts[item.path]

    items.sort(key=length, reverse=True)


def pytest_collection_finish():
    """The collected modules live to the end, so the garbage collector need not visit them."""
    gc.freeze()


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """A file's tests share fixtures and stay on one worker."""
    from xdist.scheduler import LoadFileScheduling

    return LoadFileScheduling(config, log)


@pytest.fixture
def short():
    """The argument of a proof's prove(short)."""
    return True


@pytest.fixture(scope="module")
def kafka(request):
    """The worker's broker, or the common one if the file is listed; use topics of your own."""
    if suites.is_placed("common broker", request.path):
        with common_broker.borrowed() as broker:
            yield broker
    else:
        yield process_broker()


@pytest.fixture(scope="session")
def elasticmq():
    """A server with SQS's interface that lives as long as the session; use queues of your own."""
    return process_elasticmq()


@pytest.fixture(scope="session")
def postgres():
    """A cluster that lives as long as the session; use the fixture database."""
    with PostgresCluster(dead_letters=False) as cluster:
        yield cluster


@pytest.fixture
def database(postgres):
    """Name of a fresh database of the session's cluster; slots in it are dropped afterwards."""
    name = f"test_{next(_numbers)}"
    postgres.create_database(name)
    yield name
    postgres.query("SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots"
                   " WHERE database = %s AND active", (name,))
    for (slot,) in postgres.query(
            "SELECT slot_name FROM pg_replication_slots WHERE database = %s", (name,)):
        _drop_slot(postgres, slot)
    postgres.drop_database(name)


def _drop_slot(postgres, slot):
    from support.cleanup import wait_until
    wait_until(lambda: not postgres.slot(slot)["active"], 10, f"slot {slot} to be free")
    postgres.query("SELECT pg_drop_replication_slot(%s)", (slot,))


@pytest.fixture
def topic():
    """A topic name no other test has."""
    return f"topic-{os.getpid()}-{next(_numbers)}"


@pytest.fixture
def unique():
    """A small number no other test of this run has, for slot and other names."""
    return next(_numbers)


@pytest.fixture
def consumer(kafka):
    return Consumer(kafka.bootstrap_servers)


@pytest.fixture
def relay_factory():
    """Make relays that are ended with the test: relay_factory(pipeline(...), …)."""
    made = []

    def make(*pipelines, **options):
        relay = Relay(*pipelines, **options)
        made.append(relay)
        return relay

    yield make
    for relay in made:
        relay.close()
