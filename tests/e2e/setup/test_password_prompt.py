"""Commands that take an administrator's --dsn ask for its password, or say how to give it."""

import subprocess

import pytest

from support.clients.keyboard import Keyboard
from support.rigs.relay import binary, environment
from support.servers.postgres_cluster import PostgresCluster

PASSWORD = "it's a \\ ${env:HOME} hunter2"
PROMPT = "Password for .*user=admin: "


@pytest.fixture(scope="module")
def cluster():
    with PostgresCluster(auth="scram-sha-256", dead_letters=False) as made:
        made.query("CREATE ROLE admin SUPERUSER LOGIN PASSWORD %s", (PASSWORD,))
        yield made


@pytest.fixture
def command(cluster, tmp_path):
    """command(name, *flags) gives the words and options of a process that knows no password."""
    variables = {**environment(), "PGPASSFILE": str(tmp_path / "none"), "PGPASSWORD": ""}

    def make(name, *flags):
        if name == "take-over":
            options = (
                "name=shop",
                f"source.dsn={cluster.dsn()}",
                "kafka.bootstrap_servers=127.0.0.1:1",
            )
            flags += tuple(f"--set=pipelines.0.{each}" for each in options)
        dsn = f"postgresql://admin@{cluster.host}:{cluster.port}/postgres"
        return [binary(), name, "--dsn", dsn, *flags], {"env": variables, "cwd": tmp_path}

    return make


def test_init_and_teardown_ask_once_and_neither_show_nor_store_the_answer(
    cluster, command, tmp_path
):
    for flags, has_slot in [
        ("init --apply --write-config o.yaml", True),
        ("teardown --yes", False),
    ]:
        words, options = command(*flags.split())
        with Keyboard(words, **options) as terminal:
            terminal.expect(PROMPT)
            terminal.type(PASSWORD + "\n")
            assert terminal.exit_code() == 0, terminal.screen
            assert "hunter2" not in terminal.screen and terminal.echoes()
        assert (cluster.slot("outrider") is not None) == has_slot
    assert "hunter2" not in (tmp_path / "o.yaml").read_text()


@pytest.mark.parametrize(
    "name, keys, told",
    [
        ("init", "wrong\n", "check the password"),
        ("init", "\n", "none was entered"),
        ("init", "half\x03", "none was entered"),
        ("init", "\x04", "none was entered"),
        ("take-over", "wrong\n", "check the password"),
        ("demo", "wrong\n", "password authentication failed"),
    ],
)
def test_a_wrong_or_abandoned_answer_ends_the_command(command, name, keys, told):
    words, options = command(name)
    with Keyboard(words, **options) as terminal:
        terminal.expect(PROMPT)
        terminal.type(keys)
        terminal.expect(told)
        assert terminal.exit_code() == (1 if name == "demo" else 78)
        assert terminal.echoes() and "source.dsn" not in terminal.screen


@pytest.mark.parametrize("name", ["init", "teardown", "take-over", "demo"])
def test_without_a_terminal_the_hint_says_where_the_password_goes(command, name):
    words, options = command(name)
    done = subprocess.run(
        words, input="", capture_output=True, text=True, timeout=120, check=False, **options
    )
    assert done.returncode == (1 if name == "demo" else 78), done.stderr
    assert "PGPASSWORD" in done.stderr and "source.dsn" not in done.stderr
