"""The order service of 0.5.0, unchanged, on today's headers: with its own tables and today's."""

import pathlib

import pytest

from support import cleanup
from support.clients.consumer import Consumer
from support.downloads import released
from support.packaging import order_service
from support.packaging.client_project import run
from support.process import start_server
from support.rigs.relay import ROOT, binary, environment, pipeline
from support.rigs.shipped_sql import run_file

EXAMPLE = "docs/examples/order-service"
TOPIC = "outbox.event.order"
DEAD_LETTERS = "mail-service.dead-letters"

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def files():
    """The folder with that release's example."""
    folder = cleanup.temporary_directory("outrider-released-example-")
    run("git", "archive", "-o", f"{folder}/files.tar", released.SIXTH, EXAMPLE, cwd=ROOT)
    run("tar", "xf", "files.tar", cwd=folder)
    return pathlib.Path(folder, EXAMPLE)


@pytest.fixture(scope="module")
def programs(files):
    return order_service.build(order_service.installed_headers(), source=files)


@pytest.fixture(params=["old", "new", "upgraded"])
def dsn(request, files, postgres, database):
    """Of the application's role, which has only the rights that init gives it."""
    role = f"shop_{database}"
    postgres.psql(
        f"{(files / 'schema.sql').read_text()}"
        f"CREATE ROLE {role} LOGIN; GRANT ALL ON orders, mails TO {role}",
        database,
    )
    run(
        binary() if request.param == "new" else released.binary(released.SIXTH),
        *("init", "--dsn", postgres.dsn(database), "--only", "outbox_table,emit,inbox", "--apply"),
        *("--payload-type", "bytea", "--set", "pipelines.0.outbox.columns.headers=headers"),
        *("--app-role", role),
        env=environment(),
    )
    run_file(postgres, database, "dead_letters.sql")
    if request.param == "upgraded":
        run_file(postgres, database, "inbox.sql")
    table = postgres.scalar("SELECT to_regclass('outrider.inbox_dead_letters')", dbname=database)
    assert (table is None) == (request.param == "old")
    return postgres.dsn(database, role)


@pytest.fixture
def topics(kafka):
    """The example has fixed names, and so has its consumer group, whose offsets go with them."""
    kafka.delete_all_topics()
    kafka.create_topics(TOPIC, DEAD_LETTERS, partitions=1)
    yield
    kafka.delete_all_topics()


def test_it_passes_its_own_tests(programs, dsn):
    assert run(programs / "service_test", dsn) == "all tests passed\n"


@pytest.mark.usefixtures("topics")
def test_it_stores_each_mail_and_sends_a_bad_event_to_its_topic(
    programs, dsn, postgres, database, kafka, relay_factory, tmp_path
):
    brokers = kafka.bootstrap_servers
    route = {"by": "aggregate_type"}
    relay_factory(pipeline(postgres.dsn(database), brokers, slot=database, route=route)).start()
    events = run(programs / "order_service", dsn, input="place 17 anna@example.com 4990\n").split()
    emit = r"SELECT outrider.emit_bytes('OrderPlaced', '17', '\xff', NULL, 'order')::text"
    poison = postgres.scalar(emit, dbname=database)
    events += run(programs / "order_service", dsn, input="ship 17\n").split()

    def mails():
        assert service.poll() is None, (tmp_path / "log").read_text()
        rows = postgres.query("SELECT event_id FROM mails ORDER BY number", dbname=database)
        return [event for (event,) in rows]

    command = [str(programs / "mail_service"), "consume", dsn, brokers]
    service = start_server(command, tmp_path / "log")
    try:
        cleanup.wait_until(lambda: len(mails()) >= len(events), 60, "the mails")
        assert mails() == events
    finally:
        service.terminate()
    assert service.wait(30) == 0
    assert [each.header("id").decode() for each in Consumer(brokers).read(DEAD_LETTERS)] == [poison]
