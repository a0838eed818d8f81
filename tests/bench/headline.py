"""The README's table. Its scenarios are among those of `./dev bench targets`."""

from audit.report import markdown
from bench.goals import (
    BUSY_NEWER,
    HALF_THE_LOAD,
    LOW_THRESHOLD,
    OURS,
    OURS_DEFAULT,
    QUIET,
    TUNED,
    Figure,
)
from bench.page_tables import rounded

#: (title, scenario, our contestant, figure, unit)
_ROWS = (
    ("Median latency at 1,000 events a second, on one host", QUIET, OURS, "p50_ms", " ms"),
    (
        "CPU of relay, database and broker for each of those events",
        QUIET,
        OURS,
        "total_s_per_million",
        " µs",
    ),
    (
        "Median latency at 2,500 events a second, 144 partitions, 2 ms to Kafka, with "
        "`source.busy_threshold: 500`",
        HALF_THE_LOAD,
        LOW_THRESHOLD,
        "p50_ms",
        " ms",
    ),
    ("p99 latency in that test", HALF_THE_LOAD, LOW_THRESHOLD, "p99_ms", " ms"),
    ("CPU for each event in that test", HALF_THE_LOAD, LOW_THRESHOLD, "total_s_per_million", " µs"),
    (
        "Events a second from a backlog, with four other transactions for each",
        BUSY_NEWER,
        OURS_DEFAULT,
        "rows_per_s",
        "",
    ),
)


class Headline:
    """As the tables in page_tables.py. The best figure of a row is bold, whoever has it."""

    title = None

    def needs(self):
        return [
            Figure(scenario, name, figure)
            for _title, scenario, ours, figure, _unit in _ROWS
            for name in (ours, TUNED)
        ]

    def text(self, runs):
        table = [["", "Outrider", "Tuned Debezium"]]
        for title, scenario, ours, figure, unit in _ROWS:
            values = [Figure(scenario, name, figure).value(runs) for name in (ours, TUNED)]
            if None in values:
                continue
            values = [rounded(value) for value in values]
            best = max(values) if figure.endswith("_per_s") else min(values)
            texts = [f"{value:,.10g}{unit}" for value in values]
            table.append(
                [
                    title,
                    *(
                        f"**{text}**" if value == best else text
                        for text, value in zip(texts, values, strict=True)
                    ),
                ]
            )
        return markdown(table)
