"""The README's table. Each row is one scenario, in which the relays took turns."""

from audit.report import markdown
from bench.goals import NO_RELAY, OURS, OURS_JSON, TUNED, Figure

_COLUMNS = {OURS: "pgoutput", OURS_JSON: "wal2json", TUNED: "tuned Debezium"}
_ALONE = Figure("pgbench", NO_RELAY, "transactions_per_s")
#: (title, scenario, figure, unit)
_ROWS = (
    ("Backlog on loopback, events a second", "single", "rows_per_s", ""),
    ("The same, with rows deleted at once", "deleted", "rows_per_s", ""),
    ("Backlog over TLS, 144 partitions, 20 ms to Kafka", "single-144p-20ms", "rows_per_s", ""),
    ("Median latency at 1,000 events a second on loopback", "live-1k", "p50_ms", " ms"),
    ("p99 latency beside a bulk job", "bulk", "p99_ms", " ms"),
    ("pgbench with an event, commits a second ({alone} with no relay)", "pgbench", _ALONE.name, ""),
)
_MEMORY = [Figure(scenario, OURS, "peak_mb") for scenario in ("single", "single-144p-20ms")]
FIGURES = (
    *(Figure(scenario, name, figure) for _, scenario, figure, _ in _ROWS for name in _COLUMNS),
    *_MEMORY,
    _ALONE,
)


def _rounded(figure, runs):
    """Runs differ too much for more than two digits."""
    return f"{float(f'{figure.value(runs):.2g}'):,g}"


def section(runs):
    """`runs` must have all of FIGURES."""
    rows = [["", *_COLUMNS.values()]]
    for title, scenario, figure, unit in _ROWS:
        cells = [_rounded(Figure(scenario, name, figure), runs) + unit for name in _COLUMNS]
        rows.append([title.format(alone=_rounded(_ALONE, runs)), *cells])
    near, far = (figure.value(runs) for figure in _MEMORY)
    return (
        "With the configuration above and its receipts, for each of PostgreSQL's decoding plugins:"
        f"\n\n{markdown(rows)}\n\n"
        f"A backlog needed {near:.0f} MB of memory on loopback, and {far:.0f} MB over TLS.\n"
    )
