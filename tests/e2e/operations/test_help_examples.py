"""Every command's help has an example, and the examples work when they are typed into a shell."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.clients.inbox_letters import InboxLetters
from support.rigs.help_texts import all_commands, commands_in, examples_in, help_text
from support.rigs.relay import EXIT_CONFIGURATION, binary, environment
from support.servers.postgres_cluster import PostgresCluster

PATIENCE_S = 120
EVENT_ID = "0198c5f2-7a3e-7c41-9b6d-2f4e8a1d5c07"
#: These need no server.
OFFLINE = ("sql", "options", "completion", "man")
#: About 30 kB that do not compress.
LARGE = "(SELECT jsonb_agg(md5(random()::text)) FROM generate_series(1, 1000))"


def test_the_help_leads_with_the_everyday_commands():
    everyday = ["init", "doctor", "run", "status", "dead-letters", "repair"]
    assert commands_in(help_text())[: len(everyday)] == everyday


def test_each_command_has_an_example_and_none_of_the_parsers_notes():
    commands = list(all_commands())
    assert ("dead-letters", "retry") in commands
    for words in commands:
        text = help_text(*words)
        examples = examples_in(text)
        assert examples, words
        assert all(each.split()[1 : len(words) + 1] == list(words) for each in examples), words
        assert "Excludes:" not in text and "Needs:" not in text, words


def test_the_generators_of_our_pages_are_not_advertised():
    for words in (["--help"], ["man"], ["completion", "bash"]):
        assert "metrics-docs" not in subprocess.check_output([binary(), *words], text=True).replace(
            "\\-", "-"
        )
    assert subprocess.check_output([binary(), "metrics-docs"], text=True).startswith("# Metrics")


class Shell:
    """Types the examples, with our servers in place of those that they name."""

    def __init__(self, cluster, kafka, topic):
        self.folder = pathlib.Path(cleanup.temporary_directory("outrider-examples-"))
        (self.folder / "outrider").symlink_to(binary())
        self.typed = set()
        self._addresses = {
            "host=db.internal": f"host={cluster.host} port={cluster.port}",
            "kafka.internal:9092": kafka.bootstrap_servers,
        }
        self._environment = {
            **environment(),
            "PATH": f"{self.folder}:{os.environ['PATH']}",
            "RELAY_PASSWORD": "unused",
        }
        # init writes these to the file. The broker and the default port are shared with others.
        self.settings = {
            "OUTRIDER_HTTP__LISTEN": f"127.0.0.1:{cleanup.free_port()}",
            "OUTRIDER_ROUTE__TOPIC": topic,
            "OUTRIDER_DELIVERY__POSITION_TOPIC": f"{topic}.positions",
            "OUTRIDER_DEAD_LETTERS__ON_POISON": "park_key",
            # The relay would deliver the letters that the examples are about.
            "OUTRIDER_DEAD_LETTERS__AUTOMATIC_RETRY": "off",
            "OUTRIDER_CLEANUP__RETENTION_MS": "7d",
        }

    def start(self, line, variables=None, **options):
        self.typed.add(line)
        for written, ours in self._addresses.items():
            line = line.replace(written, ours)
        return subprocess.Popen(
            ["bash", "-o", "pipefail", "-c", line],
            cwd=self.folder,
            env={**self._environment, **(variables or {})},
            text=True,
            preexec_fn=cleanup.child_setup(),
            **options,
        )

    def run(self, line, code=0, variables=None):
        """Returns the output. A question is answered with yes."""
        keyboard_end, terminal_end = os.openpty()
        with open(keyboard_end, "wb", 0) as keyboard, open(terminal_end, "rb") as terminal:
            keyboard.write(b"yes\n")
            streams = {"stdin": terminal, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            shell = self.start(line, variables, **streams)
            output = shell.communicate(timeout=PATIENCE_S)[0]
        assert code in (None, shell.returncode), f"{line}\n{output}"
        return output

    def examples(self, command, **options):
        """Runs the examples of a command that have not been run, and returns their output."""
        lines = examples_in(help_text(*command.split()))
        return "".join(self.run(line, **options) for line in lines if line not in self.typed)

    def wait_for(self, command, words):
        line = f"outrider {command} -c outrider.yaml"
        wait_until(lambda: words in self.run(line, code=None), PATIENCE_S, words, 0.1)

    @contextlib.contextmanager
    def relay(self):
        (line,) = examples_in(help_text("run"))
        relay = self.start(line)
        try:
            self.wait_for("status", ": ready")
            yield
        finally:
            relay.send_signal(signal.SIGINT)
            assert relay.wait(PATIENCE_S) == 0


def emit(cluster, key, payload="'{}'"):
    cluster.query(f"SELECT outrider.emit('OrderPlaced', '{key}', {payload})", dbname="shop")


def handle_dead_letters(shell, cluster, kafka, topic):
    for key in ("order-15", "order-16", "order-17", "order-18"):
        emit(cluster, key, LARGE)
        shell.wait_for("dead-letters list", key)
    kafka.admin.alter_topic(topic, {"max.message.bytes": 1_000_000})
    for verb in ("list", "show", "discard", "release", "retry", "cancel"):
        shell.examples(f"dead-letters {verb}")
    assert cluster.scalar("SELECT count(*) FROM outrider.dead_letters", dbname="shop") == 0


def handle_an_inbox(shell, cluster):
    cluster.create_database("mail")
    cluster.query("CREATE ROLE mailer LOGIN")
    shell.run(f"outrider init --only inbox --app-role mailer --apply --dsn '{cluster.dsn('mail')}'")
    letters = InboxLetters(cluster, "mail")
    for key in (b"1", b"2", b"3"):
        letters.store(key=key)
    letters.sql(
        "INSERT INTO outrider.inbox_gaps (consumer, topic, partition, first_offset)"
        " VALUES ('emails', 'orders', 0, 7)"
    )
    for verb in ("list", "discard", "retry", "accept", "gaps"):
        shell.examples(f"inbox {verb}")
    assert letters.states() == {1: "due", 3: "due"}


def repair_a_lost_slot(shell, cluster):
    emit(cluster, "order-19")
    cluster.query("SELECT pg_drop_replication_slot('outrider')")
    plan, apply = examples_in(help_text("repair"))
    shell.run(plan, code=2)
    shell.run(apply)


def change_over_a_new_pipeline(shell, cluster):
    """After a lost slot, change-over would ask for a decision."""
    cluster.drop_database("shop")
    cluster.create_database("shop")
    shell.run(examples_in(help_text("init"))[-1], variables=shell.settings)
    file = shell.folder / "outrider.yaml"
    file.write_text(file.read_text().replace("    source:\n", "    source:\n      mode: polling\n"))
    shell.run(f"outrider init -c outrider.yaml --apply --dsn '{cluster.dsn('shop')}'")
    shell.examples("change-over")


def replace_debezium(shell, cluster):
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": cluster.host,
        "database.port": str(cluster.port),
        "database.user": cluster.superuser,
        "database.dbname": "connect",
        "plugin.name": "pgoutput",
        "topic.prefix": "shop",
        "table.include.list": "public.outbox",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    }
    (shell.folder / "connector.json").write_text(json.dumps({"name": "shop", "config": connector}))
    cluster.create_database("connect")
    cluster.psql(shell.run("outrider sql outbox_table_debezium"), "connect")
    cluster.query("CREATE PUBLICATION dbz_publication FOR TABLE outbox", dbname="connect")
    cluster.query(
        "SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')", None, "connect"
    )
    shell.examples("import-debezium")
    shell.run("outrider check-config -c imported.yaml")
    shell.examples("take-over")


def test_the_examples_work(kafka, consumer, topic):
    kafka.create_topics(topic, partitions=1, config={"max.message.bytes": 10_000})
    with PostgresCluster(dead_letters=False) as cluster:
        cluster.create_database("shop")
        shell = Shell(cluster, kafka, topic)
        shell.examples("init", variables=shell.settings)
        for command in (*OFFLINE, "check-config", "doctor"):
            shell.examples(command)
        with shell.relay():
            cluster.query(
                "INSERT INTO outbox (id, aggregate_type, aggregate_id, event_type, payload)"
                f" VALUES ('{EVENT_ID}', 'order', 'order-17', 'OrderPlaced', '{{}}')",
                dbname="shop",
            )
            shell.wait_for("tail --no-follow", "delivered")
            for command in ("status", "trace", "tail", "verify", "republish", "reload"):
                shell.examples(command)
            for command in ("pause", "resume", "restart", "gaps list", "cleanup"):
                shell.examples(command)
            handle_dead_letters(shell, cluster, kafka, topic)
            # These two reach the relay, which has nothing to give up.
            assert "cannot be skipped" in shell.examples("skip", code=EXIT_CONFIGURATION)
            assert "gap 1" in shell.examples("gaps accept", code=EXIT_CONFIGURATION)
            shell.examples("log-level")
        repair_a_lost_slot(shell, cluster)
        keys = [record.key.decode() for record in consumer.read_until(topic, 6, PATIENCE_S)]
        assert sorted(keys) == [f"order-{number}" for number in (15, 17, 17, 17, 18, 19)]
        for command in ("adopt", "teardown", "forget-position"):
            shell.examples(command)
        change_over_a_new_pipeline(shell, cluster)
        replace_debezium(shell, cluster)
        handle_an_inbox(shell, cluster)
    examples = {line for words in all_commands() for line in examples_in(help_text(*words))}
    assert examples - shell.typed == set(examples_in(help_text("demo")))


@pytest.mark.full
def test_the_example_of_the_demo_works():
    (line,) = examples_in(help_text("demo"))
    subprocess.run([binary(), *line.split()[1:]], env=environment(), timeout=600, check=True)
