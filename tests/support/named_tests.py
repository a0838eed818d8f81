"""Tests run by name from a proof.

Each test is told with its result as it comes, and what takes longer is told every five seconds. A
test that was skipped has shown nothing, so it does not count as passed.
"""

import dataclasses
import glob
import os
import selectors
import subprocess
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree

from support import cleanup
from support.rigs.relay import ROOT

_TESTS = os.path.join(ROOT, "tests")
_PROGRESS_INTERVAL_S = 5


@dataclasses.dataclass
class Result:
    """One test that ran. output: what it printed, set-up and tear-down included."""

    name: str
    outcome: str  # passed, failed or skipped
    seconds: float
    output: str = ""
    message: str = ""


def node_of(name):
    """The pytest id of `file.py::test`, whichever feature's folder has the file."""
    file, colons, test = name.partition("::")
    (path,) = glob.glob(os.path.join("e2e", "*", file), root_dir=_TESTS)
    return path + colons + test


def run_pytest(nodes, say, tests=_TESTS):
    """Run them with the binary of our own environment; returns a Result each, in their order."""
    with tempfile.TemporaryDirectory(prefix="outrider-tests-") as folder:
        report = os.path.join(folder, "report.xml")
        code, text = _told(_pytest("-v", "--junitxml", report, "-o", "junit_logging=system-out",
                                   *nodes, tests=tests), say, "::", tests)
        # 1: some failed. Anything else says that pytest itself could not do it.
        assert code in (0, 1), f"pytest ended with {code}\n{text[-3000:]}"
        return [_of_case(case) for case in ElementTree.parse(report).iter("testcase")]


def _pytest(*arguments, tests=_TESTS):
    return [sys.executable, "-m", "pytest", "-c", os.path.join(tests, "pytest.ini"),
            "--rootdir", tests, "--color=no", *arguments]


def _of_case(case):
    outcome, message = "passed", ""
    for kind, means in (("skipped", "skipped"), ("failure", "failed"), ("error", "failed")):
        found = case.find(kind)
        if found is not None:
            outcome, message = means, (found.text or found.get("message") or "")
    file = case.get("classname").rpartition(".")[2] + ".py"
    return Result(f"{file}::{case.get('name')}", outcome, float(case.get("time")),
                  case.findtext("system-out") or "", message)


def _told(command, say, mark, folder):
    """Run a command and say its lines that hold the mark; returns (exit code, all it printed).

    While nothing comes, the line that it is at is said every five seconds.
    """
    process = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               preexec_fn=cleanup.child_setup(15))
    cancel = cleanup.at_exit(process.terminate)
    text, pending, at, began = "", "", "starting", time.monotonic()
    try:
        with selectors.DefaultSelector() as selector:
            selector.register(process.stdout, selectors.EVENT_READ)
            while True:
                if not selector.select(_PROGRESS_INTERVAL_S):
                    say(f"… {time.monotonic() - began:.0f} s: {pending.strip() or at}")
                    continue
                data = os.read(process.stdout.fileno(), 65536).decode(errors="replace")
                if not data:
                    break
                text += data
                *lines, pending = (pending + data).split("\n")
                for line in lines:
                    at = line.strip() or at
                    if mark in line and not line.startswith(" "):
                        say(line.strip())
        return process.wait(60), text
    finally:
        if process.poll() is None:
            process.terminate()
            process.wait(60)
        process.stdout.close()
        cancel()


def check(results, wanted_min=1):
    """AssertionError unless so many ran and each passed."""
    bad = [result for result in results if result.outcome != "passed"]
    assert not bad, "; ".join(f"{result.name} {result.outcome}" for result in bad) + (
        "\n" + "\n".join(result.message for result in bad)[-4000:])
    assert len(results) >= wanted_min, f"{len(results)} tests ran, not {wanted_min}"
    return results
