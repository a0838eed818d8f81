"""The lines that must hold: each is a figure, or a ratio of two, of medians of the same session."""

import dataclasses
import re
import statistics

OURS = "outrider-pgoutput"
OURS_JSON = "outrider-wal2json"
OURS_ONCE = "outrider-pgoutput-exactly-once"
WITH_SPANS = "outrider-spans"
LOW_THRESHOLD = "outrider-busy-500"
RELEASED = "released-pgoutput"
RELEASED_ONCE = "released-pgoutput-exactly-once"
TUNED = "debezium-tuned"
POLLER = "outrider-polling"
RELEASED_POLLER = "released-polling"
LOOP = "plain-loop"
NO_RELAY = "no-relay"
#: Scenario: (what it has, whether a column numbers its rows, keys).
POLLED_BACKLOGS = {
    "polled": ("1,000 keys", True, 1_000),
    "polled-one-key": ("one key", True, 1),
    "polled-by-time": ("created_at alone", False, 1_000),
    "polled-by-time-one-key": ("created_at alone, one key", False, 1),
}
FOREIGN_COMMITS_PER_S = 5_000
MODES = ("pgoutput", "wal2json", "pgoutput-exactly-once")
READERS = ("paced-reader", "pg-recvlogical")


@dataclasses.dataclass(frozen=True)
class Figure:
    """Where a figure stands: median over the rounds of (scenario, contestant)."""

    scenario: str
    contestant: str
    name: str

    def rounds(self, runs):
        """{round: figure}"""
        return {run["round"]: run["figures"][self.name] for run in runs
                if run["scenario"] == self.scenario and run["contestant"] == self.contestant
                and self.name in run.get("figures", {})}

    def value(self, runs):
        values = self.rounds(runs)
        return statistics.median(values.values()) if values else None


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
        return None if value is None else self.admits(value)

    def admits(self, value):
        return value >= self.at_least if self.at_least is not None else value <= self.at_most

    def limit(self):
        return (f"at least {self.at_least:g}" if self.at_least is not None
                else f"at most {self.at_most:g}") + f" {self.unit}"


class ByPairs(Goal):
    """The median of the ratios within each round, whose runs meet the machine in a like state."""

    def pairs(self, runs):
        theirs = self.below.rounds(runs)
        return [ours / theirs[number] for number, ours in self.above.rounds(runs).items()
                if theirs.get(number)]

    def reached(self, runs):
        pairs = self.pairs(runs)
        return statistics.median(pairs) if pairs else None


class NoRegression(ByPairs):
    """For figures that differ by more than their limit between two runs of one binary. It fails if
    every pair misses the limit."""

    def holds(self, runs):
        pairs = self.pairs(runs)
        return any(map(self.admits, pairs)) if pairs else None


def ratio(text, scenario, figure, ours, other, kind=Goal, **limit):
    """The goal that compares one figure of two contestants."""
    return kind(text, Figure(scenario, ours, figure), Figure(scenario, other, figure), **limit)


def _as_released(what, scenario, figure, mode="pgoutput", **limit):
    return NoRegression(what, Figure(scenario, f"outrider-{mode}", figure),
                        Figure(scenario, f"released-{mode}", figure), **limit)


def _large_transactions():
    for scenario, what in (("bulk", "beside a bulk job"), ("bulk-events", "the same with events")):
        yield _as_released(f"{what}, p99: the last release's", scenario, "p99_ms", at_most=1.5)
        yield ratio(f"{what}, p99: Debezium's", scenario, "p99_ms", OURS, TUNED, at_most=0.25)
        yield Goal(f"{what}: spilled", Figure(scenario, OURS, "spilled_mb"), at_most=0, unit="MB")
    yield _as_released("one huge transaction, time: the last release's", "huge", "total_s",
                       at_most=1.2)


_MEASURES = {"p50": "p50_ms", "p99": "p99_ms", "CPU": "cpu_s_per_million",
             "total CPU": "total_s_per_million"}


def _steady_loads():
    usual, once = {"p50": 1.25, "p99": 1.5, "CPU": 1.1}, "pgoutput-exactly-once"
    for scenario, what, mode, limits in (
            ("live-1k", "1,000 events/s", "pgoutput", {"p99": 1.5, "CPU": 1.1}),
            ("sustained-5k-144p-2ms", "5,000 events/s, 144 partitions", "pgoutput", usual),
            ("once-5k-144p-2ms", "5,000 events/s exactly once, 144 partitions", once,
             {"p50": 1.25, "p99": 1.5}),
            ("sustained-20k-144p-2ms", "20,000 events/s exactly once", once, usual)):
        for name, most in limits.items():
            yield _as_released(f"{what}, {name}: the last release's", scenario, _MEASURES[name],
                               mode, at_most=most)


def _busy_streams():
    foreign = f"beside {FOREIGN_COMMITS_PER_S:,} other commits/s"
    for scenario, what, ours, other, limits in (
            ("sustained-5k-144p-2ms", "5,000 events/s, 144 partitions", OURS, TUNED,
             {"p50": 0.8, "p99": 1}),
            # Beside the last release a median has to stay as it is; the limits allow for the noise.
            ("sustained-20k", "20,000 events/s", OURS, RELEASED, {"p50": 1.25, "total CPU": 1.2}),
            ("live-1k", "1,000 events/s", OURS, RELEASED, {"p50": 1.25}),
            ("sustained-1k", "1,000 events/s with busy_threshold 500", LOW_THRESHOLD, TUNED,
             {"p50": 0.7, "total CPU": 0.9}),
            ("foreign-1k", foreign, OURS, RELEASED, {"CPU": 1.1}),
            ("foreign-1k", foreign, OURS, TUNED, {"p50": 0.7}),
            ("once-5k", "5,000 events/s exactly once", OURS_ONCE, RELEASED_ONCE,
             {"p50": 1.25, "p99": 1.5})):
        whose = "Debezium's" if other == TUNED else "the last release's"
        for name, most in limits.items():
            yield ratio(f"{what}, {name}: {whose}", scenario, _MEASURES[name], ours, other,
                        ByPairs, at_most=most)
    # A machine that cannot write that load would make the two lines beside it easier to meet.
    yield Goal(f"{foreign}: the rate that they reach", Figure("foreign-1k", OURS, "foreign_per_s"),
               at_least=0.95 * FOREIGN_COMMITS_PER_S, unit="a second")


def _on_the_table():
    for scenario, (what, _numbered, _keys) in POLLED_BACKLOGS.items():
        yield _as_released(f"polling, {what}: the last release's rate", scenario, "rows_per_s",
                           "polling", at_least=0.95)
        # The rest is the price of key order across relays, which the loop does not keep.
        yield ratio(f"polling, {what}: the loop's rate", scenario, "rows_per_s", POLLER, LOOP,
                    ByPairs, at_least=0.8)
        yield ratio(f"polling, {what}: the loop's server CPU", scenario, "server_s_per_million",
                    POLLER, LOOP, ByPairs, at_most=1.5)
    yield Goal("polling ten times the backlog: its own rate",
               Figure("polled-tenfold", POLLER, "rows_per_s"),
               Figure("polled", POLLER, "rows_per_s"), at_least=0.8)
    yield _as_released("polling 500 events/s, p50: the last release's", "polled-500", "p50_ms",
                       "polling", at_most=1.15)
    yield _as_released("snapshot: the last release's rate", "snapshot", "rows_per_s", "snapshot",
                       at_least=0.95)
    yield ratio("backlog with receipts: the rate without", "receipts", "rows_per_s",
                OURS, "outrider-no-receipts", ByPairs, at_least=0.93)
    yield ratio("backlog without receipts: the last release's rate", "receipts", "rows_per_s",
                "outrider-no-receipts", "released-no-receipts", ByPairs, at_least=0.97)


def _spans():
    yield ratio("backlog with a span for each event: the rate without", "spans", "rows_per_s",
                WITH_SPANS, OURS, ByPairs, at_least=0.9)
    # Dropping spans would be a way to keep the rate.
    yield Goal("the same: spans that arrive for each event",
               Figure("spans", WITH_SPANS, "spans_per_event"), at_least=1)


GOALS = (*_large_transactions(), *_steady_loads(), *_busy_streams(), *_on_the_table(), *_spans(),
         *(ratio(f"{what}, CPU: the last release's at the same time", scenario, "cpu_to_released",
                 OURS, RELEASED, ByPairs, at_most=most)
           for what, scenario, most in (("1,000 events/s", "paired-1k", 1.05),
                                        ("backlog", "paired-drain", 1.1))),
         _as_released("backlog of deleted rows: the last release's rate", "deleted", "rows_per_s",
                      "wal2json", at_least=0.95),
         *(_as_released(f"backlog, {mode}: the last release's rate", "single", "rows_per_s", mode,
                        at_least=0.95) for mode in MODES))
PEAK_MB_MAX = {"on loopback": 64, "across a network": 128}
_SHAPED = re.compile(r"-\d+p-\d+ms")


def is_judged(scenario, contestant):
    """Whether a figure of such a run enters one of GOALS."""
    return any(figure and (figure.scenario, figure.contestant) == (scenario, contestant)
               for goal in GOALS for figure in (goal.above, goal.below))


def lost(runs, left_out):
    """The goals that have no figure because a run failed, or could not be made.

    `left_out` names the contestants and scenarios that could not run at all.
    """
    failed = {(run["scenario"], run["contestant"]) for run in runs if "failure" in run}
    begun = {run["scenario"] for run in runs}

    def is_lost(figure):
        return (figure.scenario in left_out or (figure.scenario, figure.contestant) in failed
                or (figure.contestant in left_out and figure.scenario in begun))

    return [goal for goal in GOALS if goal.holds(runs) is None
            and any(is_lost(figure) for figure in (goal.above, goal.below) if figure)]


def misses(runs, scenario):
    """Whether paired runs of that scenario miss a limit."""
    return any(isinstance(goal, ByPairs) and goal.above.scenario == scenario
               and goal.holds(runs) is False for goal in GOALS)


def peak_mb(runs):
    """(largest resident size of Outrider in any run, where), or None."""
    peaks = [(run["figures"]["peak_mb"], f"{run['scenario']}, {run['contestant']}") for run in runs
             if run["contestant"].startswith("outrider") and "peak_mb" in run.get("figures", {})]
    return max(peaks, default=None)


def lines(runs, goals=GOALS):
    """[(what, limit, reached, True, False or None)] of everything that must hold."""
    found = []
    for goal in goals:
        value = goal.reached(runs)
        text = "not measured" if value is None else f"{value:.2f} {goal.unit}"
        if goal.holds(runs) and not Goal.holds(goal, runs):
            text += ", but met by one pair"
        found.append((goal.text, goal.limit(), text, goal.holds(runs)))
    for shaped, (where, most) in enumerate(PEAK_MB_MAX.items()):
        peak = peak_mb([run for run in runs if bool(_SHAPED.search(run["scenario"])) == shaped])
        found.append((f"peak memory {where}", f"at most {most} MB",
                      f"{peak[0]:.1f} MB ({peak[1]})" if peak else "not measured",
                      None if peak is None else peak[0] <= most))
    return found
