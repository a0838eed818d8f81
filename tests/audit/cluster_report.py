"""The tables of a run on three brokers."""

import collections

from audit.plan import CLUSTER_KINDS
from audit.protocol_faults import EFFECTS
from audit.verdict import NEVER

_EFFECT_TITLES = {
    "refuse": "refused",
    "fail": "done, then an error",
    "drop_request": "request dropped",
    "drop_response": "response dropped",
    "delay": "request delayed",
    "hold": "response delayed",
}


def cluster_faults(result):
    return sum(CLUSTER_KINDS[fault["kind"]].cluster for fault in result["faults"])


def protocol_faults(result):
    return sum(result["protocol"].values())


def own_exits(result):
    """Exits other than a clean one that the audit asked for."""
    return sum(count for text, count in result["exits"].items() if text != "0 after SIGTERM")


def tables(groups):
    """Each table is a list of rows, the first of which is its head."""
    results = [result for group in groups for result in group.results]
    return [_summary(groups), _kinds(results), _requests(results)]


def _summary(groups):
    figures = {
        "cluster faults": cluster_faults,
        "protocol faults": protocol_faults,
        "other faults": lambda result: len(result["faults"]) - cluster_faults(result),
        "rows committed": lambda result: result["committed"],
        "rows with a receipt": lambda result: result.get("receipts", 0),
        "batches whose partition went back to an earlier producer": lambda result: result.get(
            "producer_returns", 0
        ),
        "rows cleaned up": lambda result: result["cleaned_up"],
        "lost": lambda result: result["lost"],
        "inversions": lambda result: result["inversions"],
        "rows in flight while their key moved": lambda result: result["in_transit"],
        "duplicates": lambda result: result["duplicates"],
        "wrong records": lambda result: sum(result[name] for name in ("phantoms", *NEVER[4:])),
        "exits of the relay": own_exits,
        "seconds": lambda result: round(result["seconds"]),
    }
    rows = [["", *(group.title for group in groups), "all"]]
    for title, figure in figures.items():
        sums = [sum(map(figure, group.results)) for group in groups]
        rows.append([title, *(f"{value:,}" for value in (*sums, sum(sums)))])
    return rows


def _kinds(results):
    faults = [fault for result in results for fault in result["faults"]]
    rows = [["fault", "cluster fault", "times", "sending again after its end, median", "longest"]]
    for name, kind in CLUSTER_KINDS.items():
        waits = sorted(one["resumed_ms"] - one["over_ms"] for one in faults if one["kind"] == name)
        if waits:
            seconds = [f"{ms / 1000:.1f} s" for ms in (waits[len(waits) // 2], waits[-1])]
            rows.append([kind.text, "yes" if kind.cluster else "no", str(len(waits)), *seconds])
    return rows


def _requests(results):
    counts = collections.Counter()
    for result in results:
        counts.update(result["protocol"])
    return [["request", *(_EFFECT_TITLES[effect] for effect in EFFECTS)]] + [
        [api, *(f"{counts[f'{api} {effect}']:,}" for effect in EFFECTS)]
        for api in sorted({name.split()[0] for name in counts})
    ]
