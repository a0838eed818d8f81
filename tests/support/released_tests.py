"""Today's tests, run in a copy of a release's sources against its binary.

A table of tests is {fault: ["file.py::test", ...]}.
"""

import contextlib
import os
import shutil
import tempfile
from pathlib import Path
from unittest import mock

from support.downloads import released
from support.named_tests import collected, node_of, run_pytest
from support.proofs import say
from support.rigs.relay import ROOT

#: What the tests download or build once, below build/.
_FETCHED = """aws debezium deploy-tools elasticmq kafka patroni postgres promtool rabbitmq
    rabbitmq-4 released shipped-librdkafka nats nginx standard-webhooks""".split()


def find(tests):
    """Fails unless pytest knows every test of the table."""
    say(f"{len(collected(_nodes(tests)))} cases for {len(tests)} faults")


@contextlib.contextmanager
def sources(revision):
    with (
        tempfile.TemporaryDirectory(prefix="outrider-released-") as folder,
        mock.patch.dict(os.environ, OUTRIDER_BIN=released.binary(revision)),
    ):
        released.extract(revision, Path(folder))
        yield Path(folder)


def share_downloads(tree):
    """Lets the tests of another copy of the sources use what ours have fetched."""
    (tree / "build").mkdir(exist_ok=True)
    for fetched in _FETCHED:
        Path(ROOT, "build", fetched).mkdir(parents=True, exist_ok=True)
        (tree / "build" / fetched).symlink_to(Path(ROOT, "build", fetched))


def expect_failures(tree, tests):
    """Each fault must make one of its tests fail. The reasons are printed, to be read."""
    shutil.copytree(Path(ROOT, "tests"), tree / "tests", dirs_exist_ok=True)
    share_downloads(tree)
    results = run_pytest(_nodes(tests), say, str(tree / "tests"))
    unnoticed = []
    for fault, names in tests.items():
        own = [result for result in results if result.name.startswith(tuple(names))]
        failed = [result for result in own if result.outcome == "failed"]
        say(f"{fault}: {len(failed)} of {len(own)} cases fail")
        for result in failed:
            say(f"    {_reason(result.message)}")
        if not failed:
            unnoticed.append(fault)
    assert not unnoticed, f"no test finds: {unnoticed}"


def _nodes(tests):
    return [node_of(name) for names in tests.values() for name in names]


def _reason(traceback):
    return next(line for line in traceback.splitlines() if line.startswith("E "))[1:].strip()[:150]
