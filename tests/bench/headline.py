"""The README's table. Each row is one scenario, in which the relays took turns."""

import dataclasses
import textwrap

from audit.report import markdown
from bench.goals import FOREIGN_COMMITS_PER_S, NO_RELAY, OURS, OURS_JSON, TUNED, Figure
from support.debezium.debezium_connect import TUNED_CONNECTOR

#: Each figure needs at least so many.
ROUNDS = 3
_COLUMNS = {OURS: "pgoutput", OURS_JSON: "wal2json", TUNED: "tuned Debezium"}
_UNITS = {"_ms": " ms", "_s_per_million": " µs"}
_5K = "sustained-5k-144p-2ms"


@dataclasses.dataclass(frozen=True)
class _Row:
    title: str
    scenario: str
    figure: str

    def of(self, contestant):
        return Figure(self.scenario, contestant, self.figure)

    @property
    def has_run_without_relay(self):
        return self.figure == "transactions_per_s"


_GROUPS = {
    "A quiet stream: 1,000 events a second, and no other writes": (
        _Row("Median latency", "live-1k", "p50_ms"),
        _Row("CPU of relay, database and broker for each event", "live-1k", "total_s_per_million"),
    ),
    "A busy stream": (
        _Row(
            f"Median latency of 1,000 events a second beside {FOREIGN_COMMITS_PER_S:,} other "
            "commits a second",
            "foreign-1k",
            "p50_ms",
        ),
        _Row(
            "Median latency at 5,000 events a second, 144 partitions, 2 ms to Kafka", _5K, "p50_ms"
        ),
        _Row("p99 latency in that test", _5K, "p99_ms"),
        _Row("The broker's CPU for each event in that test", _5K, "broker_s_per_million"),
        _Row("p99 latency during a bulk insert into another table", "bulk", "p99_ms"),
    ),
    "Events sent per second from a backlog": (
        _Row("With Kafka on the same host", "single", "rows_per_s"),
        _Row("With four other transactions for each event", "busy", "rows_per_s"),
        _Row("With TLS, 144 partitions and Kafka 20 ms away", "single-144p-20ms", "rows_per_s"),
    ),
    "Transactions per second in pgbench, each with one event": (
        _Row("The database has a core of its own", "pgbench-apart", "transactions_per_s"),
        _Row("Everything shares the cores", "pgbench", "transactions_per_s"),
    ),
}
_ROWS = [row for rows in _GROUPS.values() for row in rows]
_MEMORY = Figure("single", OURS, "peak_mb")
FIGURES = (
    *(row.of(name) for row in _ROWS for name in _COLUMNS),
    *(row.of(NO_RELAY) for row in _ROWS if row.has_run_without_relay),
    _MEMORY,
)


def _rounded(figure, runs):
    """Runs differ too much for more than two digits."""
    return float(f"{figure.value(runs):.2g}")


def _cells(row, runs):
    """The best figure is bold, whoever has it."""
    title = row.title
    if row.has_run_without_relay:
        title += f"; with no relay it reaches {_rounded(row.of(NO_RELAY), runs):,g}"
    unit = next((unit for ending, unit in _UNITS.items() if row.figure.endswith(ending)), "")
    values = [_rounded(row.of(name), runs) for name in _COLUMNS]
    best = max(values) if row.figure.endswith("_per_s") else min(values)
    texts = {value: f"{value:,g}{unit}" for value in values}
    return [title, *(f"**{texts[value]}**" if value == best else texts[value] for value in values)]


def _notes(runs):
    tuned = TUNED_CONNECTOR
    return (
        f"Each figure is the median of at least {ROUNDS} rounds, and the best of a row is bold. "
        f"Outrider needed {_MEMORY.value(runs):.0f} MB of memory for the first backlog. "
        f"Debezium was warmed up, and tuned to take up to {int(tuned['max.batch.size']):,} changes "
        f"at a time, to look for new ones every {tuned['poll.interval.ms']} ms, and to wait "
        f"{tuned['producer.override.linger.ms']} ms for each Kafka batch, which it compresses with "
        f"{tuned['producer.override.compression.type']}. Its latency includes those waits."
    )


def section(runs):
    """`runs` must have all of FIGURES."""
    table = [["", *_COLUMNS.values()]]
    for heading, rows in _GROUPS.items():
        table.append([f"**{heading}**", *[""] * len(_COLUMNS)])
        table += [_cells(row, runs) for row in rows]
    return f"{markdown(table)}\n\n{textwrap.fill(_notes(runs), 120)}\n"
