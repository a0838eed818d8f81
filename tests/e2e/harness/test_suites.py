"""The tables that divide the tests between ./dev test, ./dev check and ./dev test full."""

import re

from support import suites
from support.paths import CHECKOUT

FILES = list(CHECKOUT.glob("tests/e2e/*/*.py"))


def test_each_entry_names_a_test():
    tests = [
        (path.name, name)
        for path in FILES
        for name in re.findall(r"^def (test_\w+|prove)\(", path.read_text(), flags=re.M)
    ]
    repeated = [entry for entries in suites.REPETITIONS.values() for entry in entries]
    assert suites.REPETITIONS.keys().isdisjoint(repeated)
    named = [*suites.entries(), *suites.REPETITIONS, *repeated, *suites.FURTHER_CASES]
    assert [e for e in named if not any(suites.covers(e, *one) for one in tests)] == []


def test_the_commands_select_as_the_comparison_of_test_lists_says():
    scripts = "".join(path.read_text() for path in CHECKOUT.glob("scripts/dev/*.sh"))
    used = re.findall(r'tests/e2e -m "([a-z ]+)"', scripts)
    assert set(used) == set(suites.SELECTIONS.values())
