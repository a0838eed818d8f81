"""Webhooks: every answer, hangs, cut answers and kills lose nothing, and keep order and signatures.

./dev audit --sink webhook has the long form, with its table in docs/reference/audit.md.
"""

from audit import __main__ as audit
from audit.sinks import plan
from support.proofs import by_form, with_medium_form


@with_medium_form
def prove(short):
    each_once = ["--faults", str(len(plan.KINDS["webhook"])), "--plugin", "pgoutput"]
    words = by_form(short, each_once, ["--faults", "60"], ["--faults", "200"])
    code = audit.main(["--sink", "webhook", "--seed", "1", *words])
    assert code == audit.HOLDS, f"exit code {code}; see the table"
