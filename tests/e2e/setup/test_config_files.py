"""Files past their limits are refused at once and by name; a reference may name any variable."""

import json
import subprocess

import pytest

from support.rigs.relay import EXIT_CONFIGURATION, binary, environment

MIB = 1 << 20
PIPELINE = """version: 1
pipelines:
  - name: orders
    source: {dsn: "host=127.0.0.1 port=1 password=%s"}
    kafka: {bootstrap_servers: "127.0.0.1:1"}
"""
CONNECTOR = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
    "database.port": "1",
    "database.user": "relay",
    "database.dbname": "shop",
    "topic.prefix": "shop",
    "plugin.name": "pgoutput",
    "transforms": "outbox",
    "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
}
IMPORT = ("import-debezium", "--bootstrap-servers", "127.0.0.1:1", "--table", "public.outbox")
MANY_KEYS = {f"key{n}": "" for n in range(40_000)}


def properties(settings):
    return "".join(f"{key}={value}\n" for key, value in settings.items())


def run(path, words, **variables):
    """(exit code, output) of outrider with the file as its last argument."""
    done = subprocess.run(
        [binary(), *words, str(path)],
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
        env={**environment(), **variables},
    )
    return done.returncode, done.stderr + done.stdout


def assert_refused(path, words, wanted):
    code, output = run(path, words)
    assert code == EXIT_CONFIGURATION, output[:2000]
    assert str(path) in output and wanted in output, output[:2000]


YAML = {
    "aliases": (f"a: &a {'x' * 100_000}\nb: [{'*a,' * 2_000}]\n", "with its aliases expanded"),
    "anchors": (
        f"a: &a {'x' * 500_000}\nb: {''.join(f'&n{n} [' for n in range(20))}{'*a,' * 9}{']' * 20}",
        "with its aliases expanded",
    ),
    "depth": ("version: " + "[" * 5_000, "nested more than 32 levels"),
    "depth-by-aliases": (
        "a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(40)),
        "nested more than 32 levels",
    ),
    "brackets": ("[" * (MIB - 1), "more than 200000 brackets"),
    "size": ("#" * (MIB + 1), "larger than 1048576 bytes"),
    "pipelines": (f"version: 1\npipelines: [{'{},' * 1_001}]", "more than 1000 pipelines"),
    "references": (PIPELINE % ("${env:A}" * 33), "more than 32 references"),
    "references-in-a-map": (
        PIPELINE.replace('1"}\n', '1", properties: %s}\n')
        % ("x", json.dumps({f"p{n}": "${env:A}" for n in range(33)})),
        "more than 32 references",
    ),
    "open-references": (PIPELINE % ("${" * 190_000), "a valid reference"),
}


@pytest.mark.parametrize("case", YAML)
def test_a_configuration_past_a_limit_is_refused(tmp_path, case):
    text, wanted = YAML[case]
    path = tmp_path / "outrider.yaml"
    path.write_text(text)
    assert_refused(path, ("check-config", "-c"), wanted)


@pytest.mark.parametrize(
    ("old", "new", "wanted"),
    [("  - ", "\t- ", "a tab"), (": 1", ":\u00a01", "no-break space")],
)
def test_an_invisible_mistake_is_named(tmp_path, old, new, wanted):
    path = tmp_path / "outrider.yaml"
    path.write_bytes((PIPELINE % "x").replace(old, new).encode())
    assert_refused(path, ("check-config", "-c"), wanted)


def test_booleans_may_be_spelled_as_in_python(tmp_path):
    path = tmp_path / "outrider.yaml"
    flags = "create_slot: True, create_publication: FALSE, dsn"
    path.write_text((PIPELINE % "x").replace("dsn", flags))
    code, output = run(path, ("check-config", "--print", "-c"))
    assert code == 0 and "create_slot: true" in output and "create_publication: false" in output


CONNECTORS = {
    "size": (properties(CONNECTOR) + "#" * MIB, "larger than 1048576 bytes"),
    "depth": ('{"config": {"a": ' + "[" * 100_000, "nested too deeply"),
    "json-keys": (json.dumps({**CONNECTOR, **MANY_KEYS}), "more than 1000 keys"),
    "property-keys": (properties({**CONNECTOR, **MANY_KEYS}), "more than 1000 keys"),
}


@pytest.mark.parametrize("case", CONNECTORS)
def test_a_connector_past_a_limit_is_refused(tmp_path, case):
    text, wanted = CONNECTORS[case]
    path = tmp_path / "connector"
    path.write_text(text)
    assert_refused(path, IMPORT, wanted)


def test_references_cannot_expand_a_connector_past_its_limit(tmp_path):
    secret, path = tmp_path / "secret", tmp_path / "connector"
    secret.write_text("x" * 600_000)
    path.write_text(properties({**CONNECTOR, "slot.name": f"${{file:{secret}}}" * 2}))
    assert_refused(path, IMPORT, 'with its references resolved, at "slot.name"')


def test_a_secret_file_past_its_limit_is_refused(tmp_path):
    secret, path = tmp_path / "secret", tmp_path / "outrider.yaml"
    secret.write_text("x" * (MIB + 1))
    path.write_text(PIPELINE % f"${{file:{secret}}}" + 'http: {listen: ""}\n')
    code, output = run(path, ("run", "-c"))
    assert code == EXIT_CONFIGURATION
    assert str(secret) in output and "larger than 1048576 bytes" in output


def test_a_connector_may_refer_to_our_prefix_and_begin_with_a_byte_order_mark(tmp_path):
    path = tmp_path / "connector.json"
    settings = {**CONNECTOR, "slot.name": "${env:OUTRIDER_SLOT}"}
    path.write_text(json.dumps(settings), encoding="utf-8-sig")
    words = ("check-config", "--print", *IMPORT[1:], "--debezium")
    code, output = run(path, words, OUTRIDER_SLOT="from_the_variable")
    assert code == 0 and "from_the_variable" in output, output


def test_a_referenced_variable_may_begin_with_our_prefix(rig):
    r = rig(env={"OUTRIDER_DB_PASSWORD": "unused by trust", "OUTRIDER_DB_NAME": ""})
    r.pipeline["source"]["dsn"] += " password=${env:OUTRIDER_DB_PASSWORD}"
    r.relay.write_config()
    r.start(wait_ready=False)
    assert r.relay.wait() == EXIT_CONFIGURATION
    assert "OUTRIDER_DB_NAME: names no option" in r.relay.log_text()
    assert "OUTRIDER_DB_PASSWORD" not in r.relay.log_text()
    r.pipeline["source"]["dsn"] += " dbname=${env:OUTRIDER_DB_NAME}" + r.dbname
    r.relay.write_config()
    r.start().insert("1")
    r.expect([1])
