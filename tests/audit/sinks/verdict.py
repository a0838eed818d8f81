"""The audit's judge for one queue: a key has one order there, whatever its event types are."""

from audit import verdict
from support.clients.consumer import Record

_QUEUE = "queue"
_WRONG = ("phantoms", "wrong_payload", "wrong_key", "missing_id")


class Ledger(verdict.Ledger):
    def add(self, row_id, key, number, _event_type, md5, size):
        super().add(row_id, key, number, _QUEUE, md5, size)


def judge(ledger, messages):
    """`messages` are (event id, key, body), in the order in which a consumer got them."""
    records = (
        Record(
            _QUEUE,
            partition=0,
            offset=offset,
            timestamp_ms=1,
            key=key and key.encode(),
            value=body,
            headers_raw=f"id={event_id}".encode() if event_id else b"",
        )
        for offset, (event_id, key, body) in enumerate(messages)
    )
    return verdict.judge(ledger, records, None, "")


def wrong(result):
    """Messages of no committed row, or with a wrong body, key or id."""
    return sum(getattr(result, name) for name in _WRONG)


def failures(result, deduplicates):
    """What does not hold, each with its first case."""
    never = ("lost", "inversions", *_WRONG, *(["duplicates"] if deduplicates else []))
    found = [
        f"{name}: {getattr(result, name):,}, first {result.examples[name]}"
        for name in never
        if getattr(result, name)
    ]
    return found if result.committed else [*found, "no row was committed"]
