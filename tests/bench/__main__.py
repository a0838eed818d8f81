"""./dev bench: every relay on the same rows, in turns, each run audited.

Exit codes: 1 for a regression against the last release, or if this build did not deliver every
event in order; 2 if it could not be compared with that release; otherwise 0. A target never counts.
"""

import argparse
import hashlib
import os
import re
import sys

from audit.report import machine, plain, today, versions
from bench import builds, contestants, docs, goals, plans, report, shape_report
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
        help="quick (default): the runs that enter a guard or a target; targets: the main"
             " comparisons, about half an hour; figures: all that the manual shows, over an hour;"
             " full: everything, for hours, and goes on where it was ended; list: scenarios and"
             " contestants; report: a session again; docs: writes those tables of the README and"
             " the manual that a session has measured")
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
        asked = {**asked, "binary": hashlib.sha256(program.read()).hexdigest()[:16],
                 **builds.facts(outrider)}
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
    servers = versions(outrider).partition(", ")[2]
    state.data["facts"].update(date=today(), machine=machine(), **builds.facts(outrider),
                               versions=f"{servers}, {_debezium()}",
                               settings=SETTINGS, sizes=f"{asked['rows']:,} rows of backlog, "
                               f"{plans.steady_seconds(asked['profile'], asked['seconds'])} s of "
                               "steady load")
    for name in ("date", "machine", "build", "release", "versions", "settings", "sizes"):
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
    runs, obstacles = state.runs, state.data["obstacles"]
    guards = goals.guard_lines(runs)
    for title, lines, of in (
            ("targets, which do not decide the exit code", goals.target_lines(runs), goals.TARGETS),
            ("guards against a regression", guards, goals.GUARDS)):
        print(f"\n{title}\n{plain(report.goal_rows(lines))}")
        for goal in goals.lost(runs, obstacles, of):
            print(f"not measured: {goal.text}")
    ours = [run for run in runs if run["contestant"].startswith("outrider")]
    if any("failure" in run for run in ours) or any(holds is False for *_, holds in guards):
        return DOES_NOT_HOLD
    return NOT_MEASURED if goals.lost(runs, obstacles, goals.GUARDS) or not ours else HOLDS


def write_docs(state, anyway):
    """Returns the exit code."""
    why = not anyway and docs.unfit(state.data, plans.SIZES)
    if why:
        print(f"not written: {why} (--anyway writes it)", file=sys.stderr)
        return NOT_MEASURED
    written, left = docs.write(state.data, anyway)
    for section, lacking in left.items():
        more = f" and {len(lacking) - 3} more" if len(lacking) > 3 else ""
        print(f"left as it is: {section}, for too few rounds of {', '.join(lacking[:3])}{more}")
    print("written: " + (", ".join(written) or "nothing"))
    return 0 if written else NOT_MEASURED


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
        return write_docs(state, arguments.anyway)
    return show(state, scenarios)


if __name__ == "__main__":
    sys.exit(main())
