"""Every row of docs/internals/failure-modes.md: the failure, its tests, and their results.

The long form reads them from the last `.ci/run`, which runs all of them, and begins one if there
is none newer than the binary. The short form only looks whether each test exists.
"""

import glob
import os
import re
import subprocess
import xml.etree.ElementTree as ElementTree
from collections import defaultdict

from e2e.checkpoints.test_field_faults import exists, rows
from support.proofs import say
from support.rigs.relay import ROOT

_RESULTS = os.path.join(ROOT, "build", "results")
_BINARY = os.path.join(ROOT, "build", "ci", "src", "app", "outrider")  # The one that it tests.
_CASE = re.compile(r"^\[ +(OK|SKIPPED|FAILED) +\] ([\w/]+\.\w+).* \(\d+ ms\)$", re.M)


def prove(short):
    table = {failure: re.findall(r"`([^`]+)`", cells.rpartition(" | ")[2])
             for failure, cells in rows()}
    named = {name for names in table.values() for name in names}
    absent = sorted(name for name in named if not exists(name))
    say(f"{len(table)} faults, {len(named)} tests")
    assert all(table.values()), "a failure has no test"
    assert not absent, f"named and not there: {absent}"
    assert len(table) > 100
    if short:
        say("each named test exists; .ci/run runs them, and the long form tells their results")
        return
    failed = _tell(table, _results())
    assert not failed, f"not passed: {failed}"


def _results():
    """{name as on the page: [outcome of each of its cases]} of the last whole test run."""
    def reports():
        return [path for path in glob.glob(os.path.join(_RESULTS, "*.xml"))
                if os.path.getmtime(path) > os.path.getmtime(_BINARY)]

    if not {"pytest-suite.xml", "pytest-rest.xml"} <= set(map(os.path.basename, reports())):
        say("no results of a whole test run: running .ci/run")
        subprocess.run([os.path.join(ROOT, ".ci", "run")], check=False)
    outcomes = defaultdict(list)
    for path in reports():
        for case in ElementTree.parse(path).iter("testcase"):
            for outcome, name in _CASE.findall(case.findtext("system-out") or ""):
                suite, _, name = name.partition(".")
                name = f"{suite.rpartition('/')[2]}.{name.partition('/')[0]}"
                outcomes[name].append("passed" if outcome == "OK" else outcome.lower())
            if "pytest" in path:
                _note_pytest(case, outcomes)
    return outcomes


def _note_pytest(case, outcomes):
    outcome = ("failed" if case.find("failure") is not None or case.find("error") is not None
               else "skipped" if case.find("skipped") is not None else "passed")
    module, name = case.get("classname").rpartition(".")[2], case.get("name").partition("[")[0]
    if module.startswith("prove_"):
        outcomes["prove " + module.removeprefix("prove_").replace("_", "-")].append(outcome)
    outcomes[f"{module}.py::{name}"].append(outcome)


def _tell(table, outcomes):
    """Print a line for each fault and test; returns the tests that did not pass."""
    failed = []
    print("   failure | test | result", flush=True)
    for failure, names in table.items():
        for name in names:
            seen = outcomes[name]
            passed = seen.count("passed")
            # Skipped without a broker, and run again with one, is passed.
            verdict = "FAILED" if "failed" in seen else "passed" if passed else "NOT RUN"
            if verdict != "passed" and name not in failed:
                failed.append(name)
            print(f"   {failure} | {name} | {verdict} ({passed} of {len(seen)} cases)",
                  flush=True)
    return failed
