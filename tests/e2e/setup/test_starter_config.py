"""`init --write-config`: a file that runs as it is, holds no password and replaces no other."""

import json
import subprocess

import pytest

from support import cleanup
from support.rigs.relay import binary, environment

WRITE = ["--write-config", "outrider.yaml"]


@pytest.mark.parametrize(
    "folder", ["a b: #c 'ü'", "long" * 30, "${config_name}"], ids=["odd", "long", "reference"]
)
def test_the_file_runs_whatever_the_names_are(
    postgres, make_database, run_init, kafka, consumer, topic, unique, tmp_path, folder
):
    name = "No: #'\"\\ ${env:HOME} ü"
    database = make_database(name)
    table = '"No: [x]"."a, #\'b"'
    quoted = name.replace("\\", "\\\\").replace("'", "\\'")
    dsn = f"{postgres.dsn()} dbname='{quoted}' password=hunter2"
    (tmp_path / folder).mkdir()
    file = str(tmp_path / folder / "my relay.yaml")
    home = {"HOME": cleanup.temporary_directory("outrider-home-")}
    run_init(
        *("--dsn", dsn.replace("${", "$${"), "--apply", "--write-config", file),
        *("--role", name, "--table", table, "--slot", f"starter_{unique}"),
        *("--bootstrap-servers", kafka.bootstrap_servers, "--set", "http.listen="),
        *("--set", f"pipelines.0.route.topic={topic}"),
        *("--set", "pipelines.0.kafka.properties.linger.ms=1"),
        env=home,
    )
    with open(file, encoding="utf-8") as written:
        text = written.read()
    assert "hunter2" not in text and "password=${env:RELAY_PASSWORD}" in text
    assert 'linger.ms: "1"' in text

    relay = subprocess.Popen(
        [binary(), "run", "-c", file],
        env={**environment(), "RELAY_PASSWORD": "x"},
        preexec_fn=cleanup.child_setup(),
    )
    try:
        with subprocess.Popen(
            [postgres._tool("psql"), "-Xq", dsn], stdin=subprocess.PIPE, text=True
        ) as psql:
            psql.communicate(
                f"INSERT INTO {table} (aggregate_type, aggregate_id, event_type)"
                " VALUES ('a', '17', 'e')"
            )
        assert [record.key for record in consumer.read_until(topic, 1, 90)] == [b"17"]
        status = subprocess.check_output(
            [binary(), "status", "--json", "-c", file], env=environment()
        )
        assert str(relay.pid) in json.dumps(json.loads(status))
        assert postgres.query(
            "SELECT DISTINCT usename FROM pg_stat_activity"
            " WHERE datname = %s AND backend_type = 'walsender'",
            (database,),
        ) == [(name,)]
    finally:
        relay.terminate()
        relay.wait(60)


def test_a_file_is_never_overwritten(postgres, make_database, run_init, tmp_path):
    database = make_database("starter")
    flags = ["--dsn", postgres.dsn(database), "--role", "starter", "--slot", "starter", *WRITE]
    file = tmp_path / "outrider.yaml"
    file.write_text("mine")
    assert "is not overwritten" in run_init(*flags, "--apply", code=78).stderr
    assert file.read_text() == "mine"
    file.unlink()
    file.symlink_to(tmp_path / "elsewhere")
    run_init(*flags, "--apply", code=78)
    assert not (tmp_path / "elsewhere").exists()
    assert postgres.scalar("SELECT to_regclass('outbox')", dbname=database) is None

    file.unlink()
    # The variable may name the file before it exists; what is printed stays a script.
    script = run_init(*flags, env={"OUTRIDER_CONFIG": str(file)}).stdout
    postgres.psql(script, database)
    text = file.read_text()
    again = run_init(*flags, "--apply").stdout
    assert again.startswith("init adds nothing") and len(again.splitlines()) == 1
    assert file.read_text() == text


@pytest.mark.parametrize(
    "flags, told",
    [
        (["--set", "pipelines.0.kafka.properties.sasl.password=hunter2"], "${env:NAME}"),
        (["--set", "pipelines.0.dead_letters.dsn=dbname=a password=hunter2"], "${env:NAME}"),
        (["--set", "http.token=hunter2"], "${env:NAME}"),
        (["--bootstrap-servers", "a b"], "--bootstrap-servers: "),
        (["--app-role", "nobody_yet"], "no configuration was written"),
    ],
)
def test_a_refusal_leaves_no_file(postgres, database, run_init, tmp_path, flags, told):
    refused = run_init("--dsn", postgres.dsn(database), "--apply", *WRITE, *flags, code=78)
    assert told in refused.stderr and "hunter2" not in refused.stderr
    assert "written" not in refused.stdout
    assert not list(tmp_path.iterdir())


def test_the_file_takes_the_messages_whose_function_is_installed(
    postgres, database, run_init, tmp_path
):
    flags = ["--dsn", postgres.dsn(database), "--with", "messages"]
    assert "skipped for good" in run_init(*flags, code=78).stderr
    assert run_init(*flags, *WRITE).stderr == ""
    assert "prefixes: [outrider]" in (tmp_path / "outrider.yaml").read_text().replace('"', "")


def test_a_slot_of_another_database_is_refused_before_anything_is_made(
    postgres, make_database, run_init, unique
):
    first, second = make_database("starter_first"), make_database("starter_second")
    flags = ["--apply", "--role", "", "--slot", f"taken_{unique}"]
    run_init("--dsn", postgres.dsn(first), *flags)
    assert "another database" in run_init("--dsn", postgres.dsn(second), *flags, code=78).stderr
    assert postgres.scalar("SELECT to_regclass('outbox')", dbname=second) is None
