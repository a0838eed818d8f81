"""./dev audit: faults from a seed, then every committed row against every record in Kafka.

Exit codes: 0 everything holds, 1 it does not, 2 the audit could not be carried out.
"""

import argparse
import os
import shlex
import sys

from audit import plan, report, runner, setup_option
from audit.docs import write_docs
from audit.episode import Options
from audit.sinks import command as other_sinks
from audit.state import State
from support.rigs.relay import binary

HOLDS, DOES_NOT_HOLD, NOT_CARRIED_OUT = 0, 1, 2
_INTERRUPTED = 130
# What shapes the plan; the rest may differ when a run is taken up again.
_ASKED = ("seed", "kills", "guarantee", "plugin", "only", "without", "per_episode", "bulk_share",
          "rate", "id_header", "relay_command", "ignore", "no_standby", "no_walsender",
          "duplicates_per_kill", "cluster_faults", "partitions", "setup")
# Any of these asks for the crash audit on one broker.
_ONE_BROKER = ("kills", "bulk_share", "duplicates_per_kill", "no_disk_full", "relay_command",
               "id_header", "no_standby", "no_walsender")
_CLUSTER_DEFAULTS = {"cluster_faults": 30, "plugin": "all", "rate": 200}


def _names(text):
    return [name for name in text.split(",") if name]


def parser():
    made = argparse.ArgumentParser(
        prog="./dev audit", description=__doc__.splitlines()[0],
        epilog=f"kinds of fault on three brokers: {', '.join(plan.CLUSTER_KINDS)}; "
               f"on one broker: {', '.join(plan.KINDS)}")
    add = made.add_argument
    add("--sink", choices=other_sinks.SINKS,
        help="audit this sink in place of Kafka; --sink NAME --help lists its options")
    add("--cluster-faults", type=int, metavar="N",
        help="three brokers, the default: so many cluster faults in all (default 30)")
    add("--kills", type=int, default=60, metavar="N",
        help="one broker: kills for each guarantee, shared by the plugins (default 60)")
    add("--partitions", type=int, metavar="N",
        help="three brokers: partitions of a topic (default 3); many call for several producers")
    add("--seed", type=int, default=1)
    add("--guarantee", choices=[*plan.GUARANTEES, "both"], default=plan.AT_LEAST_ONCE)
    add("--plugin", choices=[*plan.PLUGINS, "both", plan.POLLING, "all"], default="both",
        help="polling and all, the default there, need three brokers")
    setup_option.add_to(made)
    add("--rate", type=int, default=1_000,
        help="committed events a second (default 200 on three brokers, 1000 on one)")
    add("--only", type=_names, default=[], metavar="KIND,…", help="only these kinds of fault")
    add("--without", type=_names, default=[], metavar="KIND,…")
    add("--bulk-share", type=float, metavar="0…1",
        help="share of faults in the middle of a transaction of 50,000 rows")
    add("--per-episode", type=int, default=25, metavar="N", help="faults between two comparisons")
    add("--parallel", type=int, default=1, metavar="N",
        help="workers, each with servers of its own")
    add("--resume", metavar="FILE", help="state file: made when missing, else taken up again")
    add("--binary", metavar="PATH",
        help="the outrider binary (default: OUTRIDER_BIN, or the build)")
    add("--duplicates-per-kill", type=float, metavar="N",
        help="at most so many duplicates per SIGKILL, at least once (default: 10, and the "
             "events between two writes of the receipts)")
    add("--no-disk-full", action="store_true", help="do not mount a small disk for the broker")
    add("--write-docs", action="store_true", help="write docs/reference/audit.md")
    add("--report", nargs="+", metavar="FILE", help="no run: the report of these state files")
    other = made.add_argument_group("another relay")
    other.add_argument("--relay-command", default="", metavar="CMD",
                       help="command line with placeholders, see docs/reference/audit.md")
    other.add_argument("--id-header", default="id", metavar="NAME")
    other.add_argument("--ignore", type=_names, default=[], metavar="COUNT,…",
                       help="counts that do not fail the audit, e.g. wrong_payload,wrong_key")
    other.add_argument("--no-standby", action="store_true", help="never start a second relay")
    other.add_argument("--no-walsender", action="store_true",
                       help="the relay holds no replication connection")
    return made


def parse(made, words):
    """The arguments, with the defaults of the audit that they ask for."""
    arguments = made.parse_args(words)
    unset = argparse.Namespace(**dict.fromkeys(vars(arguments)))
    given = {name for name, value in vars(made.parse_args(words, unset)).items()
             if value is not None}
    named = arguments.only + arguments.without
    one_broker = given.intersection(_ONE_BROKER) or set(named).intersection(plan.KINDS)
    if arguments.resume and os.path.exists(arguments.resume):
        one_broker = one_broker or not State.load(arguments.resume).asked.get("cluster_faults")
    if not one_broker:
        vars(arguments).update({name: value for name, value in _CLUSTER_DEFAULTS.items()
                                if name not in given})
        if arguments.cluster_faults < 1:
            made.error("--cluster-faults must be at least 1")
    elif "cluster_faults" in given or arguments.plugin in (plan.POLLING, "all"):
        made.error("--cluster-faults and polling need three brokers, but another option (such as "
                   "--kills), a kind of fault or the state file is for one broker; make two runs")
    setup_option.check(made, arguments)
    kinds = plan.KINDS if one_broker else plan.CLUSTER_KINDS
    for name in named:
        if name not in kinds:
            made.error(f'no kind of fault "{name}"; there are {", ".join(kinds)}')
    try:
        _plans(vars(arguments))
    except ValueError as error:
        made.error(str(error))
    return arguments


def _plans(asked):
    without = list(asked["without"])
    if asked["no_standby"]:
        without += [name for name, kind in plan.KINDS.items() if kind.standby]
    if asked["no_walsender"]:
        without += [name for name in plan.KINDS if name.startswith(("walsender", "link"))]
    plugins = {"both": plan.PLUGINS, "all": (*plan.PLUGINS, plan.POLLING)}.get(
        asked["plugin"], (asked["plugin"],))
    both = asked["guarantee"] == "both"
    guarantees = plan.GUARANTEES if both else (asked["guarantee"],)
    if asked.get("cluster_faults"):
        return plan.make_cluster(asked["seed"], asked["cluster_faults"], plugins, guarantees,
                                 asked["only"], without, asked["per_episode"])
    return plan.make(asked["seed"], asked["kills"] * len(guarantees), plugins, guarantees,
                     asked["only"], without, asked["per_episode"], asked["bulk_share"])


def _state(arguments, made):
    asked = {name: getattr(arguments, name) for name in _ASKED}
    if arguments.resume and os.path.exists(arguments.resume):
        state = State.load(arguments.resume)
        different = [name for name in _ASKED if state.asked.get(name) != asked[name]]
        if different:
            made.error(f"{arguments.resume} is of a run with other "
                       f"{', '.join('--' + name.replace('_', '-') for name in different)}; "
                       "give the same options or another file")
        return state
    return State(arguments.resume, asked)


def command_of(asked):
    """The command that repeats a run."""
    defaults = vars(parser().parse_args([]))
    size = "cluster_faults" if asked.get("cluster_faults") else "kills"
    if size == "cluster_faults":
        defaults.update(_CLUSTER_DEFAULTS)
    words = ["./dev", "audit"]
    for name in _ASKED:
        value = asked.get(name)
        if name in (size, "seed", "guarantee") or value != defaults[name]:
            option = "--" + name.replace("_", "-")
            if value is True:
                words.append(option)
            elif isinstance(value, list):
                words += [option, ",".join(value)]
            else:
                words += [option, str(value)]
    return shlex.join(words)


def finish(states, write):
    """Print the report; the exit code."""
    failures, undone = [], []
    for state in states:
        results = list(state.results.values())
        print(f"\n{command_of(state.asked)}\n{state.facts.get('versions', '')}\n")
        print(report.terminal(results) + "\n")
        if not results:
            undone.append("no episode is done")
        for group in report.groups(results):
            undone += group.not_carried_out()
            failures += group.failures(state.asked["ignore"],
                                       report.duplicates_allowed(state.asked))
    if write:
        print(f"{write_docs(states, command_of)} is written")
    return _conclude(failures, undone)


def _conclude(failures, undone):
    for text in undone:
        print(f"NOT CARRIED OUT  {text}")
    for text in failures:
        print(f"DOES NOT HOLD  {text}")
    if undone and not failures:
        return NOT_CARRIED_OUT
    print("the audit does not hold" if failures else "the audit holds")
    return DOES_NOT_HOLD if failures else HOLDS


def _choose_binary(arguments):
    if arguments.binary:
        os.environ["OUTRIDER_BIN"] = os.path.abspath(arguments.binary)


def _audit_sink(arguments):
    _choose_binary(arguments)
    state = State(None, vars(arguments))
    options = Options(sink=arguments.sink, setup=arguments.setup)
    try:
        # The run ends at a stalled episode, whose fault may still be in place.
        if not runner.run(other_sinks.plans(arguments), state, options, fail_fast=True):
            return _INTERRUPTED
    except runner.WorkerDied as error:
        return _conclude([], [str(error)])
    return _conclude(*other_sinks.print_report(arguments, list(state.results.values())))


def main(words=None):
    if other_sinks.is_asked_for(words):
        return _audit_sink(other_sinks.parse(words))
    made = parser()
    arguments = parse(made, words)
    if arguments.report:
        states = [State.load(path) for path in arguments.report]
        for state in states:
            state.facts["episodes"] = len(_plans(state.asked))
        code = finish(states, arguments.write_docs)
        missing = sum(state.facts["episodes"] - len(state.results) for state in states)
        if missing > 0:
            print(f"NOT CARRIED OUT  {missing} episodes are not done yet")
        return NOT_CARRIED_OUT if missing > 0 and code == HOLDS else code
    _choose_binary(arguments)
    state = _state(arguments, made)
    tested = "" if arguments.relay_command else binary()
    state.facts = {"machine": report.machine(), "versions": report.versions(tested),
                   "date": report.today(), "parallel": arguments.parallel,
                   "episodes": len(_plans(state.asked))}
    options = Options(relay_command=arguments.relay_command, rate=arguments.rate,
                      partitions=arguments.partitions, setup=arguments.setup,
                      id_header=arguments.id_header, disk=not arguments.no_disk_full,
                      walsender=not arguments.no_walsender,
                      settle_s=3 if arguments.relay_command else 20)
    plans = _plans(state.asked)
    kills, steps = sum(one.kills for one in plans), sum(len(one.steps) for one in plans)
    print(f"{kills:,} kills among {steps:,} faults in {len(plans)} episodes, "
          f"seed {arguments.seed}", flush=True)
    state.save()
    if not runner.run(plans, state, options, arguments.parallel):
        return _INTERRUPTED
    return finish([state], arguments.write_docs)


if __name__ == "__main__":
    sys.exit(main())
