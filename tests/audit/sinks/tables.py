"""Results of episodes as tables, and what in them does not hold."""

import statistics

from audit.sinks import verdict

_ROWS = {
    "faults": lambda result: len(result.faults),
    "more kills of the relay, within faults": lambda result: result.kills_within,
    "tries without an effect, not counted": lambda result: result.without_effect.total(),
    "rows committed": lambda result: result.verdict.committed,
    "messages that reached the broker": lambda result: result.sent,
    "messages read": lambda result: result.verdict.records,
    "lost": lambda result: result.verdict.lost,
    "inversions": lambda result: result.verdict.inversions,
    "duplicates": lambda result: result.verdict.duplicates,
    "wrong messages": lambda result: verdict.wrong(result.verdict),
    "exits of the relay": lambda result: len(result.exits),
    "seconds": lambda result: round(result.seconds),
}


def by_mode(results):
    judged = [result for result in results if result.verdict]
    groups = {mode: [] for mode in [*(result.mode for result in judged), "all"]}
    for result in judged:
        groups[result.mode].append(result)
        groups["all"].append(result)
    rows = [["", *groups]]
    for title, figure in _ROWS.items():
        rows.append([title, *(f"{sum(map(figure, group)):,}" for group in groups.values())])
    peaks = (max((result.peak_kb for result in group), default=0) for group in groups.values())
    return [*rows, ["memory peak of the relay", *(f"{peak / 1024:.0f} MB" for peak in peaks)]]


def by_kind(results, kinds):
    rows = [["fault", "times", "in flight, median", "effect", "sending again, median", "longest"]]
    for name, kind in kinds.items():
        faults = [fault for result in results for fault in result.faults if fault.kind == name]
        if faults:
            recoveries = [fault.recovery_s for fault in faults]
            rows.append(
                [
                    kind.title,
                    str(len(faults)),
                    str(statistics.median_low(fault.in_flight for fault in faults)),
                    f"{sum(fault.effect for fault in faults):,} {kind.effect}",
                    f"{statistics.median(recoveries):.1f} s",
                    f"{max(recoveries):.1f} s",
                ]
            )
    return rows


def failures(results, deduplicates):
    found = []
    for result in results:
        texts = verdict.failures(result.verdict, deduplicates) if result.verdict else []
        if result.stalled:
            texts.append(result.stalled)
        if result.exits:
            texts.append(f"the relay ended with {result.exits}")
        found += [f"{result.mode}: {text}" for text in texts]
    return found
