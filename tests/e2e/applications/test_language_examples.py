"""The producers and consumers in docs/examples, run by the commands in its README."""

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from support import cleanup
from support.downloads.fetch import MAVEN
from support.rigs.relay import ROOT
from support.rigs.starter import TRACEPARENT

EXAMPLES = pathlib.Path(ROOT, "docs", "examples")
PROGRAMS = {"python3": [sys.executable], "mvn": MAVEN}


def commands_of(language):
    row = re.search(rf"^\| {language}: .*", (EXAMPLES / "README.md").read_text(), flags=re.M)
    commands = map(shlex.split, re.findall(r"`(.*?)`", row.group()))
    return [[*PROGRAMS.get(first, [first]), *rest] for first, *rest in commands]


def with_toolchain(language, tool):
    missing = pytest.mark.skipif(not shutil.which(tool), reason=f"{tool} is not installed")
    return pytest.param(language, marks=[pytest.mark.full, missing])


@pytest.mark.parametrize(
    "language",
    [
        "python",
        with_toolchain("node", "npm"),
        with_toolchain("go", "go"),
        with_toolchain("java", "javac"),
    ],
)
def test_an_event_that_arrives_twice_is_processed_once(
    starter, kafka, consumer, tmp_path, language
):
    install, produce, consume = commands_of(language)
    folder = shutil.copytree(EXAMPLES / language, tmp_path / language)
    variables = {"DATABASE_URL": starter.app_url, "KAFKA_BROKERS": kafka.bootstrap_servers}
    where = {"cwd": folder, "env": {**os.environ, **variables}}
    if language != "python":  # ./dev test installs the distribution's Python libraries.
        subprocess.run(install, check=True, timeout=1200, **where)
    # With one partition, the second order's invoice shows that the duplicate has been read.
    kafka.create_topics(starter.name, partitions=1)
    starter.init("--with", "emit,inbox")
    starter.sql((EXAMPLES / "schema.sql").read_text().replace("TO app", f"TO {starter.app}"))
    starter.start()

    subprocess.run([*produce, "4990", TRACEPARENT], check=True, timeout=180, **where)
    (first,) = consumer.read_until(starter.name, 1, 120)
    starter.command("republish", "--id", first.header("id").decode())
    consumer.read_until(starter.name, 2, 120)
    poisoned = [b"9"] if language == "python" else []  # The other examples stop at such an event.
    if poisoned:
        starter.as_app("SELECT outrider.emit('OrderPlaced', 9, '{}')")
    subprocess.run([*produce, "250", TRACEPARENT], check=True, timeout=180, **where)
    keys = [b"1", b"1", *poisoned, b"2"]
    assert [each.key for each in consumer.read_until(starter.name, len(keys), 120)] == keys

    words = [*consume, starter.name, starter.name]
    with subprocess.Popen(words, preexec_fn=cleanup.child_setup(), **where) as process:

        def has_second_invoice():
            assert process.poll() is None
            return starter.sql("SELECT 1 FROM invoices WHERE order_id = 2")

        try:
            cleanup.wait_until(has_second_invoice, 180, "the second invoice", 0.2)
        finally:
            process.kill()
    assert [bytes(key) for (key,) in starter.sql("SELECT key FROM rejected_events")] == poisoned
    invoices = starter.sql("SELECT * FROM invoices ORDER BY order_id")
    assert invoices == [(1, 4990, TRACEPARENT), (2, 250, TRACEPARENT)]
