"""The receipts of a table that the relay may not read expire, and no event is sent again for it."""

import pytest

from support.cleanup import wait_until
from support.rigs.receipts import PLAIN, payloads, rows_sql
from support.rigs.recovering import SENDING

pytestmark = pytest.mark.usefixtures("reporting")

SECURED = "ALTER TABLE outbox ENABLE ROW LEVEL SECURITY"
LONG_AGO = "now() - interval '20 days' + n * interval '1 hour'"
AGE_RECEIPTS = "UPDATE outrider.receipts SET written_at = to_timestamp(second)"
UNCOMPARED = "cannot be compared with the receipts"


def test_receipts_that_cannot_be_compared_expire_after_a_week(receipts):
    r = receipts(f"{PLAIN}; {SECURED}", over=SENDING).start()
    r.sql(rows_sql(30, "old", LONG_AGO))
    r.write("young")
    r.wait_confirmed(60)
    assert r.receipted() == 31
    r.sql(f"DELETE FROM outbox WHERE payload NOT IN ('old30', 'young'); {AGE_RECEIPTS}")
    wait_until(lambda: r.receipted() == 1, 30, "the receipts to expire", 0.2)
    r.sql(f"ALTER ROLE {r.slot} BYPASSRLS")
    r.wait_missing(1)
    r.write("last")
    r.expect([*payloads(30, "old"), "young", "last"])


def test_a_short_spell_of_row_security_costs_no_receipt(receipts):
    r = receipts().start()
    r.sql(rows_sql(30, "old", LONG_AGO))
    r.wait_confirmed(60)
    assert r.count_missing() == 0
    r.sql(f"{AGE_RECEIPTS}; {SECURED}")
    r.relay.wait_for_log(UNCOMPARED, 60)
    assert r.receipted() == 30


def test_receipts_stay_until_the_first_clean_up_of_another_pipeline(receipts):
    r = receipts(f"{PLAIN}; {SECURED}").start()
    r.sql(
        "INSERT INTO outrider.receipt_tables (slot, outbox, table_oid)"
        " VALUES ('other', 'public.outbox', 'outbox'::regclass)"
    )
    r.sql(rows_sql(30, "old", LONG_AGO))
    r.wait_confirmed(60)
    r.stop()
    r.sql(AGE_RECEIPTS)
    r.start().write("young")
    r.wait_confirmed(60)
    assert r.receipted() == 31
