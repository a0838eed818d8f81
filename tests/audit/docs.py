"""The figures of docs/reference/audit.md: a run replaces the section of its own kind."""

import os
import re

from audit import report

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PATH = os.path.join("docs/reference/audit.md")
_SHOWN = ("faults", "cluster faults", "kills", "rows committed", "lost", "inversions",
          "inversions of first appearances", "duplicates",
          "duplicates per SIGKILL under steady load", "refused events",
          "dead letters of sound events", "requests that standardwebhooks rejects",
          "pauses by Retry-After", "requests within a Retry-After",
          "duplicates within the window", "rows with a receipt")


def summary(rows):
    """The main lines of a run's first table, without sums. The terminal shows all tables."""
    if rows[0][-1] == "all":
        rows = [row[:-1] for row in rows]
    return report.markdown([rows[0], *(row for row in rows[1:] if row[0] in _SHOWN)])


def _section(state, command_of):
    results = list(state.results.values())
    groups = report.groups(results)
    failures = [text for group in groups
                for text in group.not_carried_out() + group.failures(
                    state.asked["ignore"], report.duplicates_allowed(state.asked))]
    parts = [f"```sh\n{command_of(state.asked)}\n```\n",
             f"{state.facts['versions']}; {state.facts['machine']}; "
             f"{state.facts['parallel']} at a time; {len(results)} of "
             f"{state.facts['episodes']} episodes.\n",
             summary(report.tables(groups)[0]) + "\n"]
    parts.append("Everything holds.\n" if not failures else
                 "Does not hold:\n\n" + "\n".join(f"- {_short(text)}" for text in failures) + "\n")
    return "\n".join(parts)


def _short(text):
    return text.splitlines()[0]


def write_docs(states, command_of):
    """Put the runs' tables between the page's marks; returns its path."""
    for mark, on_cluster in (("three brokers", True), ("one broker", False)):
        sections = [_section(state, command_of) for state in states
                    if bool(state.asked.get("cluster_faults")) == on_cluster]
        if sections:
            replace_results(mark, "\n".join(sections))
    return PATH


def replace_results(mark, results, page=PATH):
    with open(os.path.join(ROOT, page), encoding="utf-8") as file:
        text = file.read()
    old = re.search(f"<!-- results: {mark} -->\n(.*?)<!-- end -->", text, re.S)
    with open(os.path.join(ROOT, page), "w", encoding="utf-8") as out:
        out.write(text[:old.start(1)] + results + text[old.end(1):])
