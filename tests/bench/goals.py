"""The lines that must hold: each is a figure, or a ratio of two, of medians of the same session."""

import dataclasses
import itertools
import re
import statistics

OURS = "outrider-pgoutput"
OURS_JSON = "outrider-wal2json"
OURS_ONCE = "outrider-pgoutput-exactly-once"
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
                   rate("single", f"outrider-{mode}"), rate("single", f"released-{mode}"),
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


def _across_a_network():
    def rate(shape, contestant):
        return Figure(f"single-{shape}", contestant, "rows_per_s")

    for round_trip in (2, 20):
        shape, where = f"144p-{round_trip}ms", f"backlog, 144 partitions, {round_trip} ms"
        for contestant, plugin, times in ((OURS, "pgoutput", 3), (OURS_JSON, "wal2json", 2)):
            yield Goal(f"{where}, {plugin}: rate with 18 partitions at 0 ms",
                       rate(shape, contestant), rate("18p-0ms", contestant), at_least=0.8)
            yield Goal(f"{where}, {plugin}: rate of tuned Debezium", rate(shape, contestant),
                       rate(shape, TUNED), at_least=times)
    yield Goal("backlog, 144 partitions, 2 ms, exactly once: rate of at least once",
               rate("144p-2ms", OURS_ONCE), rate("144p-2ms", OURS), at_least=0.7)
    yield Goal("peak memory with ten times the backlog", Figure("long-144p-20ms", OURS, "peak_mb"),
               Figure("short-144p-20ms", OURS, "peak_mb"), at_most=1.1)
    for scenario, where in (("live-5k", "loopback"), ("live-5k-18p-0ms", "TLS")):
        yield Goal(f"5,000 events/s, 18 partitions, {where}: broker's CPU under tuned Debezium",
                   Figure(scenario, OURS, "broker_s_per_million"),
                   Figure(scenario, TUNED, "broker_s_per_million"), at_most=2.5)
    yield Goal("exactly once, 100 events/s, p50: that of release 4cbaf54",
               Figure("live-100", OURS_ONCE, "p50_ms"),
               Figure("live-100", "released-pgoutput-exactly-once", "p50_ms"), at_most=0.25)
    yield Goal("1,000 events/s, p50: that of release 4cbaf54", Figure("live-1k", OURS, "p50_ms"),
               Figure("live-1k", "released-pgoutput", "p50_ms"), at_most=1.1)


GOALS = (*_across_a_network(), *_drains(), *_latencies())
PEAK_MB_MAX = {"on loopback": 48, "across a network": 128}
_SHAPED = re.compile(r"-\d+p-\d+ms")
_LATENCY_SHAPES = [f"{partitions}p-{round_trip}ms" for partitions in (18, 144)
                   for round_trip in (0, 2, 20)]


def peak_mb(runs):
    """(largest resident size of Outrider in any run, where), or None."""
    peaks = [(run["figures"]["peak_mb"], f"{run['scenario']}, {run['contestant']}") for run in runs
             if run["contestant"].startswith("outrider") and "peak_mb" in run.get("figures", {})]
    return max(peaks, default=None)


def _latency_lines(runs):
    """One line for six shapes; their figures are in the table of latencies."""
    for thousands, figure in itertools.product((1, 5), ("p50_ms", "p99_ms")):
        scenarios = [f"live-{thousands}k-{shape}" for shape in _LATENCY_SHAPES]
        ratios = [Goal("", Figure(one, OURS, figure), Figure(one, TUNED, figure)).reached(runs)
                  for one in scenarios]
        below = None if None in ratios else sum(ratio < 1 for ratio in ratios)
        yield (f"{thousands},000 events/s across a network: {figure[:3]} below tuned Debezium's",
               f"in {len(ratios)} shapes", "not measured" if below is None else f"in {below}",
               None if below is None else below == len(ratios))


def lines(runs):
    """[(what, limit, reached, True, False or None)] of everything that must hold."""
    found = list(_latency_lines(runs))
    for goal in GOALS:
        value = goal.reached(runs)
        text = "not measured" if value is None else f"{value:.2f} {goal.unit}"
        found.append((goal.text, goal.limit(), text, goal.holds(runs)))
    for shaped, (where, most) in enumerate(PEAK_MB_MAX.items()):
        peak = peak_mb([run for run in runs if bool(_SHAPED.search(run["scenario"])) == shaped])
        found.append((f"peak memory {where}", f"at most {most} MB",
                      f"{peak[0]:.1f} MB ({peak[1]})" if peak else "not measured",
                      None if peak is None else peak[0] <= most))
    return found
