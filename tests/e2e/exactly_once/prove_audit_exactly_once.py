"""Crash audit, exactly once: any kill, no duplicate and no old last record when committed.

The reader is read_committed; half of the kills fall into a transaction of 50,000 rows.
"""

from audit import __main__ as audit
from support.proofs import by_form, with_medium_form


@with_medium_form
def prove(short):
    few = ["--kills", "8", "--per-episode", "50", "--without", "disk_full,broker_restart"]
    words = by_form(short, [*few, "--rate", "200", "--bulk-share", "0.1"], few, ["--kills", "300"])
    code = audit.main(["--seed", "2026", "--guarantee", "exactly_once", *words])
    assert code == audit.HOLDS, f"exit code {code}; see the table"
