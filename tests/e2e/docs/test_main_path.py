"""The pages Setting up, Writing and consuming, and Running, followed in order by one reader.

The test types every shell block, and puts each piece of YAML where its page says. The logins to
Kafka need a broker of their own, so only the full run has them.
"""

import contextlib
import shutil
from pathlib import Path

import pytest
import yaml

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.downloads import promtool, shipped_librdkafka
from support.rigs.quickstart import Terminal, blocks, first_terminal
from support.rigs.reader import Reader
from support.rigs.relay import ROOT
from support.servers.certificates import Authority, put_in_place
from support.servers.postgres_cluster import PostgresCluster
from support.servers.secure_kafka import SecureKafka

SETTING_UP = "docs/manual/setting-up.md"
WRITING = "docs/manual/writing-and-consuming.md"
RUNNING = "docs/manual/running.md"
TOOLS = ("install",)


@pytest.fixture
def database():
    """A server that offers TLS, and the certificate of its authority."""
    authority = Authority()
    with PostgresCluster(auth="scram-sha-256", dead_letters=False, start=False) as cluster:
        data = Path(cluster.data_dir)
        issued = authority.issue("server", cluster.host)
        for source, name in zip(issued, ("server.crt", "server.key"), strict=True):
            put_in_place(source, str(data / name))
            shutil.chown(data / name, data.stat().st_uid)
        cluster.append_settings({"ssl": "on"})
        cluster.start()
        cluster.create_database("shop")
        cluster.create_database("emails")
        cluster.psql("CREATE ROLE app; CREATE TABLE orders (id int, state text)", "shop")
        cluster.psql("GRANT SELECT, UPDATE ON orders TO app", "shop")
        yield cluster, authority.path


@pytest.fixture(params=["plain", pytest.param("scram", marks=pytest.mark.full)])
def broker(request):
    """A broker, and the arguments with which a Terminal logs in to it."""
    if request.param == "plain":
        yield request.getfixturevalue("kafka"), {}
        return
    env = {"LD_LIBRARY_PATH": str(shipped_librdkafka.for_every_program())}
    with SecureKafka() as kafka:
        yield kafka, {"login": kafka.login("SCRAM-SHA-512"), "env": env}


def piece(page, heading):
    return yaml.safe_load(blocks(page, heading, "yaml")[0])


def edit(terminal, pipeline):
    path = Path(terminal.folder, "outrider.yaml")
    config = yaml.safe_load(path.read_text())
    config["pipelines"][0] |= pipeline
    path.write_text(yaml.safe_dump(config, width=200))


def without_root(terminal):
    """The files of the service go to the reader's own folder, and systemd is left out."""
    return {
        "sudo systemctl": ":",
        "journalctl": ":",
        "sudo ": "",
        "-g outrider ": "",
        "/etc/outrider": terminal.folder,
    }


def write_and_consume(reader, cluster, consumer):
    terminal = reader.terminal
    (event,) = blocks(WRITING, "Writing an event", "sql")
    cluster.psql("SET ROLE app; " + event.replace("OrderPaid", terminal.event_type), "shop")
    (record,) = consumer.read_until(terminal.topic, 1)
    assert (record.key, record.header("tenant")) == (b"17", b"acme")
    reader.repeat("Start the relay")  # The last block there verifies the table.

    edit(terminal, piece(WRITING, "Routing by aggregate"))
    kind = terminal.event_type.lower()
    ours = {"'order'": f"'{kind}'", "event.order": f"event.{kind}"}
    reader.run("Routing by aggregate", replace=ours)
    records = consumer.read_until(f"outbox.event.{kind}", 2)
    types = [each.header("outrider.event_type").decode() for each in records]
    assert types == [terminal.event_type, "OrderPaid"]

    reader.run("Processing each event once")
    (work,) = blocks(WRITING, "Processing each event once", "sql")
    cluster.psql(f"SET ROLE app; {work} {work}", "emails")
    assert cluster.scalar("SELECT count(*) FROM outrider.processed_events", dbname="emails") == 1
    return kind


def turn_on_the_clean_up(reader, cluster, consumer, kind):
    edit(reader.terminal, piece(RUNNING, "Clean-up"))
    old = "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, created_at)"
    cluster.psql(f"{old} VALUES ('{kind}', '17', 'Old', now() - interval '8 days')", "shop")
    # The reload then stores the row's receipt, so the clean-up's first round can delete it.
    consumer.read_until(f"outbox.event.{kind}", 3)
    reader.run("Clean-up")
    rows = "SELECT event_type = 'Old' FROM outbox"
    wait_until(lambda: cluster.query(rows, dbname="shop") == [(False,)] * 3, 90, "the clean-up")


def check_the_scrape_configuration(reader, tmp_path):
    """The relay of the test stays on loopback, so the page's address is only checked."""
    listen = piece(RUNNING, "Alerts")["http"]["listen"]
    code, output = reader.type(f"outrider check-config -c outrider.yaml --set http.listen={listen}")
    assert code == 0, output
    rules = str(Path(ROOT, "monitoring/prometheus"))
    config = tmp_path / "prometheus.yml"
    config.write_text(blocks(RUNNING, "Alerts", "yaml")[1].replace("/etc/prometheus", rules))
    checked = promtool.run("check", "config", config)
    assert checked.returncode == 0 and "rules found" in checked.stdout, checked.stdout


def test_a_reader_reaches_a_pair_with_clean_up_and_alerts(database, broker, tmp_path):
    (cluster, authority), (kafka, login) = database, broker
    first, second = (Terminal(cluster, kafka, TOOLS, database_ca=authority, **login) for _ in "ab")
    consumer = Consumer(kafka.bootstrap_servers)
    with Reader(first, SETTING_UP, WRITING, RUNNING) as reader, contextlib.ExitStack() as standby:
        reader.excuse("Install Outrider", "test_packaging.py builds and installs the package")
        reader.run("Prepare PostgreSQL")
        first.save_configuration(*blocks(SETTING_UP, "Write the configuration", "yaml"))
        reader.run("Prepare the database")
        with reader.start("Start the relay", tmp_path / "first.log"):
            reader.repeat("Start the relay")
            kind = write_and_consume(reader, cluster, consumer)
            turn_on_the_clean_up(reader, cluster, consumer, kind)

            reader.terminal = second
            shutil.copy(Path(first.folder, "outrider.yaml"), second.folder)
            reader.run("The service", replace=without_root(second))
            assert reader.type("set -a; . ./shop.env") == (0, "")
            service = "set -a; . ./shop.env; outrider run -c outrider.yaml"
            standby.enter_context(first_terminal(second, service, tmp_path / "second.log"))
            reader.repeat("A standby")
            reader.terminal = first
            reader.repeat("A standby")
            reader.terminal = second
        second.wait_for_status("ready, streaming")
        last = f"SELECT outrider.emit('Last', 17, '{{}}', aggregate_type => '{kind}')"
        cluster.psql(last, "shop")
        records = consumer.read_until(f"outbox.event.{kind}", 4)
        assert [each.header("outrider.event_type") for each in records[2:]] == [b"Old", b"Last"]
        check_the_scrape_configuration(reader, tmp_path)
