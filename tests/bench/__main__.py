"""./dev bench: every relay on the same rows, in turns, each run audited.

Exit codes: 0 every line that must hold does, 1 one does not, 2 one could not be measured.
"""

import argparse
import hashlib
import os
import re
import sys

from audit.report import machine, plain, today, versions
from bench import contestants, docs, goals, plans, report, shape_report
from bench.runner import Runner, State, say
from bench.stage import programs_folder
from support.paths import SUPPORT
from support.rigs.relay import binary

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
STATE = os.path.join(ROOT, "build", "bench")
HOLDS, DOES_NOT_HOLD, NOT_MEASURED = 0, 1, 2
SETTINGS = ("the README's configuration, with the table and receipts of init; one Kafka node, "
            "acks=all, 3 topics; everything on one machine")


def _names(text):
    return [name for name in text.split(",") if name]


def parser():
    made = argparse.ArgumentParser(prog="./dev bench", description=__doc__.splitlines()[0])
    add = made.add_argument
    add("what", nargs="?", default="quick", choices=[*plans.PROFILES, "list", "report", "docs"],
        help="quick (default): the runs that enter a limit; figures: also those that only fill the"
             " manual, over an hour; full: everything, for hours, and goes on where it was ended;"
             " list: scenarios and contestants; report: the last quick session again; docs: writes"
             " the README and the manual from the last session of figures, and from as much of a"
             " full one as there is")
    add("--scenario", type=_names, default=[], metavar="NAME,…")
    add("--contestant", type=_names, default=[], metavar="NAME,…")
    add("--script", action="append", default=[], metavar="PATH",
        help="another relay's script, as in tests/bench/contestants; it takes part on the WAL")
    add("--rows", type=int, metavar="N", help="rows of a backlog")
    add("--seconds", type=int, metavar="N", help="length of a steady load")
    add("--rounds", type=int, metavar="N")
    add("--again", action="store_true", help="forget what an ended session has measured")
    add("--anyway", action="store_true", help="write the page though the session is not fit for it")
    add("--from", dest="source", choices=sorted(plans.PROFILES),
        help="the session that report (default: quick) and docs (default: figures) read")
    return made


def plan(arguments, found):
    """(items, what shapes them) after the options."""
    profile = arguments.what if arguments.what in plans.PROFILES else arguments.source
    rows, seconds = plans.SIZES[profile]
    rows, seconds = arguments.rows or rows, arguments.seconds or seconds
    guests = [one.name for one in found.values()
              if not one.script.startswith(os.path.join(contestants.HERE, "contestants", ""))]
    items = []
    for item in plans.PROFILES[profile](rows, seconds):
        names = [name for name in (*item.contestants, *(guests if item.open_to_guests else ()))
                 if not arguments.contestant or name in arguments.contestant]
        if names and (not arguments.scenario or item.scenario.name in arguments.scenario):
            # Whoever names a contestant or brings one wants to compare, which needs every round.
            once = () if arguments.contestant or guests else item.once
            items.append(plans.Item(item.scenario, tuple(names), arguments.rounds or item.rounds,
                                    once=once))
    if not items:
        sys.exit("no scenario or contestant has that name: ./dev bench list shows them")
    return items, {"profile": profile, "rows": rows, "seconds": seconds}


def session(arguments, asked, outrider):
    """The state to go on with: an ended session of the same binary and sizes, or a new one."""
    with open(outrider, "rb") as program:
        asked = {**asked, "binary": hashlib.sha256(program.read()).hexdigest()[:16]}
    path = os.path.join(STATE, asked["profile"] + ".json")
    old = State.read(path)
    # The full one may be put together from parts (--scenario, --contestant).
    goes_on = old and (asked["profile"] == "full" or not old.data["complete"])
    if goes_on and old.data["asked"] == asked and not arguments.again:
        say(f"going on with the session of {old.data['facts'].get('date')}: {len(old.runs)} runs "
            "are done (--again begins anew)")
        return old
    return State(path, asked)


def _debezium():
    pom = (SUPPORT / "downloads/debezium_pom.xml").read_text(encoding="utf-8")
    return "Debezium " + re.search(r">([\d.]+Final)<", pom)[1]


def measure(arguments, items, asked, found):
    outrider = binary()
    programs = programs_folder(outrider)
    state = session(arguments, asked, outrider)
    state.data["facts"].update(date=today(), machine=machine(),
                               versions=f"{versions(outrider)}, {_debezium()}",
                               settings=SETTINGS, sizes=f"{asked['rows']:,} rows of backlog, "
                               f"{plans.steady_seconds(asked['profile'], asked['seconds'])} s of "
                               "steady load")
    for name in ("date", "machine", "versions", "settings", "sizes"):
        say(f"{name}: {state.data['facts'][name]}")
    if asked["profile"] == "figures" and not (arguments.scenario or arguments.contestant):
        say("on a quiet machine this takes over an hour")
    Runner(state, items, found, programs, outrider).run(plans.warm_up(asked["rows"], items))
    return state


def show(state, scenarios):
    """The report; returns the exit code."""
    for title, table in shape_report.all_tables(state.runs, scenarios):
        print(f"\n{title}\n{plain(table)}")
    for line in report.failures(state.data):
        print(f"\nno figure: {line}")
    goal_rows = report.goal_rows(state.runs)
    print(f"\nwhat has to hold\n{plain(goal_rows)}")
    lost = goals.lost(state.runs, state.data["obstacles"])
    for goal in lost:
        print(f"not measured: {goal.text}")
    held = [row[-1] for row in goal_rows[1:]]
    if any("failure" in run and run["contestant"].startswith("outrider") for run in state.runs):
        return DOES_NOT_HOLD
    if "NO" in held:
        return DOES_NOT_HOLD
    return NOT_MEASURED if lost or not held else HOLDS


def main():
    arguments = parser().parse_args()
    arguments.source = arguments.source or ("figures" if arguments.what == "docs" else "quick")
    found = contestants.find(arguments.script)
    items, asked = plan(arguments, found)
    scenarios = [item.scenario for item in items]
    if arguments.what == "list":
        print("\n".join(f"{one.name:<26}{one.title}" for one in scenarios))
        print("\n" + "\n".join(f"{one.name:<34}{one.kind}" for one in found.values()))
        return 0
    if arguments.what in plans.PROFILES:
        return show(measure(arguments, items, asked, found), scenarios)
    state = State.read(os.path.join(STATE, arguments.source + ".json"))
    if state is None:
        print(f"nothing is measured yet: ./dev bench {arguments.source}", file=sys.stderr)
        return NOT_MEASURED
    if arguments.what == "docs":
        if lacking := docs.lacking(state.runs):
            print(f"not written: too few rounds of {', '.join(lacking)}", file=sys.stderr)
            return NOT_MEASURED
        why = not arguments.anyway and docs.unfit(state.data, plans.SIZES)
        if why:
            print(f"not written: {why} (--anyway writes it)", file=sys.stderr)
            return NOT_MEASURED
        full = State.read(os.path.join(STATE, "full.json"))
        written = docs.write(state.data, scenarios, full and full.data)
        print("written: " + ", ".join(written))
        return 0
    return show(state, scenarios)


if __name__ == "__main__":
    sys.exit(main())
