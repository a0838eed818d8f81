"""What divides the tests between ./dev test, ./dev check and ./dev test full."""

import os
import re
import subprocess
import sys
from types import SimpleNamespace

import pytest

from support import suites, unchanged
from support.file_times import cpu_seconds_of_tree
from support.paths import CHECKOUT

TESTS = [
    (path, name)
    for path in CHECKOUT.glob("tests/e2e/*/*.py")
    for name in re.findall(r"^def (test_\w+|prove)\(", path.read_text(), flags=re.M)
]
STAND_INS = [entry for entries in suites.REPETITIONS.values() for entry in entries]


def unmatched(entries, tests):
    return [e for e in entries if not any(suites.covers(e, p.name, name) for p, name in tests)]


def test_each_entry_names_a_test():
    assert suites.REPETITIONS.keys().isdisjoint(STAND_INS)
    named = [*suites.entries(), *suites.REPETITIONS, *STAND_INS, *suites.FURTHER_CASES]
    placed = set().union(*suites.PLACED.values())
    stale = unmatched(named, TESTS)
    stale += sorted(placed.difference(*(suites.names_of(*test) for test in TESTS)))
    assert not stale, "stale in suites.py or placed_tests.txt:\n" + "\n".join(stale)


def test_no_test_that_stands_for_a_feature_or_a_proof_is_spare():
    in_ci = [test for test in TESTS if not suites.is_placed("spare", *test)]
    wanted = [*suites.entries(), *STAND_INS]
    assert unmatched(wanted, in_ci) == unmatched(wanted, TESTS)


def test_a_case_is_spare_only_beside_its_twin_with_the_default_plugin_and_guarantee():
    def case(plugin, guarantee, rows):
        return SimpleNamespace(
            path=CHECKOUT / "tests/e2e/new/test_new.py",
            originalname="test_new",
            fixturenames=["postgres"],
            get_closest_marker=lambda _name: None,
            callspec=SimpleNamespace(params={"plugin": plugin, "over": guarantee, "rows": rows}),
        )

    once = {"delivery": {"guarantee": "exactly_once"}}
    kept = [case("pgoutput", {}, 1), case("wal2json", {}, 2), case("pgoutput", once, 3)]
    twins = [case("wal2json", {}, 1), case("pgoutput", once, 1), case("wal2json", once, 1)]
    assert list(suites.spare_among(twins + kept)) == twins


@pytest.mark.parametrize(
    ("path", "runs"),
    [
        ("docs/index.md", set()),
        ("tests/lint/passed-at.txt", set()),
        ("src/core/relay/relay.cc", {"mutants"}),
        ("tests/e2e/harness/test_dev.py", {"harness"}),
        ("sql/inbox.sql", {"client"}),
        ("deploy/helm/outrider/values.yaml", {"deploy", "packaging"}),
    ],
)
def test_a_change_runs_the_parts_whose_input_it_is(monkeypatch, path, runs):
    monkeypatch.chdir(CHECKOUT)
    left_out = list(unchanged.unaffected({path}))
    parts = {line.removeprefix("tests/e2e/").partition("/")[0] for line in left_out}
    assert {"mutants", "harness", "packaging", "deploy", "client"} - parts == runs
    assert "tests/e2e/harness/test_suites.py" not in left_out


def test_the_cpu_time_of_a_file_includes_that_of_a_running_servers_children():
    burn = [sys.executable, "-c", "import time\nwhile time.process_time() < 0.3: pass"]
    server = ["sh", "-c", '"$@"; echo; cat', "sh", *burn]
    before = cpu_seconds_of_tree(os.getpid())
    with subprocess.Popen(server, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        assert cpu_seconds_of_tree(os.getpid()) - before >= 0.25
