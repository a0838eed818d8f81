"""What messages tell users to type, and what users type by habit, is understood."""

import json
import pathlib
import re
import subprocess

import pytest

from support.rigs.help_texts import commands_in
from support.rigs.relay import EXIT_CONFIGURATION, ROOT, binary, environment

FILE = """# The shop's relay
version: 1
pipelines:
  - name: shop
    source: {dsn: dbname=shop}
    kafka: {bootstrap_servers: "127.0.0.1:1"}
"""
SECOND = FILE[FILE.index("  - name") :].replace("shop}", "shop, slot: mail}")
CONNECTOR = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
}

#: A library, pages, a host, prefixes of Debezium Server and a setting of Kafka's topics.
NO_OPTIONS = {
    "nats.c",
    "debezium.md",
    "delivery.md",
    "kafka.internal",
    "debezium.format",
    "debezium.source",
    "cleanup.policy",
}


def outrider(*words, code=0, **variables):
    done = subprocess.run(
        [binary(), *map(str, words)],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        env={**environment(), **variables},
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.fixture
def check(tmp_path):
    def run(text, *flags, encoding="utf-8", **options):
        path = tmp_path / "file"
        path.write_bytes(text.encode(encoding))
        return outrider("check-config", "--print", "-c", path, *flags, **options)

    return run


def test_an_override_may_leave_out_the_only_pipeline(check):
    flag = ("--set", "delivery.on_slot_lost=recreate")
    assert "on_slot_lost: recreate" in check(FILE, *flag)
    assert "on_slot_lost: recreate" in check(FILE, OUTRIDER_DELIVERY__ON_SLOT_LOST="recreate")
    two = FILE + SECOND.replace("name: shop", "name: mail")
    told = check(two, *flag, code=EXIT_CONFIGURATION)
    assert "shop, mail" in told
    advice = re.search(r"write --set (\S+)=", told).group(1).replace("NAME", "mail")
    shop, mail = check(two, "--set", f"{advice}=recreate").split("name: mail")
    assert "on_slot_lost: auto" in shop and "on_slot_lost: recreate" in mail


def test_printed_defaults_mean_the_same_when_they_are_fed_back(check):
    printed = check(FILE)
    assert "\n      on_slot_lost: auto " in printed
    # A written "stop" would contradict this, and a written list would end a guard of the clean-up.
    again = check(printed, "--set", "delivery.on_missed_rows=send")
    for option in ("other_slots", "confirm_interval_ms", "failover_slot"):
        assert f"# not set: {option}: " in again


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_a_connectors_file_under_the_wrong_flag_is_recognised(check, encoding):
    properties = "".join(f"{key}={value}\n" for key, value in CONNECTOR.items())
    for text in (json.dumps({"name": "shop", "config": CONNECTOR}), properties):
        assert "--debezium" in check(text, encoding=encoding, code=EXIT_CONFIGURATION)


@pytest.mark.parametrize("option", ["topic", "replacement"])
def test_a_column_in_a_topic_leads_to_the_routed_value(check, option):
    written = FILE + f"    route:\n      {option}: shop.${{event_type}}\n"
    assert "${routedByValue}" in check(written, code=EXIT_CONFIGURATION)
    check(FILE + "    route:\n      replacement: shop.${routedByValue}\n")


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "latin-1"])
def test_a_file_that_is_not_utf8_is_refused_with_the_command_that_converts_it(check, encoding):
    text = FILE + "# Zoë\n"
    assert check(text, encoding="utf-8-sig") == check(text)
    told = check(text, encoding=encoding, code=EXIT_CONFIGURATION)
    source = "ISO-8859-1" if encoding == "latin-1" else "UTF-16"
    assert "is not UTF-8" in told and f"iconv -f {source} -t UTF-8 " in told


def test_lines_may_end_in_cr(check):
    assert check(FILE.replace("\n", "\r")) == check(FILE.replace("\n", "\r\n")) == check(FILE)


def test_a_file_that_was_pasted_or_saved_badly_gets_its_true_cause(check, tmp_path):
    assert "Markdown fence" in check(f"```yaml\n{FILE}```\n", code=EXIT_CONFIGURATION)
    unclosed = FILE.replace("The shop", "The\u00a0shop").replace('1"}', '1"]')
    assert "no-break" not in check(unclosed, code=EXIT_CONFIGURATION)
    secret = tmp_path / "secret"
    flag = f"pipelines.0.outbox.columns.payload=${{file:{secret}%s}}"
    secret.write_text("body\r\n  \r\n")
    assert "payload: body " in check(FILE, "--set", flag % "")
    secret.write_text("body", encoding="utf-16")
    assert "UTF-16" in check(FILE, "--set", flag % "", code=EXIT_CONFIGURATION)
    secret.write_text("home=C:\\users\ncolumn=body\n")
    assert "backslash" in check(FILE, "--set", flag % ":column", code=EXIT_CONFIGURATION)


@pytest.fixture(scope="module")
def messages():
    """(file, text) of each string in the sources, with adjacent literals joined."""
    literal = r'"((?:[^"\\\n]|\\.)*)"'
    found = []
    for path in [*pathlib.Path(ROOT, "src").rglob("*.cc"), *pathlib.Path(ROOT, "src").rglob("*.h")]:
        code = re.sub(r"^\s*(//|#include).*|'\\?\"'", "", path.read_text(), flags=re.M)
        for run in re.finditer(rf"(?:{literal}\s*)+", code):
            found.append((path.name, "".join(re.findall(literal, run.group()))))
    return found


def test_every_command_in_a_message_exists_with_its_flags(messages):
    commands = commands_in(outrider("--help"))
    helps = {name: outrider(name, "--help") for name in commands}
    for group in ("dead-letters", "gaps"):
        for name in commands_in(helps[group]):
            helps[f"{group} {name}"] = outrider(group, name, "--help")
    # Without a verb before it or a flag behind it, "outrider" may begin an ordinary sentence.
    call = r"(\b(?:run|see|(?<!it )with) \\?\"?)?\boutrider ((?:dead-letters |gaps )?[a-z][a-z-]+)"
    flags = r"((?: --[a-z][a-z-]*(?: (?:[A-Z{'][^ ]*|wal|polling))?)*)"
    calls = [
        (file, name, re.findall(r"--[a-z-]+", rest))
        for file, text in messages
        for verb, name, rest in re.findall(call + flags, text)
        if verb or rest
    ]
    assert len(calls) > 50
    unknown = [
        (file, name, used)
        for file, name, used in calls
        if name not in helps or not set(used) <= set(re.findall(r"--[a-z-]+", helps[name]))
    ]
    assert not unknown


def test_every_option_in_a_message_exists_and_takes_its_value(messages):
    listed = re.findall(r"^([\w.\[\]]+)  \((.*)", outrider("options", "--all"), flags=re.M)
    options = {path.removeprefix("pipelines[]."): kind for path, kind in listed}
    sections = "|".join({path.split(".")[0] for path in options if "." in path})

    def exists(name):
        return any(
            f"{path}.".startswith(f"{name}.") or (kind.startswith("map") and name.startswith(path))
            for path, kind in options.items()
        )

    def takes(name, value):
        kind = options.get(name, "").replace("boolean", "one of true, false")
        return not kind.startswith("one of") or value in re.findall(r"\w+", kind)

    # The tables of connectors' keys have names that begin like ours.
    prose = [text for file, text in messages if " " in text and not file.startswith("keys_")]
    text = re.sub(r"--set pipelines\.\w+\.", "--set ", "\n".join(prose))
    name = rf"(?<![\w./-])(?:{sections})(?:\.[a-z][a-z0-9_]*)+"
    names = set(re.findall(rf"{name}|(?<=--set )[\w.]+(?==)", text))
    values = set(re.findall(rf"\bset ({name})(?:: |=)(\w+)", text))
    assert len(names) > 50 and len(values) > 10
    assert not [each for each in names - NO_OPTIONS if not exists(each)]
    assert not [each for each in values if not takes(*each)]
