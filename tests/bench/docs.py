"""The measured sections of docs/reference/performance.md and of the README.

Each section says which build it is of, and is replaced only by a session that has all its figures.
So a short session can renew its own tables and leave the others.
"""

import os
import re
import textwrap

from audit.docs import replace_results
from bench import goals, page_tables, plans
from bench.headline import Headline
from bench.runner import QUIET_LOAD
from support.debezium.debezium_connect import TUNED_CONNECTOR

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PATH = os.path.join("docs/reference/performance.md")
README = "README.md"
_LIMIT = re.compile(r" \((at least|at most|under) [^)]*\)")


def unfit(data, sizes):
    """Why these figures must not be published, or None."""
    asked, load = data["asked"], data["facts"].get("load_before", 0)
    if not data["complete"]:
        return "the session was not ended"
    if (asked["rows"], asked["seconds"]) != sizes[asked["profile"]]:
        return f"it was a small one, of {asked['rows']:,} rows"
    if load > QUIET_LOAD * os.cpu_count():
        return f"the machine was busy (load {load})"
    if any("failure" in run and run["contestant"].startswith("outrider") for run in data["runs"]):
        return "a run of this build failed"
    if ".dirty" in data["facts"].get("build", ""):
        return "the binary was built from uncommitted changes"
    return None


def lacking(tables, runs):
    """The runs that these tables need, and that have fewer rounds with a figure than planned."""
    planned = {item.scenario.name: item.rounds for item in plans.figures(*plans.SIZES["figures"])}
    return sorted({f"{figure.contestant} in {figure.scenario}"
                   for table in tables for figure in table.needs()
                   if len(figure.rounds(runs)) < planned[figure.scenario]})


def _tables(tables, runs):
    texts = ((table.title, table.text(runs)) for table in tables)
    return [f"### {title}\n\n{text}" if title else text for title, text in texts if text]


def _paragraph(text):
    return textwrap.fill(text, 120, break_on_hyphens=False)


def _origin(facts):
    return f"{facts['date']}, {facts['machine']}; {facts['build']}, {facts['versions']}."


def _headline(data, tables):
    tuned, facts = TUNED_CONNECTOR, data["facts"]
    note = (f"The better figure is bold. Build {facts['build'].split()[1]} shared "
            f"{facts['machine'].split(', ')[0]} with the servers and the load. "
            f"Debezium's latency includes the {tuned['poll.interval.ms']} ms between its polls, and "
            f"the {tuned['producer.override.linger.ms']} ms that it waits for each batch.")
    return [*_tables(tables, data["runs"]), _paragraph(note)]


def _targets(data, tables):
    release = data["facts"].get("release")
    origin = _origin(data["facts"]) + (f" The last release is {release}." if release else "")
    return [_paragraph(origin), *_tables(tables, data["runs"]), *_shortfall(data, tables)]


def _others(data, tables):
    parts = [_paragraph(_origin(data["facts"])), *_tables(tables, data["runs"])]
    if wal := goals.Figure("single", goals.OURS, "wal_bytes").value(data["runs"]):
        parts.append(_paragraph(
            f"An event with its own transaction wrote about {page_tables.rounded(wal):,.0f} bytes of "
            f"WAL. At 1,000 a second, an outage therefore keeps {wal * 3.6e-3:.1f} GB an hour."))
    return parts + _shortfall(data, tables)


def _shortfall(data, tables):
    """What was written in spite of missing rounds says so."""
    missing = lacking(tables, data["runs"])
    return [_paragraph(f"These runs have fewer rounds: {', '.join(missing)}.")
            ] if missing else []


#: Name: (page, tables, what gives its paragraphs).
SECTIONS = {"headline": (README, (Headline(),), _headline),
            "targets": (PATH, page_tables.TARGETS, _targets),
            "kafka": (PATH, page_tables.OTHERS, _others)}


def section(name, data):
    _page, tables, paragraphs = SECTIONS[name]
    return "\n\n".join(paragraphs(data, tables)) + "\n"


def listed(lines):
    """Lines of a report as a list, without their limits."""
    return "".join(f"- {_LIMIT.sub('', line)}\n" for line in lines)


def columns(table, *heads):
    """The table with only these columns; the terminal shows all."""
    return [[row[table[0].index(head)] for head in heads] for row in table]


def write_section(name, figures, page=PATH):
    """Replaces one section of results, and leaves the rest of the page."""
    replace_results(name, figures, os.path.join(ROOT, page))


def write(data, anyway=False):
    """Returns the sections that were written, and {each other one: the runs that it lacks}.

    `anyway` accepts too few rounds, as long as the section has a figure for each of its runs.
    """
    written, left = [], {}
    for name, (page, tables, _paragraphs) in SECTIONS.items():
        missing = lacking(tables, data["runs"])
        measured = all(figure.rounds(data["runs"]) for table in tables for figure in table.needs())
        if missing and not (anyway and measured):
            left[f"{name} in {page}"] = missing
        else:
            write_section(name, section(name, data), page)
            written.append(f"{name} in {page}")
    return written, left
