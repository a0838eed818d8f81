"""The results in docs/reference/audit.md: a row for each run, and all rows of one build."""

import os
import re

from audit import cluster_report, report

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PATH = os.path.join("docs/reference/audit.md")
_MARK = "audits"
_HEAD = ["Flags of `./dev audit`", "Against", "Faults", "Events", "Lost", "Inversions",
         "Duplicates", "Verdict"]


def write_row(command, versions, machine, results, faults, failures, where="", note="", page=PATH):
    """Adds or replaces the row of a command. Rows of another build or machine are dropped."""
    build, _, broker = versions.rpartition(", ")
    measured = f"Measured with {build}; {machine}."
    sums = [f"{sum(result.get(name, 0) for result in results):,}"
            for name in ("committed", "lost", "inversions", "duplicates")]
    sums[-1] += note
    reasons = "; ".join(text.splitlines()[0].replace("|", "/") for text in failures)
    flags = f"`{command.removeprefix('./dev audit ')}`"
    old = _find(_MARK, page).group(1).splitlines()
    kept = [line[2:-2].split(" | ") for line in old if line.startswith("| `") and measured in old]
    rows = {row[0]: row for row in kept}
    rows[flags] = [flags, broker + where, f"{faults:,}", *sums,
                   f"**fails:** {reasons}" if failures else "holds"]
    replace_results(_MARK, f"{report.markdown([_HEAD, *rows.values()])}\n\n{measured}\n", page)


def _per_kill(groups):
    kills = [fault for group in groups if group.guarantee != report.EXACTLY_ONCE
             for fault in group.plain_kills()]
    if not kills:
        return ""
    average = sum(fault["duplicates"] for fault in kills) / len(kills)
    return f" ({average:.0f} a kill under steady load)"


def write_docs(states, command_of):
    """Writes the rows of runs against Kafka; returns the page's path."""
    for state in states:
        groups = report.groups(state.results.values())
        results = [result for group in groups for result in group.results]
        failures = [text for group in groups
                    for text in group.not_carried_out() + group.failures(
                        state.asked["ignore"], report.duplicates_allowed(state.asked))]
        if len(state.results) < state.facts["episodes"]:
            failures.append(f"only {len(state.results)} of {state.facts['episodes']} episodes ran")
        run = command_of(state.asked), state.facts["versions"], state.facts["machine"], results
        if state.asked.get("cluster_faults"):
            faults = sum(map(cluster_report.cluster_faults, results))
            write_row(*run, faults, failures, where=", three brokers")
        else:
            write_row(*run, sum(group.kills for group in groups), failures, note=_per_kill(groups))
    return PATH


def _find(mark, page):
    with open(os.path.join(ROOT, page), encoding="utf-8") as file:
        return re.search(f"<!-- results: {mark} -->\n(.*?)<!-- end -->", file.read(), re.S)


def replace_results(mark, results, page=PATH):
    old = _find(mark, page)
    with open(os.path.join(ROOT, page), "w", encoding="utf-8") as out:
        out.write(old.string[:old.start(1)] + results + old.string[old.end(1):])
