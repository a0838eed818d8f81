"""The measured sections of docs/reference/performance.md and of the README, and the pictures."""

import os
import re

from audit.docs import replace_results
from audit.report import markdown
from bench import goals, headline, plans, plots, report, shape_report
from bench.runner import QUIET_LOAD

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PATH = os.path.join("docs/reference/performance.md")
README = "README.md"
# `./dev bench report` prints these columns and facts; the page leaves them out.
_DETAILS = ("written/s", "p95 ms", "p99.9 ms", "last record after s", "job s", "load_before",
            "minutes")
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
    if ".dirty" in data["facts"].get("versions", ""):
        return "the binary was built from uncommitted changes"
    return None


def lacking(runs):
    """The runs that the README needs, and that have too few rounds with a figure."""
    return sorted({f"{figure.contestant} in {figure.scenario}" for figure in headline.FIGURES
                   if len(figure.rounds(runs)) < headline.ROUNDS})


def results(data, scenarios, full=None):
    """The measured part of the page. `full` adds its other scenarios."""
    longer = full["runs"] if full else []
    known = {scenario.name for scenario in scenarios}
    more = [run for run in longer if run["scenario"] not in known]
    parts = [_facts(data)]
    for name, (scenario, figure, title) in plots.PLOTS.items():
        if plots.draw(data["runs"], scenario, figure, title):
            parts.append(f"![{title}](../images/{name}.svg)\n")
    parts += _tables(data, scenarios) + capacity(data["runs"] + more)
    if more:
        others = [item.scenario for item in plans.full(*plans.SIZES["full"])]
        parts += ["## Other scenarios\n",
                  "From a separate run of `./dev bench full`; note the number of rounds.\n",
                  _facts(full), *_tables({**full, "runs": more}, others)]
    return "\n".join(parts)


def _facts(data):
    return "".join(f"- {line}\n" for line in report.facts(data) if not line.startswith(_DETAILS))


def _brief(table):
    return markdown([[cell for head, cell in zip(table[0], row) if head not in _DETAILS]
                     for row in table])


def _tables(data, scenarios):
    """Without the last release, which is there for the targets and not for the reader."""
    parts = []
    runs = [run for run in data["runs"] if not run["contestant"].startswith("released")
            and "cpu_to_released" not in run.get("figures", {})]
    for title, table in shape_report.all_tables(runs, scenarios):
        parts += [f"### {title[0].upper()}{title[1:]}\n", _brief(table) + "\n"]
    failures = report.failures(data)
    if failures:
        parts += ["### Without a figure\n",
                  "\n".join(f"- {line.splitlines()[0]}" for line in failures) + "\n"]
    return parts


def capacity(runs):
    """What a steady rate costs, from the live scenarios; [] when they were not measured."""
    wal = goals.Figure("single", goals.OURS, "wal_bytes").value(runs)
    lines = [["events/s", "relay, share of a core", "database, share of a core", "p99 ms",
              "WAL an hour, kept in an outage"]]
    for scenario, rate in (("live-1k", 1_000), ("sustained-5k-144p-2ms", 5_000),
                           ("sustained-20k-144p-2ms", 20_000)):
        row = report.medians(runs, scenario).get(goals.OURS)
        if row:
            lines.append([f"{rate:,}", f"{row['cpu_s_per_million'] * rate / 1e4:.0f} %",
                          f"{row['server_s_per_million'] * rate / 1e4:.0f} %",
                          f"{row['p99_ms']:.1f}",
                          f"{rate * 3_600 * wal / 1e9:,.1f} GB" if wal else ""])
    return ["### What a steady rate costs\n", markdown(lines) + "\n"] if len(lines) > 1 else []


def listed(lines):
    """Lines of a report as a list, without their limits."""
    return "".join(f"- {_LIMIT.sub('', line)}\n" for line in lines)


def write_section(name, figures, page=PATH):
    """Replaces one section of results, and leaves the rest of the page."""
    replace_results(name, figures, os.path.join(ROOT, page))


def write(data, scenarios, full=None):
    """Write the sections and pictures of a session. Returns the paths."""
    write_section("headline", headline.section(data["runs"]), README)
    write_section("kafka", results(data, scenarios, full))
    written = [README, PATH]
    for name, (scenario, figure, title) in plots.PLOTS.items():
        picture = plots.draw(data["runs"], scenario, figure, title)
        if picture:
            written.append(os.path.join("docs", "images", name + ".svg"))
            with open(os.path.join(ROOT, written[-1]), "w", encoding="utf-8") as out:
                out.write(picture)
    return written
