"""Native files as people write them, and connection strings that must not show their password."""

import subprocess

import pytest

from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, EXIT_USAGE, binary, environment

FILE = """version: 1
log: {level: INFO}
http: {listen: ""}
pipelines:
  - name: shop
    source:
      dsn: "%s"
      publication: ${env:PUBLICATION}
      create_slot: True
      connect_timeout_ms: 5s
    kafka:
      bootstrap_servers: [127.0.0.1:1, 127.0.0.1:2]
      properties: {%s}
    limits: {in_flight_bytes_max: 10MiB}
"""
DSN = "postgresql://relay@127.0.0.1:1/shop"


def outrider(*words):
    done = subprocess.run(
        [binary(), *words],
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
        env={**environment(), "PUBLICATION": "shop"},
    )
    return done.returncode, done.stderr + done.stdout


@pytest.fixture
def config(tmp_path):
    def write(dsn=DSN, properties=""):
        path = tmp_path / "outrider.yaml"
        path.write_text(FILE % (dsn, properties))
        return str(path)

    return write


def test_units_lists_references_and_letter_case(config):
    code, output = outrider("check-config", "--print", "-c", config(properties="acks: ALL"))
    assert code == EXIT_OK, output
    for line in (
        "level: info",
        "publication: shop",
        "create_slot: true",
        "connect_timeout_ms: 5000",
        'bootstrap_servers: "127.0.0.1:1,127.0.0.1:2"',
        "in_flight_bytes_max: 10485760",
    ):
        assert f" {line}  # file" in output


@pytest.mark.parametrize(
    ("dsn", "wanted"),
    [
        ("host=127.0.0.1;port=1;database=shop;password=hunter2", "semicolons"),
        ("jdbc:postgresql://127.0.0.1:1/shop?password=hunter2", 'remove "jdbc:"'),
        ("postgresql://127.0.0.1:1/hunter2@127.0.0.1:1/shop", "%2F"),
    ],
)
def test_no_command_shows_the_password_of_a_malformed_dsn(config, dsn, wanted):
    path = config(dsn)
    for words in (["check-config", "--print"], ["run"], ["init", "--dsn", dsn]):
        code, output = outrider(*words, "-c", path)
        assert code == EXIT_CONFIGURATION, output
        assert wanted in output.replace('\\"', '"') and "hunter2" not in output, output


def test_doctor_does_not_show_it_either(config):
    # A refused property spares the wait for the brokers.
    path = config("host=127.0.0.1;port=1;password=hunter2")
    code, output = outrider("doctor", "-c", path, "--set", "pipelines.0.kafka.properties.acks=0")
    assert code != EXIT_OK and "semicolons" in output and "hunter2" not in output, output


def test_a_dsn_without_its_quotes_is_not_repeated():
    code, output = outrider("init", "--dsn", "host=127.0.0.1", "password=hunter2")
    assert code == EXIT_USAGE and "in quotes" in output and "hunter2" not in output


@pytest.mark.parametrize(
    ("properties", "wanted"),
    [
        ("security.protocol: sasl_ssl, sasl.mechanism: scram-sha-512", "needs sasl.username and"),
        ("sasl.mechanism: OAUTHBEARER, sasl.oauthbearer.method: oidc", "without that login"),
    ],
)
def test_check_config_and_run_refuse_the_same_logins(config, properties, wanted):
    for command in ("check-config", "run"):
        code, output = outrider(command, "-c", config(properties=properties))
        assert code == EXIT_CONFIGURATION and wanted in output, output


def test_an_event_id_in_place_of_a_number_is_told_its_flag():
    code, output = outrider("dead-letters", "retry", "4f-a2")
    assert code == EXIT_USAGE and "outrider dead-letters retry --id 4f-a2" in output
