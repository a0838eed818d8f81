"""./dev audit --sink: faults from a seed, then every committed row against every message."""

import argparse
import os

from audit import docs, report, setup_option
from audit.sinks import plan, tables
from support.downloads.nats_tools import CLUSTER_GENERATIONS
from support.rigs.installation import INIT
from support.rigs.relay import binary

SINKS = tuple(plan.KINDS)


def is_asked_for(words):
    parser = argparse.ArgumentParser(prog="./dev audit", add_help=False, allow_abbrev=False)
    parser.add_argument("--sink")
    return parser.parse_known_args(words)[0].sink is not None


def parse(words):
    kinds = "; ".join(f"{sink}: {', '.join(names)}" for sink, names in plan.KINDS.items())
    parser = argparse.ArgumentParser(
        prog="./dev audit", description=__doc__, epilog=f"kinds of fault for {kinds}"
    )
    add = parser.add_argument
    add("--sink", choices=SINKS, required=True)
    add("--faults", type=int, default=200, metavar="N", help="at least so many (default 200)")
    add("--seed", type=int, default=1)
    add("--plugin", choices=[*plan.MODES, "all"], default="all")
    setup_option.add_to(parser)
    add("--only", default="", metavar="KIND,…", help="only these kinds of fault")
    add("--nats", choices=CLUSTER_GENERATIONS, default="2.10", help="the server of --sink nats")
    add("--binary", metavar="PATH", help="the outrider binary (default: OUTRIDER_BIN or the build)")
    add("--write-docs", action="store_true", help="write docs/reference/audit.md")
    asked = parser.parse_args(words)
    asked.only = [name for name in asked.only.split(",") if name]
    for name in asked.only:
        if name not in plan.KINDS[asked.sink]:
            parser.error(f'no kind of fault "{name}" for {asked.sink}; --help lists them')
    setup_option.check(parser, asked)
    if asked.faults < 1:
        parser.error("--faults must be at least 1")
    if asked.sink == "nats":
        os.environ["TEST_NATS"] = asked.nats
    return asked


def _command_of(asked):
    words = f"./dev audit --sink {asked.sink} --seed {asked.seed} --faults {asked.faults}"
    if asked.sink == "nats":
        words += f" --nats {asked.nats}"
    if asked.plugin != "all":
        words += f" --plugin {asked.plugin}"
    if asked.setup != INIT:
        words += f" --setup {asked.setup}"
    return words + (f" --only {','.join(asked.only)}" if asked.only else "")


def plans(asked):
    modes = plan.MODES if asked.plugin == "all" else (asked.plugin,)
    return plan.make(asked.sink, asked.seed, asked.faults, asked.only, modes)


def print_report(asked, results):
    """Returns two lists: what does not hold, and what was not carried out."""
    if "error" in results[-1]:
        return [], [results[-1]["error"]]
    versions = report.versions(binary(), results[0]["broker"])
    both = [tables.by_mode(results), tables.by_kind(results, plan.KINDS[asked.sink])]
    failures = tables.failures(results)
    done = sum(len(result["faults"]) for result in results)
    print(f"\n{_command_of(asked)}\n{versions}\n\n" + "\n\n".join(map(report.plain, both)) + "\n")
    if not failures and done < asked.faults:
        return [], [f"only {done} faults took effect"]
    if asked.write_docs:
        docs.write_row(_command_of(asked), versions, report.machine(), results, done, failures)
        print(f"{docs.PATH} is written")
    return failures, []
