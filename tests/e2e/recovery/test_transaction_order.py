"""In a table without a counter, a recovery keeps the order of each transaction's inserts."""

import contextlib

import pytest

from support.rigs.receipts import PARTITIONED, PLAIN, payloads
from support.rigs.recovering import PATIENCE_S
from support.rigs.snapshot_gates import Gates

NO_COUNTER = "ALTER TABLE outbox DROP number"


def inserts_sql(rows, in_transaction):
    """The rows alternate between two partitions, if there are any, so their places tell nothing."""
    return (
        f"DO $$ BEGIN FOR n IN 1..{rows} LOOP INSERT INTO outbox (payload, part, created_at)"
        f" VALUES ('hidden' || n, n % 2, now()); IF n % {in_transaction} = 0 THEN COMMIT; END IF;"
        " END LOOP; END $$"
    )


def test_the_order_holds_although_unread_rows_are_updated(sending):
    odd = "CREATE TABLE odd PARTITION OF outbox FOR VALUES IN (1)"
    few_in_flight = {"limits": {"in_flight_records_max": 100}}
    r = sending(few_in_flight, sql=f"{PARTITIONED}; {odd}; {NO_COUNTER}")
    r.lose("INSERT INTO outbox (event_type, payload) VALUES ('gate', 'gate')")
    r.sql(inserts_sql(4_200, 700))
    gates = Gates(r)
    r.start(wait_ready=False).relay.wait_for_log(gates.topic("gate"), PATIENCE_S)
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as other:
        other.cursor().execute("UPDATE outbox SET attempts = 1 WHERE part = 1")
        other.cursor().execute("DELETE FROM outbox WHERE part = 0")
    gates.open()
    assert r.read_all() == payloads(4_200)


def test_transactions_with_the_same_time_go_by_their_keys(sending):
    r = sending(sql=f"{PLAIN}; {NO_COUNTER}").lose()
    ((time,),) = r.sql("SELECT now()")
    insert = "INSERT INTO outbox (id, payload, created_at) VALUES ('{0:032}', {0}, '{1}');"
    for keys in ((1, 3, 2), (4, 5)):
        r.sql("".join(insert.format(key, time) for key in keys))
    assert r.start().read_all() == ["before", "missed", *"13245"]


@pytest.mark.full
def test_the_order_holds_from_one_list_of_rows_to_the_next(sending):
    r = sending(sql=f"{PLAIN}; {NO_COUNTER}").lose(inserts_sql(505_000, 777))
    r.start(timeout_s=600).expect(["before", *payloads(505_000)], 600)
