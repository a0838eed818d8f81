"""The scenarios with a production shape as two tables, one line for each shape and rate."""

from bench import goals, report
from bench.scenarios import Drain, Live

_SHAPE = ["partitions", "to Kafka", "to PostgreSQL"]
_DRAINERS = {
    goals.OURS: "pgoutput",
    goals.OURS_JSON: "wal2json",
    goals.OURS_ONCE: "exactly once",
    goals.TUNED: "Debezium",
}


def _shape(shape):
    database = f"{shape.postgres_ms} ms" if shape.postgres_ms else "loopback"
    return [f"{shape.partitions:,}", f"{shape.kafka_ms} ms", database]


def _measured(runs, scenarios, kind):
    for scenario in scenarios:
        table = report.medians(runs, scenario.name)
        if isinstance(scenario, kind) and scenario.shape.production and goals.OURS in table:
            yield scenario, table


def _cell(table, contestant, *figures, digits=0):
    row = table.get(contestant)
    return " / ".join(f"{row[figure]:,.{digits}f}" for figure in figures) if row else ""


def _rounds(table):
    return str(min(row["rounds"] for row in table.values()))


def backlogs(runs, scenarios):
    """Rows a second; [] without a figure."""
    lines = [["rows", *_SHAPE, *_DRAINERS.values(), "peak MB", "rounds"]]
    for scenario, table in _measured(runs, scenarios, Drain):
        peak = max(row["peak_mb"] for name, row in table.items() if name != goals.TUNED)
        rates = [_cell(table, name, "rows_per_s") for name in _DRAINERS]
        size = f"{scenario.data.rows:,}" + " in tens" * (scenario.data.per_transaction == 10)
        lines.append([size, *_shape(scenario.shape), *rates, f"{peak:.0f}", _rounds(table)])
    return lines if len(lines) > 1 else []


def latencies(runs, scenarios):
    """p50 / p99 in ms, and the broker's share of a core; [] without a figure."""
    heads = ["Outrider ms", "Debezium ms", "broker CPU %, Outrider / Debezium", "rounds"]
    lines = [["events/s", *_SHAPE, *heads]]
    for scenario, table in _measured(runs, scenarios, Live):
        both = [name for name in (goals.OURS, goals.TUNED) if name in table]
        delays = [_cell(table, name, "p50_ms", "p99_ms", digits=1) for name in both]
        broker = [table[name]["broker_s_per_million"] * scenario.rate / 1e4 for name in both]
        lines.append(
            [
                f"{scenario.rate:,}",
                *_shape(scenario.shape),
                *delays,
                *[""] * (2 - len(both)),
                " / ".join(f"{share:.0f}" for share in broker),
                _rounds(table),
            ]
        )
    return lines if len(lines) > 1 else []


def all_tables(runs, scenarios):
    """[(title, table)] of all that has figures: these two, then one for each other scenario."""
    in_these_two = [one for one, _table in _measured(runs, scenarios, Drain | Live)]
    found = [
        ("backlog across a network, rows a second", backlogs(runs, scenarios)),
        ("steady load across a network, p50 / p99", latencies(runs, scenarios)),
        *((one.title, report.rows(runs, one.name)) for one in scenarios if one not in in_these_two),
    ]
    return [(title, table) for title, table in found if table]
