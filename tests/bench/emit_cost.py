"""The server's CPU time for an event, by the C++ client and by an INSERT, with fsync on.

The time covers whole transactions. The ways take turns, and each ratio is the median of the rounds'
ratios, so a busy machine changes it little. It is part of `./dev bench client`.
"""

import statistics

from support.packaging.client_project import run

#: The most that each way may cost, as a multiple of an unprepared INSERT in the same transactions.
GOALS = {1: {"emit_event": 1.3, "function": 1.5}}
GOALS[100] = {**GOALS[1], "emit_events": 0.4}
_EVENTS_A_ROUND = 1_000


def compare(program, cluster, events):
    """Prints the figures for that many events of each way. Returns (name, ratio, most) for each."""

    def cost(way, size):
        cluster.query("TRUNCATE outbox")
        return float(run(program, "write", way, str(_EVENTS_A_ROUND), cluster.dsn(), str(size)))

    outcomes = []
    for size, goals in GOALS.items():
        ways = ["INSERT", "prepared", *goals]
        count = max(1, events // _EVENTS_A_ROUND)
        rounds = [{way: cost(way, size) for way in ways} for _round in range(count)]
        print(f"{size} in a transaction: server's µs an event, to INSERT, to a prepared INSERT")
        for way in ways:
            figures = [(r[way], r[way] / r["INSERT"], r[way] / r["prepared"]) for r in rounds]
            time, unprepared, prepared = map(statistics.median, zip(*figures, strict=True))
            print(f"  {way:12} {time:6.0f} {unprepared:6.2f} {prepared:6.2f}", flush=True)
            if way in goals:
                name = f"{way} against INSERT, {size} in a transaction"
                outcomes.append((name, unprepared, goals[way]))
    return outcomes
