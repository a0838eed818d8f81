"""Runs ctest without the tests that have passed, and with those that failed first."""

import functools
import json
import re
import signal
import subprocess
import sys

from support.remembered.inputs import Inputs, Snapshot
from support.remembered.ledger import Ledger, tell_summary

# ctest writes its JUnit file only at the end, so the outcomes are taken from its progress lines.
_OUTCOME = re.compile(rb" *\d+/\d+ Test +#\d+: (\S+) \.* *(Passed)?")


def _inputs_by_test(arguments):
    snapshot, of_program = Snapshot(), functools.cache(Inputs.of_file)
    listed = subprocess.check_output(["ctest", *arguments, "--show-only=json-v1"])
    found = {}
    for test in json.loads(listed)["tests"]:
        properties = {one["name"]: one["value"] for one in test.get("properties", ())}
        reads_the_checkout = "tidy" in properties.get("LABELS", ())
        properties.pop("COST", None)  # ctest measures this one.
        command = test.get("command", [""])  # A program that is missing has none.
        found[test["name"]] = Inputs.joined(
            [
                snapshot.everything if reads_the_checkout else snapshot.shared,
                of_program(command[0]),
                Inputs(repr((command, properties))),
            ]
        )
    return found


def _run_only(tests, arguments, inputs, ledger):
    """Returns ctest's exit code, which is negative after a signal."""
    others = "|".join(re.escape(name) for name in inputs if name not in tests)
    command = ["ctest", *arguments, *(["-E", f"^({others})$"] if others else [])]
    pending = set(tests)
    with subprocess.Popen(command, stdout=subprocess.PIPE) as ctest:
        # What ctest has printed before it is stopped is still read.
        before = signal.signal(signal.SIGTERM, lambda *_: ctest.terminate())
        for line in ctest.stdout:
            outcome = _OUTCOME.match(line)
            if outcome and (name := outcome[1].decode()) in pending:
                pending.remove(name)
                if outcome[2]:
                    ledger.note_pass(name, inputs[name])
                else:
                    ledger.note_failure(name)
            sys.stdout.buffer.write(line)
            sys.stdout.buffer.flush()
        signal.signal(signal.SIGTERM, before)
    return ctest.returncode


def run(step, arguments):
    """Takes ctest's arguments, apart from -E, and returns its exit code."""
    inputs, ledger = _inputs_by_test(arguments), Ledger(step)
    if not inputs:
        sys.exit("ctest found no tests")
    passed = ledger.passed(lambda name: inputs.get(name, Inputs("gone")))
    tell_summary(step, sorted(passed))
    failed = ledger.failed() & inputs.keys()
    rest = inputs.keys() - passed - failed
    code = 0
    if failed:
        apart = [re.sub(r"\.xml$", ".first.xml", word) for word in arguments]
        code = _run_only(failed, apart, inputs, ledger)
    if rest and code >= 0:
        code = _run_only(rest, arguments, inputs, ledger) or code
    if code == 0:
        ledger.note_success_of_step()
    return code
