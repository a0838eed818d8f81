"""The lines that must hold: each is a figure, or a ratio of two, of medians of the same session."""

import dataclasses
import statistics

OURS = "outrider-pgoutput"
OURS_JSON = "outrider-wal2json"
TUNED = "debezium-tuned"
MODES = ("pgoutput", "wal2json", "pgoutput-exactly-once")
READERS = ("paced-reader", "pg-recvlogical")


@dataclasses.dataclass(frozen=True)
class Figure:
    """Where a figure stands: median over the rounds of (scenario, contestant)."""

    scenario: str
    contestant: str
    name: str

    def value(self, runs):
        values = [run["figures"][self.name] for run in runs
                  if run["scenario"] == self.scenario and run["contestant"] == self.contestant
                  and self.name in run.get("figures", {})]
        return statistics.median(values) if values else None


@dataclasses.dataclass(frozen=True)
class Goal:
    """above / below (or above alone) is at least, or at most, the limit."""

    text: str
    above: Figure
    below: Figure | None = None
    at_least: float | None = None
    at_most: float | None = None
    unit: str = "×"

    def reached(self, runs):
        """The figure, or None when it was not measured."""
        above = self.above.value(runs)
        below = self.below.value(runs) if self.below else 1
        return None if above is None or not below else above / below

    def holds(self, runs):
        value = self.reached(runs)
        if value is None:
            return None
        return value >= self.at_least if self.at_least is not None else value <= self.at_most

    def limit(self):
        return (f"at least {self.at_least:g}" if self.at_least is not None
                else f"at most {self.at_most:g}") + f" {self.unit}"


def _drains():
    def rate(scenario, contestant):
        return Figure(scenario, contestant, "rows_per_s")

    def server(contestant):
        return Figure("single", contestant, "walsender_s_per_million")

    ours = rate("single", OURS)
    for name, least in (("paced-reader-pgoutput", 0.8), ("pg-recvlogical-pgoutput", 1.5),
                        (TUNED, 2.5), ("debezium-stock", 4)):
        yield Goal(f"backlog of one-row transactions, pgoutput: rate of {name}", ours,
                   rate("single", name), at_least=least)
    yield Goal("the same, wal2json: rate of paced-reader-wal2json", rate("single", OURS_JSON),
               rate("single", "paced-reader-wal2json"), at_least=0.85)
    for scenario, what in (("ten", "ten-row transactions"), ("huge", "one huge transaction")):
        for plugin in ("pgoutput", "wal2json"):
            yield Goal(f"{what}, {plugin}: rate of pg_recvlogical",
                       rate(scenario, f"outrider-{plugin}"),
                       rate(scenario, f"pg-recvlogical-{plugin}"), at_least=0.95)
    yield Goal("walsender's CPU a row, pgoutput: that under tuned Debezium", server(OURS),
               server(TUNED), at_most=1.15)
    yield Goal("walsender's CPU a row, wal2json: that under the paced reader", server(OURS_JSON),
               server("paced-reader-wal2json"), at_most=1.1)
    for contestant, most in ((OURS, 4), (OURS_JSON, 6.5)):
        yield Goal(f"CPU for a million rows of backlog, {contestant}",
                   Figure("single", contestant, "cpu_s_per_million"), at_most=most, unit="s")
    yield Goal("exactly once, backlog: rate of at least once",
               rate("single", OURS + "-exactly-once"), ours, at_least=0.7)
    for mode in MODES:
        yield Goal(f"backlog, {mode}: rate of release 4cbaf54",
                   rate("released", f"outrider-{mode}"), rate("released", f"released-{mode}"),
                   at_least=0.95)


def _latencies():
    for scenario, rate, p50, p99 in (("live-1k", "1,000", 10, 3), ("live-5k", "5,000", 3, 2)):
        for name, least in (("p50_ms", p50), ("p99_ms", p99)):
            yield Goal(f"{rate} events/s, {name[:3]}: tuned Debezium's, in ours",
                       Figure(scenario, TUNED, name), Figure(scenario, OURS, name), at_least=least)
    yield Goal("1,000 events/s, p50", Figure("live-1k", OURS, "p50_ms"), at_most=0.5, unit="ms")
    yield Goal("1,000 events/s, p99", Figure("live-1k", OURS, "p99_ms"), at_most=10, unit="ms")
    yield Goal("highest steady rate with p99 under 100 ms: tuned Debezium's",
               Figure("ceiling", OURS, "ceiling_per_s"), Figure("ceiling", TUNED, "ceiling_per_s"),
               at_least=1)
    yield Goal("CPU for a million events at 5,000 a second",
               Figure("live-5k", OURS, "cpu_s_per_million"), at_most=40, unit="s")
    yield Goal("from start to the first record", Figure("start", OURS, "start_ms"), at_most=200,
               unit="ms")


GOALS = (*_drains(), *_latencies())
PEAK_MB_MAX = 40


def peak_mb(runs):
    """(largest resident size of Outrider in any run, where), or None."""
    peaks = [(run["figures"]["peak_mb"], f"{run['scenario']}, {run['contestant']}") for run in runs
             if run["contestant"].startswith("outrider") and "peak_mb" in run.get("figures", {})]
    return max(peaks, default=None)


def lines(runs):
    """[(what, limit, reached, True, False or None)] of everything that must hold."""
    found = []
    for goal in GOALS:
        value = goal.reached(runs)
        text = "not measured" if value is None else f"{value:.2f} {goal.unit}"
        found.append((goal.text, goal.limit(), text, goal.holds(runs)))
    peak = peak_mb(runs)
    found.append(("peak memory in every scenario", f"at most {PEAK_MB_MAX} MB",
                  f"{peak[0]:.1f} MB ({peak[1]})" if peak else "not measured",
                  None if peak is None else peak[0] <= PEAK_MB_MAX))
    return found
