"""The lines of a report: each is a figure, or a ratio of two, of the same session.

GUARDS compare with the last release, and decide the exit code. TARGETS depend on the machine and on
other programs, so they are only reported.
"""

import dataclasses
import re
import statistics

from support.downloads import released, unstable_postgres

OURS = "outrider-pgoutput"
OURS_JSON = "outrider-wal2json"
OURS_DEFAULT = "outrider-auto"
OURS_ONCE = "outrider-pgoutput-exactly-once"
WITH_SPANS = "outrider-spans"
LOW_THRESHOLD = "outrider-busy-500"
RELEASED = "released-pgoutput"
RELEASED_ONCE = "released-pgoutput-exactly-once"
TUNED = "debezium-tuned"
POLLER = "outrider-polling"
RELEASED_POLLER = "released-polling"
WITHOUT_RECEIPTS = "outrider-no-receipts"
LOOP = "plain-loop"
NO_RELAY = "no-relay"
#: Scenario: (what it has, whether a column numbers its rows, keys).
POLLED_BACKLOGS = {
    "polled": ("1,000 keys", True, 1_000),
    "polled-one-key": ("one key", True, 1),
    "polled-by-time": ("created_at alone", False, 1_000),
    "polled-by-time-one-key": ("created_at alone, one key", False, 1),
}
MANY_PARTITIONS = "sustained-5k-144p-2ms"
MANY_PARTITIONS_ONCE = "once-5k-144p-2ms"
HALF_THE_LOAD = "sustained-2500-144p-2ms"
QUIET = "live-1k"
#: Debian has wal2json 2.7 only for this version of PostgreSQL.
NEWER_POSTGRES = unstable_postgres.WITH_WAL2JSON
BUSY_NEWER = f"busy-postgres-{NEWER_POSTGRES}"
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


_MEASURES = {"median": "p50_ms", "p99": "p99_ms", "slowest event at a sudden start": "onset_ms",
             "CPU": "cpu_s_per_million", "total CPU": "total_s_per_million"}
_5K = "5,000 events/s, 144 partitions"
_5K_ONCE = "5,000 events/s exactly once, 144 partitions"
_BUSY = "four other transactions an event"
_FOREIGN = f"beside {FOREIGN_COMMITS_PER_S:,} other commits/s"
_BULK_JOBS = {"bulk": "beside a bulk job", "bulk-events": "beside a bulk job with events"}


def _at_most(what, scenario, ours, other, limits, kind=ByPairs):
    whose = "Debezium's" if other == TUNED else "the last release's"
    for name, most in limits.items():
        yield ratio(f"{what}, {name}: {whose}", scenario, _MEASURES[name], ours, other, kind,
                    at_most=most)


def _steady_guards():
    tails = {"median": 1.25, "p99": 1.5}
    for what, scenario, ours, other, limits in (
            ("1,000 events/s", QUIET, OURS, RELEASED, {"p99": 1.5, "CPU": 1.1}),
            (_5K, MANY_PARTITIONS, OURS, RELEASED, {**tails, "CPU": 1.1}),
            (_5K_ONCE, MANY_PARTITIONS_ONCE, OURS_ONCE, RELEASED_ONCE, tails),
            ("20,000 events/s exactly once", "sustained-20k-144p-2ms", OURS_ONCE, RELEASED_ONCE,
             {**tails, "CPU": 1.1})):
        yield from _at_most(what, scenario, ours, other, limits, NoRegression)
    # These figures scatter less. They have to stay as they are, and the limits allow for the noise.
    yield from _at_most("20,000 events/s", "sustained-20k", OURS, RELEASED,
                        {"median": 1.25, "total CPU": 1.2})
    yield from _at_most(_FOREIGN, "foreign-1k", OURS, RELEASED, {"CPU": 1.1})
    yield from _at_most("5,000 events/s exactly once", "once-5k", OURS_ONCE, RELEASED_ONCE, tails)
    for scenario, what in _BULK_JOBS.items():
        yield from _at_most(what, scenario, OURS, RELEASED, {"p99": 1.5}, NoRegression)
    yield _as_released("polling 500 events/s, median: the last release's", "polled-500", "p50_ms",
                       "polling", at_most=1.15)


def _backlog_guards():
    for what, scenario, mode in (
            *((f"backlog, {mode}", "single", mode) for mode in MODES),
            ("backlog of deleted rows", "deleted", "wal2json"),
            ("backlog without receipts", "receipts", "no-receipts"),
            ("snapshot", "snapshot", "snapshot"),
            *((f"polling, {what}", name, "polling")
              for name, (what, _numbered, _keys) in POLLED_BACKLOGS.items())):
        yield _as_released(f"{what}: the last release's rate", scenario, "rows_per_s", mode,
                           at_least=0.95)
    yield _as_released("one huge transaction, time: the last release's", "huge", "total_s",
                       at_most=1.2)
    # Receipts take a twentieth of a drain's CPU, which the noise of a rate would hide. But they
    # are nearly all that the server does for the relay besides the WAL sender.
    yield _as_released("receipts, the server's CPU: the last release's", "receipts",
                       "sessions_s_per_million", at_most=1.25)
    for what, scenario, most in (("1,000 events/s", "paired-1k", 1.05),
                                 ("backlog", "paired-drain", 1.1)):
        yield ratio(f"{what}, CPU: the last release's at the same time", scenario,
                    "cpu_to_released", OURS, RELEASED, ByPairs, at_most=most)


_BESIDE_DEBEZIUM = {"median": 0.55, "p99": 1, "total CPU": 0.7}
_QUIET_GUARDS = (
    *_at_most("1,000 events/s", QUIET, OURS, RELEASED, {"median": 1.25}),
    *_at_most("1,000 events/s exactly once", QUIET, OURS_ONCE, RELEASED_ONCE, {"median": 1.25}))


def _main_targets():
    yield from _at_most(_5K, MANY_PARTITIONS, OURS, TUNED, _BESIDE_DEBEZIUM)
    yield from _at_most("2,500 events/s, 144 partitions, busy_threshold 500", HALF_THE_LOAD,
                        LOW_THRESHOLD, TUNED, _BESIDE_DEBEZIUM)
    for what, ours, least in (("the default plugin", OURS_DEFAULT, 1.3),
                              ("wal2json 2.7", OURS_JSON, 1)):
        yield ratio(f"{_BUSY} on PostgreSQL {NEWER_POSTGRES}, {what}: Debezium's rate", BUSY_NEWER,
                    "rows_per_s", ours, TUNED, ByPairs, at_least=least)
    # These are the gains of merged requests, which every later release has too.
    if released.VERSION.startswith("0.6.0"):
        onset = {"slowest event at a sudden start": 0.25}
        yield from _at_most(_5K, MANY_PARTITIONS, OURS, RELEASED, onset)
        yield from _at_most(_5K_ONCE, MANY_PARTITIONS_ONCE, OURS_ONCE, RELEASED_ONCE,
                            {"median": 0.3, **onset})


def _other_targets():
    yield ratio(f"{_BUSY}, the default plugin: Debezium's rate", "busy", "rows_per_s", OURS_DEFAULT,
                TUNED, ByPairs, at_least=1.3)
    yield from _at_most("1,000 events/s with busy_threshold 500", "sustained-1k", LOW_THRESHOLD,
                        TUNED, {"median": 0.7, "total CPU": 0.9})
    yield from _at_most(_FOREIGN, "foreign-1k", OURS, TUNED, {"median": 0.7})
    # A machine that cannot write that load would make the lines beside it easier to meet.
    yield Goal(f"{_FOREIGN}: the rate that they reach", Figure("foreign-1k", OURS, "foreign_per_s"),
               at_least=0.95 * FOREIGN_COMMITS_PER_S, unit="a second")
    for scenario, what in _BULK_JOBS.items():
        yield from _at_most(what, scenario, OURS, TUNED, {"p99": 0.25}, Goal)
        yield Goal(f"{what}: spilled", Figure(scenario, OURS, "spilled_mb"), at_most=0, unit="MB")
    for scenario, (what, _numbered, _keys) in POLLED_BACKLOGS.items():
        # The rest is the price of key order across relays, which the loop does not keep.
        yield ratio(f"polling, {what}: the loop's rate", scenario, "rows_per_s", POLLER, LOOP,
                    ByPairs, at_least=0.8)
        yield ratio(f"polling, {what}: the loop's server CPU", scenario, "server_s_per_million",
                    POLLER, LOOP, ByPairs, at_most=1.5)
    yield Goal("polling ten times the backlog: its own rate",
               Figure("polled-tenfold", POLLER, "rows_per_s"),
               Figure("polled", POLLER, "rows_per_s"), at_least=0.8)
    yield ratio("backlog with a span for each event: the rate without", "spans", "rows_per_s",
                WITH_SPANS, OURS, ByPairs, at_least=0.9)
    # Dropping spans would be a way to keep the rate.
    yield Goal("the same: spans that arrive for each event",
               Figure("spans", WITH_SPANS, "spans_per_event"), at_least=1)


GUARDS = (*_QUIET_GUARDS, *_steady_guards(), *_backlog_guards())
TARGETS = (*_main_targets(), *_other_targets())
#: What `./dev bench targets` is for, and the manual gives as ratios.
MAIN_LINES = (*_main_targets(), *_QUIET_GUARDS)
#: Wherever both builds run for a guard, their memory is compared too.
MEMORY_GUARDS = tuple(dict.fromkeys(
    ratio(f"peak memory ({goal.above.scenario}, {goal.above.contestant}): the last release's",
          goal.above.scenario, "peak_mb", goal.above.contestant, goal.below.contestant,
          NoRegression, at_most=1.25) for goal in GUARDS))
PEAK_MB_MAX = {"on loopback": 64, "across a network": 128}
_SHAPED = re.compile(r"-\d+p-\d+ms")


def is_judged(scenario, contestant):
    """Whether a figure of such a run enters a guard or a target."""
    return any(figure and (figure.scenario, figure.contestant) == (scenario, contestant)
               for goal in (*GUARDS, *TARGETS) for figure in (goal.above, goal.below))


def lost(runs, left_out, goals):
    """The goals that have no figure because a run failed, or could not be made.

    `left_out` names the contestants and scenarios that could not run at all.
    """
    failed = {(run["scenario"], run["contestant"]) for run in runs if "failure" in run}
    begun = {run["scenario"] for run in runs}

    def is_lost(figure):
        return (figure.scenario in left_out or (figure.scenario, figure.contestant) in failed
                or (figure.contestant in left_out and figure.scenario in begun))

    return [goal for goal in goals if goal.holds(runs) is None
            and any(is_lost(figure) for figure in (goal.above, goal.below) if figure)]


def regresses(runs, scenario):
    """Whether the runs of that scenario miss a guard."""
    return any(goal.above.scenario == scenario and goal.holds(runs) is False
               for goal in (*GUARDS, *MEMORY_GUARDS))


def peak_mb(runs):
    """(largest resident size of Outrider in any run, where), or None."""
    peaks = [(run["figures"]["peak_mb"], f"{run['scenario']}, {run['contestant']}") for run in runs
             if run["contestant"].startswith("outrider") and "peak_mb" in run.get("figures", {})]
    return max(peaks, default=None)


def lines(runs, goals):
    """[(what, limit, reached, True, False or None)]"""
    found = []
    for goal in goals:
        value = goal.reached(runs)
        text = "not measured" if value is None else f"{value:.2f} {goal.unit}"
        if goal.holds(runs) and not Goal.holds(goal, runs):
            text += ", but met by one pair"
        found.append((goal.text, goal.limit(), text, goal.holds(runs)))
    return found


def guard_lines(runs):
    """Of the memory, these are the comparisons that fail, or else the closest one."""
    measured = [goal for goal in MEMORY_GUARDS if goal.holds(runs) is not None]
    measured.sort(key=lambda goal: goal.reached(runs))
    shown = [goal for goal in measured if not goal.holds(runs)] or measured[-1:]
    return lines(runs, (*GUARDS, *shown))


def memory_lines(runs):
    found = []
    for shaped, (where, most) in enumerate(PEAK_MB_MAX.items()):
        peak = peak_mb([run for run in runs if bool(_SHAPED.search(run["scenario"])) == shaped])
        found.append((f"peak memory {where}", f"at most {most} MB",
                      f"{peak[0]:.1f} MB ({peak[1]})" if peak else "not measured",
                      None if peak is None else peak[0] <= most))
    return found


def target_lines(runs):
    return lines(runs, TARGETS) + memory_lines(runs)
