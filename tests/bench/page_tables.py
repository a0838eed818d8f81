"""The tables of docs/reference/performance.md that a session of ./dev bench fills.

No figure is in two of them. A table names the figures that it needs, and leaves out a row that has
none.
"""

import dataclasses

from audit.report import markdown
from bench import goals
from bench.goals import (
    LOW_THRESHOLD,
    OURS,
    OURS_DEFAULT,
    OURS_JSON,
    OURS_ONCE,
    POLLER,
    TUNED,
    Figure,
)

_RELAYS = {
    OURS: "Outrider",
    OURS_JSON: "wal2json",
    OURS_ONCE: "exactly once",
    LOW_THRESHOLD: "`busy_threshold: 500`",
    POLLER: "polling",
    TUNED: "Debezium",
}
_TIMES = {"p50_ms": "Median, ms", "p99_ms": "p99, ms", "onset_ms": "Slowest at the start, ms"}
_SHARES = {
    "cpu_s_per_million": "Relay, %",
    "server_s_per_million": "Database, %",
    "broker_s_per_million": "Broker, %",
}
_FAR = "144 partitions, 2 ms away"


def rounded(value):
    """Runs differ too much for more than two digits."""
    return float(f"{value:.2g}")


def _cell(value):
    return "" if value is None else f"{rounded(value):,.10g}"


def _without_empty_columns(head, rows):
    used = [at for at in range(len(head)) if any(row[at] for row in rows)]
    return markdown([[row[at] for at in used] for row in (head, *rows)]) if rows else ""


@dataclasses.dataclass(frozen=True)
class Load:
    rate: int
    where: str
    runs: tuple  # (scenario, contestant)


def _load(rate, where, scenario, *contestants):
    return Load(rate, where, tuple((scenario, name) for name in contestants))


@dataclasses.dataclass(frozen=True)
class SteadyTable:
    """A row for each relay under each load, with its CPU as a share of one core."""

    title: str
    loads: tuple

    def needs(self):
        return [Figure(*run, "p50_ms") for load in self.loads for run in load.runs]

    def text(self, runs):
        rows = []
        for load in self.loads:
            title = f"{load.rate:,} a second, {load.where}"
            for run in load.runs:
                times = [_cell(Figure(*run, name).value(runs)) for name in _TIMES]
                used = [Figure(*run, name).value(runs) for name in _SHARES]
                shares = ["" if us is None else f"{us * load.rate / 1e4:.0f}" for us in used]
                if any(times):
                    rows.append([title, _RELAYS[run[1]], *times, *shares])
                    title = ""
        head = ["Load", "Sender", *_TIMES.values(), *_SHARES.values()]
        return _without_empty_columns(head, rows)


@dataclasses.dataclass(frozen=True)
class RateTable:
    """A row for each scenario. Its contestants are in the order of the columns, or None."""

    title: str
    head: tuple
    rows: tuple  # (title, scenario, contestant, ...)
    figure: str = "rows_per_s"

    def needs(self):
        return [
            Figure(scenario, name, self.figure)
            for _title, scenario, *names in self.rows
            for name in filter(None, names)
        ]

    def text(self, runs):
        rows = []
        for title, scenario, *names in self.rows:
            names += [None] * (len(self.head) - 1 - len(names))
            rates = [_cell(Figure(scenario, name, self.figure).value(runs)) for name in names]
            ours = [name for name in names if name and name.startswith("outrider")]
            peaks = filter(None, (Figure(scenario, name, "peak_mb").value(runs) for name in ours))
            peak = max(peaks, default=None)
            if any(rates):
                rows.append([title, *rates, f"{peak:.0f}" if peak else ""])
        return _without_empty_columns([*self.head, "Outrider's peak MB"], rows)


class RatioTable:
    title = "Ratios within that run"

    def needs(self):
        return [figure for goal in goals.MAIN_LINES for figure in (goal.above, goal.below)]

    def text(self, runs):
        reached = [(goal.text, goal.reached(runs)) for goal in goals.MAIN_LINES]
        rows = [
            [text[0].upper() + text[1:], f"{ratio:.2f}"]
            for text, ratio in reached
            if ratio is not None
        ]
        return _without_empty_columns(
            ["Outrider's figure, and what it is divided by", "Ratio"], rows
        )


_BUSY = "Four other transactions for each event"
TARGETS = (
    SteadyTable(
        "What a steady rate costs",
        (
            _load(1_000, "loopback", goals.QUIET, OURS, OURS_ONCE, TUNED),
            _load(2_500, _FAR, goals.HALF_THE_LOAD, LOW_THRESHOLD, TUNED),
            Load(
                5_000,
                _FAR,
                (
                    (goals.MANY_PARTITIONS, OURS),
                    (goals.MANY_PARTITIONS_ONCE, OURS_ONCE),
                    (goals.MANY_PARTITIONS, TUNED),
                ),
            ),
        ),
    ),
    RateTable(
        f"A backlog on PostgreSQL {goals.NEWER_POSTGRES}",
        ("Events a second", "Outrider", "wal2json 2.7", "Debezium"),
        ((_BUSY, goals.BUSY_NEWER, OURS_DEFAULT, OURS_JSON, TUNED),),
    ),
    RatioTable(),
)
OTHERS = (
    SteadyTable(
        "Other steady loads",
        (
            _load(1_000, "loopback", goals.QUIET, OURS_JSON),
            _load(1_000, "loopback, no consumer", "sustained-1k", LOW_THRESHOLD, TUNED),
            _load(
                1_000,
                f"loopback, beside {goals.FOREIGN_COMMITS_PER_S:,} other commits",
                "foreign-1k",
                *(OURS, OURS_JSON, TUNED),
            ),
            _load(
                1_000,
                "1,000 partitions, 20 ms away (one run)",
                "sustained-1k-1000p-20ms",
                *(OURS, TUNED),
            ),
            _load(5_000, _FAR, goals.MANY_PARTITIONS, OURS_JSON),
            _load(5_000, "loopback", "once-5k", OURS_ONCE),
            _load(20_000, "loopback", "sustained-20k", OURS),
            _load(20_000, _FAR, "sustained-20k-144p-2ms", OURS, OURS_ONCE, TUNED),
            _load(500, "loopback, beside a bulk job", "bulk", OURS, OURS_JSON, TUNED),
            _load(500, "loopback", "polled-500", POLLER),
        ),
    ),
    RateTable(
        "Backlogs",
        ("Events a second", "Outrider", "wal2json", "Debezium", "Exactly once"),
        (
            ("Loopback", "single", OURS, OURS_JSON, TUNED, OURS_ONCE),
            ("144 partitions, 20 ms away", "single-144p-20ms", OURS, OURS_JSON, TUNED, OURS_ONCE),
            ("1,000 partitions, 20 ms away (one run)", "single-1000p-20ms", OURS),
            (_BUSY, "busy", OURS_DEFAULT, OURS_JSON, TUNED),
            ("Rows that are deleted at once", "deleted", OURS, OURS_JSON, TUNED),
            ("One transaction of a million events", "huge", OURS),
            ("A span for each event", "spans", goals.WITH_SPANS),
            ("A snapshot", "snapshot", "outrider-snapshot"),
        ),
    ),
    RateTable(
        "Polled backlogs",
        ("Events a second", "Outrider", "Plain loop"),
        (
            *(
                (f"100,000 rows, {what}", name, POLLER, goals.LOOP)
                for name, (what, _numbered, _keys) in goals.POLLED_BACKLOGS.items()
            ),
            ("1,000,000 rows, 2 GB of `shared_buffers`", "polled-tenfold", POLLER),
        ),
    ),
    RateTable(
        "The application's commits",
        ("Commits a second in `pgbench`", "No relay", "Outrider", "wal2json", "Debezium"),
        tuple(
            (title, scenario, goals.NO_RELAY, OURS, OURS_JSON, TUNED)
            for title, scenario in (
                ("Everything shares the cores", "pgbench"),
                ("The database has one core alone", "pgbench-apart"),
            )
        ),
        "transactions_per_s",
    ),
)
