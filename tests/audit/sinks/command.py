"""./dev audit --sink: faults from a seed, then every committed row against every message."""

import argparse
import contextlib
import importlib
import itertools
import os
import traceback

from audit import docs, report
from audit.sinks import plan, tables
from audit.sinks.episode import Episode
from support.rigs.relay import binary
from support.servers.postgres_cluster import PostgresCluster

HOLDS, DOES_NOT_HOLD, NOT_CARRIED_OUT = 0, 1, 2
SINKS = tuple(plan.KINDS)


def is_asked_for(words):
    parser = argparse.ArgumentParser(prog="./dev audit", add_help=False, allow_abbrev=False)
    parser.add_argument("--sink")
    return parser.parse_known_args(words)[0].sink is not None


def _parse(words):
    kinds = "; ".join(f"{sink}: {', '.join(names)}" for sink, names in plan.KINDS.items())
    parser = argparse.ArgumentParser(
        prog="./dev audit", description=__doc__, epilog=f"kinds of fault for {kinds}"
    )
    add = parser.add_argument
    add("--sink", choices=SINKS, required=True)
    add("--faults", type=int, default=200, metavar="N", help="at least so many (default 200)")
    add("--seed", type=int, default=1)
    add("--plugin", choices=[*plan.MODES, "all"], default="all")
    add("--only", default="", metavar="KIND,…", help="only these kinds of fault")
    add("--binary", metavar="PATH", help="the outrider binary (default: OUTRIDER_BIN or the build)")
    add("--write-docs", action="store_true", help="write docs/evidence/audit.md")
    asked = parser.parse_args(words)
    asked.only = [name for name in asked.only.split(",") if name]
    for name in asked.only:
        if name not in plan.KINDS[asked.sink]:
            parser.error(f'no kind of fault "{name}" for {asked.sink}; --help lists them')
    if asked.faults < 1:
        parser.error("--faults must be at least 1")
    return asked


def _command_of(asked):
    words = f"./dev audit --sink {asked.sink} --seed {asked.seed} --faults {asked.faults}"
    if asked.plugin != "all":
        words += f" --plugin {asked.plugin}"
    return words + (f" --only {','.join(asked.only)}" if asked.only else "")


def _run(broker, plans):
    total = sum(len(one.steps) for one in plans)
    numbers = itertools.count(1)

    def progress():
        if (done := next(numbers)) % 10 == 0:
            print(f"   … {done} of {total} faults", flush=True)

    results = []
    with PostgresCluster() as cluster:
        for one in plans:
            results.append(Episode(cluster, broker, one, progress).run())
            failures = tables.failures(results[-1:], broker.deduplicates)
            print("   " + ("; ".join(failures) or f"{one.mode} holds"), flush=True)
            if results[-1].stalled:
                break  # Its fault may still be in place.
    return results


def _finish(asked, broker, results, versions):
    """Print the report; the exit code."""
    both = [tables.by_mode(results), tables.by_kind(results, plan.KINDS[asked.sink])]
    failures = tables.failures(results, broker.deduplicates)
    done = sum(len(result.faults) for result in results)
    print(f"\n{_command_of(asked)}\n{versions}\n\n" + "\n\n".join(map(report.plain, both)) + "\n")
    if not failures and done < asked.faults:
        print(f"NOT CARRIED OUT  only {done} faults took effect")
        return NOT_CARRIED_OUT
    for text in failures:
        print(f"DOES NOT HOLD  {text}")
    if asked.write_docs:
        listed = "".join(f"\n- {text}" for text in failures)
        parts = [f"```sh\n{_command_of(asked)}\n```", f"{versions}; {report.machine()}."]
        parts.append(docs.summary(both[0]))
        parts.append(f"Does not hold:\n{listed}" if failures else "Everything holds.")
        docs.replace_results(asked.sink, "\n\n".join(parts) + "\n")
        print(f"{docs.PATH} is written")
    print("the audit does not hold" if failures else "the audit holds")
    return DOES_NOT_HOLD if failures else HOLDS


def main(words=None):
    asked = _parse(words)
    if asked.binary:
        os.environ["OUTRIDER_BIN"] = os.path.abspath(asked.binary)
    modes = plan.MODES if asked.plugin == "all" else (asked.plugin,)
    plans = plan.make(asked.sink, asked.seed, asked.faults, asked.only, modes)
    try:
        # Imported late: --help needs no client library.
        module = importlib.import_module(f"audit.sinks.{asked.sink}")
        with contextlib.closing(module.Broker()) as broker:
            versions = report.versions(binary(), broker.version)
            results = _run(broker, plans)
    except KeyboardInterrupt:
        return 130
    except Exception as error:
        traceback.print_exc()
        print(f"NOT CARRIED OUT  {error}")
        return NOT_CARRIED_OUT
    return _finish(asked, broker, results, versions)
