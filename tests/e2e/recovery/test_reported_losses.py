"""What has left the outbox decides about a gap in the same way under `send` and `report`."""

import pytest

from support.rigs.published import CLEANING, plain
from support.rigs.receipts import ACCEPTING, PLAIN, rows_sql
from support.rigs.sending import REPORTING

TENANTS = {"outbox": {"tables": ["public.outbox*"]}}
TWO_TABLES = f"{PLAIN}; {plain(table='outbox_b')}"


def settled_gaps(r):
    r.write("after")
    r.wait_confirmed()
    r.sql("SELECT pg_sleep(1.1)")  # Only then is a receipt evidence.
    return r.wait_verified().gaps()


def test_a_delete_of_missed_rows_and_a_recently_sent_one_keeps_the_gap(sending):
    r = sending(REPORTING)
    r.sql(rows_sql(150, "sent", "now() - n * interval '1 second'"))
    r.wait_verified().lose()
    r.sql("DELETE FROM outbox WHERE payload IN ('missed', 'sent140')")
    gaps = settled_gaps(r.configure(ACCEPTING).start())
    assert "missed" not in r.read_all()
    assert gaps, r.relay.log_text()[-2500:]


@pytest.mark.parametrize("over", [{}, REPORTING], ids=["send", "report"])
def test_a_tenant_that_is_dropped_with_missed_rows_keeps_the_gap(sending, over):
    r = sending(over, TENANTS, sql=TWO_TABLES)
    r.write("sent", table="outbox_b")
    r.wait_verified().lose(rows_sql(20, table="outbox_b")).sql("DROP TABLE outbox_b")
    gaps = settled_gaps(r.configure(ACCEPTING if over else {}).start())
    assert "hidden1" not in r.read_all()
    assert gaps, r.relay.log_text()[-2500:]


@pytest.mark.parametrize("change", ["RENAME TO outbox_c", "ALTER id TYPE text"])
def test_a_migration_after_a_truncate_keeps_the_gap(sending, change):
    r = sending(REPORTING, CLEANING, TENANTS, sql=TWO_TABLES)
    r.write("sent", table="outbox_b")
    r.wait_left([], "outbox_b")
    r.wait_verified().lose(rows_sql(20, table="outbox_b"))
    r.sql(f"TRUNCATE outbox_b; ALTER TABLE outbox_b {change}")
    assert settled_gaps(r.configure(ACCEPTING).start()), r.relay.log_text()[-900:]


def test_a_rename_alone_leaves_no_gap(sending):
    r = sending(REPORTING, TENANTS, sql=TWO_TABLES)
    r.write("sent", table="outbox_b")
    r.wait_verified().lose("ALTER TABLE outbox_b RENAME TO outbox_c")
    assert not settled_gaps(r.configure(ACCEPTING).start())


def test_receipts_of_a_former_key_are_no_sign_of_deletes(sending):
    key = "id varchar(32) NOT NULL DEFAULT md5(random()::text)"
    r = sending(sql=PLAIN.replace("id uuid NOT NULL DEFAULT gen_random_uuid()", key))
    r.wait_verified().stop()
    r.sql(
        "ALTER TABLE outbox ALTER id DROP DEFAULT, ALTER id TYPE uuid USING id::uuid,"
        " ALTER id SET DEFAULT gen_random_uuid()"
    )
    assert not settled_gaps(r.start())
    assert r.lose().start().read_all() == ["before", "after", "missed"]
    assert not [gap["cause"] for gap in settled_gaps(r)]
