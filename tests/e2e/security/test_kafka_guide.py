"""The topics and permissions of docs/guides/sinks/kafka.md are all that a relay needs."""

import subprocess

import pytest
import yaml

from support.clients.consumer import Consumer
from support.rigs.quickstart import PASSWORD, Terminal, blocks, first_terminal, quickstart_blocks
from support.servers.guarded_kafka import GuardedKafka
from support.servers.kafka_broker import fetch_libs
from support.servers.postgres_cluster import PostgresCluster

GUIDE = "docs/guides/sinks/kafka.md"


def grant_permissions(kafka, folder):
    """Runs the guide's commands on the broker's first port, where nobody has to log in."""
    (commands,) = blocks(GUIDE, "Permissions")
    tool = f"java -XX:TieredStopAtLevel=1 -cp '{fetch_libs()}/*' org.apache.kafka.tools.AclCommand"
    commands = commands.replace("kafka-acls.sh", tool)
    commands = commands.replace("kafka-1:9092", kafka.bootstrap_servers)
    (folder / "admin.properties").touch()
    subprocess.run(["bash", "-ec", commands], cwd=folder, timeout=120, check=True)


def configuration(kafka):
    """The README's, with the guide's topics, which one broker must be able to take."""
    config = yaml.safe_load(quickstart_blocks(language="yaml")[0])
    section = yaml.safe_load(blocks(GUIDE, "Topics", "yaml")[0])["kafka"]
    config["pipelines"][0]["kafka"] = section | kafka.client()
    return yaml.safe_dump(config, width=200)


@pytest.mark.full
def test_a_relay_with_only_the_guides_permissions_delivers_and_verifies(tmp_path):
    with (
        GuardedKafka(settings={"allow.everyone.if.no.acl.found": "false"}) as kafka,
        PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster,
    ):
        cluster.create_database("shop")
        grant_permissions(kafka, tmp_path)
        # A terminal that is given no broker keeps the default name of the position topic.
        terminal = Terminal(cluster, None)
        terminal.save_configuration(configuration(kafka))
        first, second, _read = quickstart_blocks()
        with first_terminal(terminal, first, tmp_path / "log"):
            terminal.wait_for_status("ready, streaming")
            logged_in = f"export RELAY_PASSWORD='{PASSWORD}'\n"
            terminal.run(logged_in + blocks(GUIDE, "Checking the set-up")[0])
            terminal.run(second)
            Consumer(kafka.bootstrap_servers).read_until(terminal.topic, 1, 120)
            terminal.run(logged_in + "outrider verify -c outrider.yaml")
