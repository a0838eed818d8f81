"""The last outcome of each test of `./dev test full`, written as soon as the test has ended."""

import json
import sqlite3

from support.paths import BUILD

# `inputs` is null for a failure.
_TABLE = """
    CREATE TABLE IF NOT EXISTS outcomes (
        step TEXT, test TEXT, inputs TEXT, downloads TEXT, PRIMARY KEY (step, test))
"""


def _connect():
    BUILD.mkdir(exist_ok=True)
    database = sqlite3.connect(BUILD / "remembered.sqlite", timeout=60, isolation_level=None)
    database.execute(_TABLE)
    return database


def _downloads():
    """When each folder of downloads/fetch.py was filled. Filling it again may bring a new version.

    These are no part of the inputs' key, because tests add downloads while they run.
    """
    stamps = [*BUILD.glob("*/.complete"), *BUILD.glob("*/*/.complete")]
    return {str(path.parent.relative_to(BUILD)): path.stat().st_mtime_ns for path in stamps}


def parts_with_failures():
    steps = _connect().execute("SELECT step FROM outcomes WHERE inputs IS NULL")
    return {step.partition("/")[0] for (step,) in steps}


def forget_part(part):
    _connect().execute("DELETE FROM outcomes WHERE step GLOB ?", (f"{part}/*",))


def tell_summary(step, tests):
    """Lists the tests that a step leaves out, for summary.py to count."""
    path = BUILD / "results" / f"{step.partition('/')[2]}.remembered"
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(f"{test}\n" for test in tests))


class Ledger:
    """The outcomes of one step, which is named PART/STEP."""

    def __init__(self, step):
        self._step = step
        self._database = _connect()

    def passed(self, inputs_of):
        """The tests that have passed with the inputs that `inputs_of(test)` gives now."""
        present = _downloads().items()
        rows = self._database.execute(
            "SELECT test, inputs, downloads FROM outcomes WHERE step = ? AND inputs IS NOT NULL",
            (self._step,),
        )
        return {
            test
            for test, key, downloads in rows.fetchall()
            if key == inputs_of(test).key and json.loads(downloads).items() <= present
        }

    def failed(self):
        rows = self._database.execute(
            "SELECT test FROM outcomes WHERE step = ? AND inputs IS NULL", (self._step,)
        )
        return {test for (test,) in rows}

    def note_pass(self, test, inputs):
        if not inputs.were_edited():
            self._note(test, inputs.key, json.dumps(_downloads()))

    def note_failure(self, test):
        self._note(test, None, None)

    def note_success_of_step(self):
        """A failure that is still listed now is of a test that has gone, or is skipped."""
        self._database.execute(
            "DELETE FROM outcomes WHERE step = ? AND inputs IS NULL", (self._step,)
        )

    def _note(self, test, key, downloads):
        self._database.execute(
            "REPLACE INTO outcomes VALUES (?, ?, ?, ?)", (self._step, test, key, downloads)
        )
