"""In a table without a counter, a recovery keeps the order of each transaction's inserts."""

import contextlib

import pytest

from support.rigs.receipts import PARTITIONED, PLAIN, payloads
from support.rigs.recovering import PATIENCE_S
from support.rigs.snapshot_gates import Gates

NO_COUNTER = "ALTER TABLE outbox DROP number"


def insert(key, time="now()", aggregate="a"):
    return (
        "INSERT INTO outbox (id, payload, created_at, aggregate_id)"
        f" VALUES ('{key:032}', {key}, {time}, '{aggregate}');"
    )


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
    ((time,),) = r.sql("SELECT quote_literal(now())")
    for keys in ((1, 3, 2), (4, 5)):
        r.sql("".join(insert(key, time) for key in keys))
    assert r.start().read_all() == ["before", "missed", *"13245"]


def test_a_savepoint_keeps_the_order(sending):
    r = sending(sql=f"{PLAIN}; {NO_COUNTER}")
    r.lose(f"BEGIN; {insert(1)} SAVEPOINT s; {insert(2)} RELEASE s; {insert(3)} COMMIT")
    assert r.start().read_all() == ["before", *"123"]


def test_overlapping_transactions_of_one_second_keep_a_keys_commit_order(sending):
    r = sending(sql=f"{PLAIN}; {NO_COUNTER}").lose()
    ((time,),) = r.sql("SELECT quote_literal(date_trunc('second', now()))")
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as slow:
        slow.cursor().execute(insert(1, time, "other"))
        r.sql(insert(2, time))
        slow.cursor().execute(insert(3, time))
        slow.commit()
    assert [each for each in r.start().read_all() if each in "23"] == [*"23"]


def test_an_updated_row_keeps_its_place(sending):
    r = sending(sql=f"{PLAIN}; {NO_COUNTER}").lose(insert(1) + insert(2) + insert(3))
    r.sql("UPDATE outbox SET attempts = 1 WHERE payload = '2'")
    assert r.start().read_all() == ["before", *"123"]


@pytest.mark.full
def test_the_order_holds_from_one_list_of_rows_to_the_next(sending):
    r = sending(sql=f"{PLAIN}; {NO_COUNTER}").lose(inserts_sql(505_000, 777))
    r.start(timeout_s=600).expect(["before", *payloads(505_000)], 600)
