"""Crash audit, at least once: any kill, nothing lost, order kept, few duplicates.

./dev audit has the long form, with its seed, its length and its table in docs/reference/audit.md.
"""

from audit import __main__ as audit
from support.proofs import by_form, with_medium_form


@with_medium_form
def prove(short):
    few = ["--kills", "8", "--per-episode", "50", "--without", "disk_full,broker_restart",
           # A machine full of other tests schedules late; the long form has the goal.
           "--duplicates-per-kill", "200"]
    words = by_form(short, [*few, "--rate", "200", "--bulk-share", "0"], few, ["--kills", "1000"])
    code = audit.main(["--seed", "2026", "--guarantee", "at_least_once", *words])
    assert code == audit.HOLDS, f"exit code {code}; see the table"
