"""Results of episodes as tables, and what in them does not hold."""

import statistics

from audit.sinks import verdict

_ROWS = {
    "faults": lambda result: len(result["faults"]),
    "more kills of the relay, within faults": lambda result: result["kills_within"],
    "tries without an effect, not counted": lambda result: sum(result["skipped"].values()),
    "rows committed": lambda result: result["committed"],
    "rows with a receipt": lambda result: result["receipts"],
    "messages that reached the broker": lambda result: result["sent"],
    "messages read": lambda result: result["records"],
    "lost": lambda result: result["lost"],
    "inversions": lambda result: result["inversions"],
    "duplicates": lambda result: result["duplicates"],
    "wrong messages": lambda result: verdict.wrong(result),
    "exits of the relay": lambda result: len(result["bad_exits"]),
    "seconds": lambda result: round(result["seconds"]),
}


def by_mode(results):
    judged = [result for result in results if "committed" in result]
    groups = {mode: [] for mode in [*(result["plugin"] for result in judged), "all"]}
    for result in judged:
        groups[result["plugin"]].append(result)
        groups["all"].append(result)
    rows = [["", *groups]]
    for title, figure in _ROWS.items():
        rows.append([title, *(f"{sum(map(figure, group)):,}" for group in groups.values())])
    for title in judged[0].get("figures", ()) if judged else ():
        sums = (sum(result["figures"][title] for result in group) for group in groups.values())
        rows.append([title, *(f"{each:,}" for each in sums)])
    peaks = (max((result["peak_kb"] for result in group), default=0) for group in groups.values())
    return [*rows, ["memory peak of the relay", *(f"{peak / 1024:.0f} MB" for peak in peaks)]]


def by_kind(results, kinds):
    rows = [["fault", "times", "in flight, median", "effect", "sending again, median", "longest"]]
    all_faults = [fault for result in results for fault in result["faults"]]
    for name, kind in kinds.items():
        faults = [fault for fault in all_faults if fault["kind"] == name]
        if faults:
            recoveries = [fault["recovery_s"] for fault in faults]
            rows.append(
                [
                    kind.title,
                    str(len(faults)),
                    str(statistics.median_low(fault["in_flight"] for fault in faults)),
                    f"{sum(fault['effect'] for fault in faults):,} {kind.effect}",
                    f"{statistics.median(recoveries):.1f} s",
                    f"{max(recoveries):.1f} s",
                ]
            )
    return rows


def failures(results):
    found = []
    for result in results:
        texts = verdict.failures(result, result["deduplicates"]) if "committed" in result else []
        texts += result.get("failures", [])
        if "stuck" in result:
            texts.append(result["stuck"])
        if result["bad_exits"]:
            texts.append(f"the relay ended with {result['bad_exits']}")
        found += [f"{result['plugin']}: {text}" for text in texts]
    return found
