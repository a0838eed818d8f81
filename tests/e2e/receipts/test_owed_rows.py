"""Receipts that begin anew for other tables or another filter excuse no row that they had owed."""

import pytest

from support.cleanup import wait_until
from support.rigs.published import plain
from support.rigs.receipts import ACCEPTING, PLAIN, payloads, rows_sql

LAYOUT = f"{PLAIN}; {plain(table='another')}; {rows_sql(2, 'earlier')}"
FILTER = {"filter": {"exclude": ["audit"]}}
CHANGES = {
    "a table more": {"outbox": {"tables": ["public.outbox", "public.another"]}},
    "a wider filter": {"filter": {"exclude": []}},
    "a narrower filter": {"filter": {"exclude": ["audit", "draft"]}},
}


def with_a_history(receipts):
    """A stopped pipeline whose table has earlier, withheld and sent rows."""
    r = receipts(LAYOUT, over=FILTER).start()
    r.write("withheld", event_type="'audit'")
    r.write("sent")
    r.stop()
    return r


def owed_terms(r):
    return r.sql("SELECT outbox FROM outrider.receipt_tables WHERE slot = %s", (f"{r.slot}/owed",))


@pytest.mark.usefixtures("reporting")
@pytest.mark.parametrize("change", CHANGES)
def test_a_row_that_was_missed_before_the_change_is_reported(receipts, change):
    r = with_a_history(receipts)
    r.sql(rows_sql(3))
    r.advance_slot()
    r.write("waiting")
    r.configure(ACCEPTING).configure(CHANGES[change]).init().start()
    r.wait_missing(3, timeout_s=20)
    assert r.send_missing() == 3
    assert r.arrived() == ["sent", "waiting", *payloads(3)]
    assert owed_terms(r) == []


def test_a_row_that_nothing_else_shows_is_sent_by_default(receipts):
    """With a new key, a row counts as missed although the slot and the catalog are sound."""
    r = with_a_history(receipts)
    r.sql("UPDATE outbox SET id = gen_random_uuid() WHERE payload = 'earlier1'")
    r.configure(CHANGES["a table more"]).init().start()
    wait_until(lambda: "earlier1" in r.arrived(), 20, "the missed row", 0.2)
    r.wait_no_gap()
    assert r.arrived() == ["sent", "earlier1"]


@pytest.mark.parametrize(
    ("change", "migration"),
    [
        ("a table more", "SELECT"),
        ("a wider filter", "SELECT"),
        ("a table more", "ALTER TABLE outbox ALTER created_at TYPE timestamptz(0)"),
        (
            "a table more",
            "ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ADD PRIMARY KEY (number)",
        ),
    ],
    ids=["table", "filter", "table and time", "table and key"],
)
def test_the_change_opens_no_gap_and_repeats_nothing(receipts, change, migration):
    r = with_a_history(receipts)
    r.write("waiting")
    r.sql(migration)
    r.configure(CHANGES[change]).init().start().wait_confirmed()
    assert r.count_missing() == 0
    assert (r.gaps(), r.arrived(), owed_terms(r)) == ([], ["sent", "waiting"], [])
