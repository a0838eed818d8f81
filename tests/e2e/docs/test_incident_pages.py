"""The last three pages of the main path, followed in order after the README's quickstart."""

import contextlib
import pathlib
import subprocess

import yaml

from support.cleanup import wait_until
from support.rigs.quickstart import Terminal, blocks, first_terminal, quickstart_blocks
from support.rigs.reader import Reader
from support.rigs.relay import EXIT_FATAL
from support.servers.kafka_broker import fetch_libs
from support.servers.postgres_cluster import PostgresCluster

DEAD_LETTERS = "docs/manual/dead-letters.md"
MISSING_EVENTS = "docs/manual/missing-events.md"
TROUBLESHOOTING = "docs/manual/troubleshooting.md"
NEEDS_APPLY, DECISION = 2, 3


def configure_kafka(terminal, settings):
    path = pathlib.Path(terminal.folder, "outrider.yaml")
    configuration = yaml.safe_load(path.read_text())
    configuration["pipelines"][0]["kafka"].update(settings)
    path.write_text(yaml.safe_dump(configuration))


def retry_a_dead_letter(reader):
    reader.run("Dead letters")
    reader.repeat("Finding a dead letter")
    reader.run("Finding a dead letter")
    (larger,) = blocks(DEAD_LETTERS, "Fixing the cause", "yaml")
    configure_kafka(reader.terminal, yaml.safe_load(larger)["kafka"])
    alter_topic = reader.excuse("Fixing the cause", "run below, by a user who may read the build")
    # The page's example routes by aggregate, and the README's file by event type.
    alter_topic = alter_topic.replace("outbox.event.order", reader.terminal.topic)
    run_kafka_configs(reader.terminal.ours(alter_topic))
    reader.run("Fixing the cause")
    reader.repeat("Retrying and discarding")


def run_kafka_configs(command):
    """Runs the class behind Kafka's script, since the tests download only its libraries."""
    script, *arguments = command.replace("\\\n", " ").split()
    assert script == "kafka-configs.sh"
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{fetch_libs()}/*"]
    subprocess.run([*java, "kafka.admin.ConfigCommand", *arguments], check=True, timeout=120)


def wait_for_free_slot(cluster):
    """The test is quicker than a reader, and a slot that is still in use cannot be dropped."""
    is_free = "SELECT NOT active FROM pg_replication_slots"
    wait_until(lambda: cluster.scalar(is_free), 30, "the slot to be free")


@contextlib.contextmanager
def repaired_by_hand(reader, log):
    """The relay runs on within the context."""
    reader.run("Rehearsing the incident", code=EXIT_FATAL)
    reader.run("Find out what has happened", code=EXIT_FATAL)
    reader.run("Repair it", code=NEEDS_APPLY)
    reader.run("Repair it", code=DECISION)
    with reader.start("Repair it", log):
        reader.repeat("Gaps")
        reader.run("Gaps")
        reader.run("Gaps")
        yield


def troubleshoot(reader):
    terminal = reader.terminal
    reader.run("An event has not arrived")
    assert "outrider" in reader.run("Disk full")

    configure_kafka(terminal, {"topics": {"create": False}})
    without_topic = f"{terminal.event_type}Paid"
    emit = f"SELECT outrider.emit('{without_topic}', 17, '{{}}')"
    code, output = reader.type(f'outrider reload -c outrider.yaml; psql "$ADMIN" -c "{emit}"')
    assert code == 0, output
    reader.repeat("Troubleshooting", replace={"OrderPaid": without_topic})


def test_a_reader_retries_a_dead_letter_and_repairs_a_lost_slot(kafka, consumer, tmp_path):
    set_up, first_event, _read = quickstart_blocks()
    variables = set_up.partition("outrider init")[0]
    with PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster:
        cluster.create_database("shop")
        terminal = Terminal(cluster, kafka)
        terminal.save_configuration()
        with Reader(terminal, DEAD_LETTERS, MISSING_EVENTS, TROUBLESHOOTING) as reader:
            reader.type(variables)
            with first_terminal(terminal, set_up, tmp_path / "first.log"):
                terminal.wait_for_status("ready, streaming")
                reader.type(first_event)
                retry_a_dead_letter(reader)
                reader.run("Rehearsing the incident")
                consumer.read_until(terminal.topic, 3)
            wait_for_free_slot(cluster)
            with repaired_by_hand(reader, tmp_path / "second.log"):
                troubleshoot(reader)
    keys = sorted(record.key for record in consumer.read_until(terminal.topic, 5))
    assert keys == [b"17", b"31", b"41", b"42", b"43"]
