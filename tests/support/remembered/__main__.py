"""Usage: python -m support.remembered COMMAND

ctest PART/STEP ARGUMENT...  run ctest's tests that have not passed
once PART/STEP PROGRAM...    run a program that reads the whole checkout, unless it has passed
order PART...                print these parts, beginning with those that have failures
forget PART                  forget what has passed in that part
"""

import subprocess
import sys

from support.remembered import ctest
from support.remembered.inputs import Inputs, Snapshot
from support.remembered.ledger import Ledger, forget_part, parts_with_failures, tell_summary


def once(step, command):
    ledger = Ledger(step)
    inputs = Inputs.joined([Snapshot().everything, Inputs(repr(command))])
    if ledger.passed(lambda _test: inputs):
        tell_summary(step, [step])
        return 0
    code = subprocess.call(command)
    if code == 0:
        ledger.note_pass(step, inputs)
    else:
        ledger.note_failure(step)
    return code


def main(arguments):
    match arguments:
        case ["ctest", step, *rest]:
            return ctest.run(step, rest)
        case ["once", step, *command]:
            return once(step, command)
        case ["order", *parts]:
            failed = parts_with_failures()
            print(*sorted(parts, key=lambda part: part not in failed))
        case ["forget", part]:
            forget_part(part)
        case _:
            return __doc__
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
