"""What a session found, as tables: ratios first, then figures, then what would not run."""

import statistics

from bench import goals

# Figure: (heading, digits).
FIGURES = {
    "transactions_per_s": ("commits/s", 0), "transaction_ms": ("mean ms", 2),
    "rows_per_s": ("rows/s", 0), "start_s": ("first record after s", 1),
    "total_s": ("last record after s", 1), "written_per_s": ("written/s", 0),
    "p50_ms": ("p50 ms", 2), "p95_ms": ("p95 ms", 1), "p99_ms": ("p99 ms", 1),
    "p999_ms": ("p99.9 ms", 1), "onset_ms": ("slowest at the start ms", 0),
    "ceiling_per_s": ("events/s", 0), "start_ms": ("ms", 0),
    "next_written_per_s": ("next step: written/s", 0), "next_p99_ms": ("next step: p99 ms", 0),
    "catch_up_s": ("caught up after s", 1), "cpu_percent": ("CPU %", 2),
    "server_percent": ("server CPU %", 2),
    "cpu_s_per_million": ("CPU s / M", 1), "walsender_s_per_million": ("walsender CPU s / M", 1),
    "server_s_per_million": ("server CPU s / M", 1),
    "sessions_s_per_million": ("server CPU without walsender", 1),
    "broker_s_per_million": ("broker CPU s / M", 1),
    "total_s_per_million": ("total CPU s / M", 1),
    "foreign_per_s": ("other commits/s", 0),
    "cpu_to_released": ("CPU, × the last release's", 3),
    "spans_per_event": ("spans / event", 2),
    "job_s": ("job s", 1), "spilled_mb": ("spilled MB", 0),
    "peak_mb": ("peak MB", 0), "duplicates": ("repeated", 0),
}
# The figure that a scenario is about, and whether more of it is better.
_MAIN = (("rows_per_s", True), ("p50_ms", False), ("ceiling_per_s", True), ("start_ms", False),
         ("transactions_per_s", True), ("catch_up_s", False), ("cpu_percent", False),
         ("cpu_to_released", False))


def medians(runs, scenario):
    """{contestant: {figure: median of its rounds, "rounds": how many}}, in order of appearance."""
    found = {}
    for run in runs:
        if run["scenario"] == scenario and "figures" in run:
            found.setdefault(run["contestant"], []).append(run["figures"])
    return {name: {"rounds": len(rounds),
                   **{figure: statistics.median(one[figure] for one in rounds if figure in one)
                      for figure in FIGURES if any(figure in one for one in rounds)}}
            for name, rounds in found.items()}


def main_figure(table):
    """(name, whether more is better) of the figure that a table is sorted by."""
    if any("job_s" in row for row in table.values()):
        return "p99_ms", False  # The median event may not have met the bulk job at all.
    return next(((name, more) for name, more in _MAIN
                 if any(name in row for row in table.values())), (None, True))


def rows(runs, scenario):
    """The table of a scenario, the best first; [] without a figure.

    The first column compares with the best reader of the same plugin, the second with Debezium.
    """
    table = medians(runs, scenario)
    main, more = main_figure(table)
    if main is None:
        return []
    shown = [name for name in FIGURES if any(name in row for row in table.values())]
    reader = next((one for one in goals.READERS for name in table if name.startswith(one)), None)
    beside = goals.TUNED in table
    head = ["", *([f"of {reader}"] if reader else []), *(["× Debezium"] if beside else []),
            *(FIGURES[name][0] for name in shown), "rounds"]
    lines = [head]
    for name, row in sorted(table.items(), key=lambda item: item[1].get(main, 0), reverse=more):
        plugin = "wal2json" if "wal2json" in name else "pgoutput"
        cells = [_ratio(row, table.get(f"{reader}-{plugin}"), main, more)] if reader else []
        cells += [_ratio(row, table[goals.TUNED], main, more)] if beside else []
        cells += [f"{row[figure]:,.{FIGURES[figure][1]}f}" if figure in row else ""
                  for figure in shown]
        lines.append([name, *cells, str(row["rounds"])])
    return lines


def _ratio(row, other, main, more):
    if not other or not other.get(main) or not row.get(main):
        return ""
    return f"{row[main] / other[main] if more else other[main] / row[main]:.2f}"


def goal_rows(lines):
    """Those of goals.lines that were measured, as a table."""
    return [["", "wanted", "reached", "holds"],
            *([text, limit, value, "yes" if holds else "NO"] for text, limit, value, holds
              in lines if holds is not None)]


def failures(data):
    """One line for each contestant that would not run or has no figure."""
    said = [f"{name} did not run: {reason}" for name, reason in data["obstacles"].items()]
    said += [f"{run['contestant']}, {run['scenario']}, round {run['round']}: {run['failure']}"
             for run in data["runs"] if "failure" in run]
    return said
