"""The real connector's keys against ours, so that a new release of Debezium cannot pass unnoticed.

tests/debezium/real_keys.tsv has the release, then each key with its default and allowed words. A
rule with `*` would take a new key silently, so the list is kept, and every change of it fails here.
Decide what each change means for records, then write the list anew with WRITE_RESULTS=1.
"""

import json
import os
import re
import subprocess

import pytest

from support.debezium.debezium_connect import fetch_libs
from support.downloads.fetch import run
from support.paths import CHECKOUT, SUPPORT
from support.rigs.relay import binary, environment

LIST = CHECKOUT / "tests/debezium/real_keys.tsv"
FILE = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
    "database.port": "1",
    "bootstrap.servers": "127.0.0.1:1",
    "transforms": "decode,outbox",
    "transforms.decode.type": "io.debezium.connector.postgresql.transforms."
    "DecodeLogicalDecodingMessageContent",
    "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    "database.user": "app",
    "database.dbname": "shop",
    "topic.prefix": "shop",
}


def real_keys():
    return [[*line.split("\t"), "", ""][:3] for line in LIST.read_text().splitlines()[1:]]


@pytest.fixture
def check(tmp_path):
    def run_check(settings):
        path = tmp_path / "connector.json"
        path.write_text(json.dumps(settings | FILE))
        command = [binary(), "check-config", "--debezium", path, "--table", "public.outbox"]
        return subprocess.run(
            command, capture_output=True, text=True, timeout=60, check=False, env=environment()
        )

    return run_check


def test_the_list_is_of_the_release_that_the_tests_download():
    release = LIST.read_text().splitlines()[0]
    assert f"<version>{release}</version>" in (SUPPORT / "downloads/debezium_pom.xml").read_text()


@pytest.mark.full
def test_the_list_is_that_of_the_real_connector():
    real = run("java", "-cp", fetch_libs() + "/*", SUPPORT / "debezium/ListKeys.java")
    if os.environ.get("WRITE_RESULTS"):
        LIST.write_text(real)
    assert set(real.splitlines()) == set(LIST.read_text().splitlines())


def test_each_key_has_a_rule(check):
    settings = {key: default or "1" for key, default, _words in real_keys()}
    made_up = {"no.such.key": "1", "transforms.outbox.no.key": "1", "transforms.decode.no.key": "1"}
    done = check(settings | made_up)
    notes = dict(re.findall(r"^(?!warning)\w+ +(\S+): (.*)$", done.stdout, re.MULTILINE))
    assert set(settings) <= set(notes), done.stderr
    unknown = {key for key, note in notes.items() if re.match("is unknown|is not a key", note)}
    assert unknown == set(made_up)


def test_each_allowed_word_runs_or_is_rejected_by_its_key(check):
    rejected = set()
    for key, _default, words in real_keys():
        for word in words.split():
            done = check({key: word})
            if done.returncode != 0:
                assert f"rejected  {key}: " in done.stdout, done.stderr
                rejected.add(f"{key}={word}")
    assert rejected == {
        "lsn.flush.mode=manual",
        "snapshot.mode=configuration_based",
        "snapshot.mode=custom",
        "time.precision.mode=structured",
    }


def test_a_key_that_would_change_which_rows_are_sent_gets_a_warning(check):
    settings = {
        "slot.stream.params": "origin=none;add-tables=public.outbox",
        "snapshot.query.mode": "custom",
        "signal.data.collection": "public.signals",
        "event.processing.failure.handling.mode": "skip",
        "event.converting.failure.handling.mode": "fail",
    }
    done = check(settings)
    assert done.returncode == 0, done.stderr
    assert [key for key in settings if f"warning   {key}: " not in done.stdout] == []
