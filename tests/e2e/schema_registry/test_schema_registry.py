"""A registry that is away, refuses or asks for a login, and each way in which rows reach it."""

import base64
import json
import shutil
from pathlib import Path

import pytest

from support.cleanup import free_port, wait_until
from support.debezium.debezium_connect import STRING
from support.rigs import control
from support.rigs.polled import PolledRig
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, check_config, pipeline
from support.rigs.verify import Verification
from support.rigs.verify import command as verify_command
from support.rigs.verify import run as run_command
from support.servers.certificates import Authority
from support.servers.mock_registry import MockRegistry
from support.servers.real_registry import CONVERTER

SCHEMA = '"string"'


@pytest.fixture
def registry():
    with MockRegistry() as started:
        yield started


def framing(url, **more):
    return {"schema_registry": {"url": url, "framing": "json", **more}}


def avro_rig(rig, registry, **over):
    """Debezium's router expands each payload, so its shape is its schema."""
    made = rig(over={"schema_registry": {"url": registry.url}, **over})
    made.pipeline["route"] = {"router": "debezium"}
    router = {
        "type": "io.debezium.transforms.outbox.EventRouter",
        "table.field.event.key": "aggregate_id",
        "table.expand.json.payload": "true",
        "route.by.field": "aggregate_type",
        "route.topic.replacement": made.topic,
    }
    made.pipeline["debezium"] = {
        "properties": {
            "topic.prefix": "shop",
            "key.converter": STRING,
            "value.converter": CONVERTER,
            "transforms": "outbox",
            **{f"transforms.outbox.{name}": value for name, value in router.items()},
        }
    }
    control.socket_in(made.relay)
    return made


def wait_not_ready(relay, reason):
    def says_so():
        status, text = relay.get("/readyz")
        return status == 503 and reason in text

    try:
        wait_until(says_so, 30, f"/readyz to say {reason}")
    except TimeoutError as error:
        raise TimeoutError(f"{error}: {relay.get('/readyz')}\n{relay.log_text()}") from None


def values(r, count):
    """Exactly once, the offsets that records() waits for include the commit markers."""
    r.records(count)
    wait_until(lambda: len(r.records()) >= count, 30, f"{count} records")
    return [record.value for record in r.records()]


def letters(r):
    return r.sql("SELECT code, attempts FROM outrider.dead_letters")


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_an_outage_is_a_wait_that_keeps_the_order(rig, registry, guarantee):
    r = avro_rig(rig, registry, delivery={"guarantee": guarantee}).start()
    r.insert('{"a":1}')
    r.records(1)
    registry.status = 503
    r.insert('{"a":2}')  # Its id is known.
    values(r, 2)
    r.insert('{"a":3,"b":true}')
    behind_held_row = r.cluster.current_lsn()
    r.insert('{"a":4}')
    wait_not_ready(r.relay, "REGISTRY_UNAVAILABLE")
    asked = len(registry.headers)
    wait_until(lambda: len(registry.headers) >= asked + 2, 30, "two more attempts")
    assert len(r.records()) == 2 and not letters(r)
    assert r.sql(
        "SELECT confirmed_flush_lsn < %s::pg_lsn FROM pg_replication_slots WHERE slot_name = %s",
        (behind_held_row, r.slot),
    ) == [(True,)]
    registry.status = None
    assert [value[7] // 2 for value in values(r, 4)] == [1, 2, 3, 4]
    r.relay.wait_ready()


def test_a_registry_that_hangs_holds_up_neither_the_loop_nor_a_stop(rig, registry):
    r = rig(over=framing(registry.url, timeout_ms=600_000)).start()
    head = registry.register(f"{r.topic}-value", SCHEMA)
    registry.answering.clear()
    r.insert("1")
    wait_not_ready(r.relay, "has not answered")
    assert r.relay.stop(timeout_s=20) == EXIT_OK
    registry.answering.set()
    assert values(r.start(), 1) == [head + b"1"]


@pytest.mark.usefixtures("overtaking")
def test_an_incompatible_schema_is_a_dead_letter_that_can_be_retried(rig, registry):
    r = avro_rig(rig, registry).start()
    r.insert('{"a":1}')
    r.records(1)
    registry.frozen.add(f"{r.topic}-value")
    r.insert('{"secret":2}', '{"a":3}')
    r.records(2)
    assert wait_until(lambda: letters(r), 30, "the letter") == [("SCHEMA_INCOMPATIBLE", 1)]
    assert "a field has no default" in r.relay.log_text() and "secret" not in r.relay.log_text()

    def retry():
        _code, lines, errors = control.command(r.relay, "dead-letters", "retry", "--all")
        return f"{lines}{errors}"

    registry.status = 503
    wait_until(lambda: "REGISTRY_UNAVAILABLE" in retry(), 30, "the refusal to be forgotten", 0.3)
    before = letters(r)
    assert "REGISTRY_UNAVAILABLE" in retry() and letters(r) == before != []
    registry.status, registry.frozen = None, set()
    wait_until(lambda: retry() and not letters(r), 30, "the letter to be sent", 0.2)
    assert [value[7] // 2 for value in values(r, 3)] == [1, 3, 2]


def refusing_rig(rig, registry, refusal):
    """The second of three rows has a schema that gets this answer."""
    r = avro_rig(rig, registry).start()
    r.insert('{"a":1}')
    r.records(1)
    registry.refusal = refusal
    registry.frozen.add(f"{r.topic}-value")
    r.insert('{"b":2}', '{"a":3}')
    return r


@pytest.mark.parametrize(
    "refusal", [(422, {"error_code": 42209}), (413, "too large")], ids=["registry", "proxy"]
)
@pytest.mark.usefixtures("overtaking")
def test_a_schema_that_is_too_large_holds_up_no_other_row(rig, registry, refusal):
    r = refusing_rig(rig, registry, refusal)
    assert [value[7] // 2 for value in values(r, 2)] == [1, 3]
    assert wait_until(lambda: letters(r), 30, "the letter") == [("SCHEMA_INVALID", 1)]


def test_a_conflict_that_a_proxy_reports_makes_no_dead_letter(rig, registry):
    r = refusing_rig(rig, registry, (409, {"message": "a deployment is under way"}))
    wait_not_ready(r.relay, "REGISTRY_UNAVAILABLE")
    registry.frozen.clear()
    assert [value[7] // 2 for value in values(r, 3)] == [1, 2, 3]
    assert not letters(r)


def test_subjects_that_are_missing_take_no_place_of_a_topic(rig, registry):
    over = {
        "route": {"topic": "", "replacement": "${routedByValue}", "topics_max": 2},
        "dead_letters": {"on_topic_error": "dead_letter"},
    }
    r = rig(over={**framing(registry.url), **over}).start()
    head = registry.register(f"{r.topic}-value", SCHEMA)
    for event_type in ("stray-1", "stray-2", "stray-3", r.topic):
        r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, '1')", (event_type,))
    r.wait_confirmed(60)
    assert letters(r) == [("SCHEMA_NOT_REGISTERED", 1)] * 3
    assert values(r, 1) == [head + b"1"]


def test_dry_run_and_verify_register_nothing_and_a_snapshot_does(rig, registry):
    r = avro_rig(rig, registry, source={"snapshot": "initial"})
    r.insert('{"a":1}')
    (sent,) = values(r.start(), 1)
    assert [number for _subject, number in registry.versions()] == [int.from_bytes(sent[:5], "big")]
    r.wait_confirmed(60)
    assert Verification(r.relay, EXIT_OK).events == []
    registry.status = 503
    failed = run_command(verify_command(r.relay))
    assert failed.returncode != EXIT_OK and "REGISTRY_UNAVAILABLE" in failed.stderr
    registry.status = None
    assert r.relay.stop() == EXIT_OK
    r.insert('{"a":2}', '{"b":3}')
    with r.another_relay(arguments=["--dry-run"]) as dry:
        dry.start(wait_ready=False)

        def printed():
            lines = [line for line in dry.log_text().splitlines() if line.endswith("}")]
            return len(lines) == 2 and [json.loads(line)["value"] for line in lines]

        known, new = wait_until(printed, 30, "the dry run to print")
    assert base64.b64decode(known["base64"])[:5] == sent[:5]
    assert new.startswith("\0" * 5) and len(registry.versions()) == 1


def test_framing_waits_for_its_subject_and_follows_the_latest_version(rig, registry):
    r = rig(over=framing(registry.url, latest_ttl_ms=100))
    control.socket_in(r.relay)
    r.start().insert("1", None)
    wait_not_ready(r.relay, "SCHEMA_NOT_REGISTERED")
    first = registry.register(f"{r.topic}-value", SCHEMA)
    assert values(r, 2) == [first + b"1", None]
    second = registry.register(f"{r.topic}-value", '"bytes"')

    def has_new_id():
        count = len(r.records())
        r.insert("2")
        return values(r, count + 1)[-1] == second + b"2"

    wait_until(has_new_id, 30, "the second version")
    r.wait_confirmed(60)
    assert Verification(r.relay, EXIT_OK).events == []
    count = len(r.records())
    control.obeyed(r.relay, "republish", "--where", "payload = '1'")
    assert values(r, count + 1)[-1] == second + b"1"


def test_polled_rows_stay_pending_through_an_outage(victim_postgres, victim_kafka, registry):
    r = PolledRig(victim_postgres, victim_kafka, over=framing(registry.url, version="1"))
    try:
        head = registry.register(f"{r.topic}-value", SCHEMA)
        registry.register(f"{r.topic}-value", '"bytes"')
        registry.status = 500
        r.start().insert("1", "2")
        wait_not_ready(r.relay, "REGISTRY_UNAVAILABLE")
        assert r.pending() == 2
        registry.status = None
        assert values(r, 2) == [head + b"1", head + b"2"]
    finally:
        r.close()


@pytest.mark.parametrize("option", ["user_info", "token"])
def test_a_login_is_read_again_and_never_shown(rig, registry, tmp_path, option):
    secret = tmp_path / "secret"
    secret.write_text("me:hunter1")
    basic = "Basic " + base64.b64encode(b"me:hunter2").decode()
    registry.authorization = "Bearer me:hunter2" if option == "token" else basic
    urls = f"http://me:hunter3@127.0.0.1:{free_port()},{registry.url}"
    login = {option: f"${{file:{secret}}}", "headers": {"X-Pool": "hunter4"}}
    r = rig(over=framing(urls, **login), log_level="debug").start()
    head = registry.register(f"{r.topic}-value", SCHEMA)
    r.insert("1")
    wait_not_ready(r.relay, "REGISTRY_NOT_AUTHORISED")
    shown = r.relay.get("/status")[1] + check_config(r.relay.config, "--print").stdout
    secret.write_text("me:hunter2")
    assert values(r, 1) == [head + b"1"]
    assert registry.headers[-1]["X-Pool"] == "hunter4"
    assert "X-Pool" in shown and "hunter" not in shown + r.relay.log_text()


def test_tls_checks_the_authority_and_the_name_and_shows_a_certificate(rig, tmp_path):
    authority = Authority()
    trusted = shutil.copy(Authority("another").path, tmp_path / "trusted.pem")
    certificate, key = authority.issue("relay", password="hunter2")
    client = {"certificate_file": certificate, "key_file": key, "key_password": "hunter2"}
    url = tmp_path / "url"
    with MockRegistry(authority) as registry, MockRegistry(authority, "other.test") as misnamed:
        url.write_text(registry.url.replace("//", "//me:hunter3@"))
        r = rig(over=framing(f"${{file:{url}}}", **client), env={"SSL_CERT_FILE": str(trusted)})
        head = registry.register(f"{r.topic}-value", SCHEMA)
        r.start().insert("1")
        wait_not_ready(r.relay, "REGISTRY_TLS")
        url.write_text(misnamed.url)
        wait_not_ready(r.relay, misnamed.url)
        Path(trusted).write_text(Path(authority.path).read_text())
        wait_not_ready(r.relay, "subject name")
        assert not registry.headers and not misnamed.headers
        url.write_text(registry.url)
        assert values(r, 1) == [head + b"1"]
        assert r.relay.stop() == EXIT_OK and "hunter" not in r.relay.log_text()

        Path(trusted).write_text("")
        r.pipeline["schema_registry"]["ca_file"] = authority.path
        r.relay.write_config()
        r.start().insert("2")
        assert values(r, 2)[1] == head + b"2"


@pytest.mark.parametrize(
    ("section", "complaint"),
    [
        ({"framing": "avro"}, "needs a schema registry"),
        ({"url": "http://registry"}, "nothing uses it"),
        ({"url": "registry:8081", "framing": "avro"}, "not a list of HTTP addresses"),
        ({"url": "http://registry", "framing": "avro", "subject": "${key}"}, "placeholder"),
        ({"url": "http://r", "framing": "avro", "token": "t", "user_info": "u:p"}, "has both"),
    ],
)
def test_check_config_finds_what_cannot_work(section, complaint):
    port = free_port()
    plain = pipeline(f"host=127.0.0.1 port={port}", f"127.0.0.1:{port}")
    wrong = {**plain, "schema_registry": section}
    done = check_config({"version": 1, "pipelines": [wrong]})
    assert done.returncode == EXIT_CONFIGURATION and complaint in done.stdout + done.stderr
