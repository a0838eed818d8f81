"""The README's table. Each row is one scenario, in which the relays took turns."""

from audit.report import markdown
from bench.goals import NO_RELAY, OURS, OURS_JSON, TUNED, Figure

_COLUMNS = {OURS: "pgoutput", OURS_JSON: "wal2json", TUNED: "tuned Debezium"}
_ALONE = Figure("pgbench", NO_RELAY, "transactions_per_s")
_5K = "sustained-5k-144p-2ms"
#: The (scenario, relay) pairs that a session leaves out.
_NOT_RUN = {(_5K, OURS_JSON)}
#: (title, scenario, figure, unit)
_ROWS = (
    (
        "Events sent per second from a backlog, with Kafka on the same host",
        "single",
        "rows_per_s",
        "",
    ),
    (
        "Events sent per second from a backlog, with TLS, 144 partitions and Kafka 20 ms away",
        "single-144p-20ms",
        "rows_per_s",
        "",
    ),
    ("Median latency at 1,000 events a second on loopback", "live-1k", "p50_ms", " ms"),
    (
        "Median latency at 5,000 events a second, 144 partitions, 2 ms to Kafka",
        _5K,
        "p50_ms",
        " ms",
    ),
    (
        "p99 latency during a bulk insert into a table other than the outbox",
        "bulk",
        "p99_ms",
        " ms",
    ),
    (
        "Transactions per second in pgbench, each with one event; with no relay it reaches {alone}",
        "pgbench",
        _ALONE.name,
        "",
    ),
)
_MEMORY = Figure("single", OURS, "peak_mb")
FIGURES = (
    *(
        Figure(scenario, name, figure)
        for _, scenario, figure, _ in _ROWS
        for name in _COLUMNS
        if (scenario, name) not in _NOT_RUN
    ),
    _MEMORY,
    _ALONE,
)


def _rounded(figure, runs):
    """Runs differ too much for more than two digits."""
    return f"{float(f'{figure.value(runs):.2g}'):,g}"


def section(runs):
    """`runs` must have all of FIGURES."""
    rows = [["", *_COLUMNS.values()]]
    for title, scenario, figure, unit in _ROWS:
        figures = [Figure(scenario, name, figure) for name in _COLUMNS]
        cells = [_rounded(each, runs) + unit if each in FIGURES else "not run" for each in figures]
        caveat = " (measured once)" if len(figures[0].rounds(runs)) == 1 else ""
        rows.append([title.format(alone=_rounded(_ALONE, runs)) + caveat, *cells])
    return (
        f"{markdown(rows)}\n\n"
        f"The relay needed {_MEMORY.value(runs):.0f} MB of memory in the first of these tests.\n"
    )
