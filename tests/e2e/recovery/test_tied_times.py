"""A recovery keeps the order of rows with one time whose keys ascend."""

import contextlib

from support.rigs.receipts import PLAIN

NO_COUNTER = f"{PLAIN}; ALTER TABLE outbox DROP number"


def insert(key, time="now()", aggregate="a"):
    return (
        "INSERT INTO outbox (id, payload, created_at, aggregate_id)"
        f" VALUES ('{key:032}', {key}, {time}, '{aggregate}');"
    )


def test_a_savepoint_keeps_the_order(sending):
    r = sending(sql=NO_COUNTER)
    r.lose(f"BEGIN; {insert(1)} SAVEPOINT s; {insert(2)} RELEASE s; {insert(3)} COMMIT")
    assert r.start().read_all() == ["before", *"123"]


def test_overlapping_transactions_of_one_second_keep_a_keys_commit_order(sending):
    r = sending(sql=NO_COUNTER).lose()
    ((time,),) = r.sql("SELECT quote_literal(date_trunc('second', now()))")
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as slow:
        slow.cursor().execute(insert(1, time, "other"))
        r.sql(insert(2, time))
        slow.cursor().execute(insert(3, time))
        slow.commit()
    assert [each for each in r.start().read_all() if each in "23"] == [*"23"]


def test_an_updated_row_keeps_its_place(sending):
    r = sending(sql=NO_COUNTER).lose(insert(1) + insert(2) + insert(3))
    r.sql("UPDATE outbox SET attempts = 1 WHERE payload = '2'")
    assert r.start().read_all() == ["before", *"123"]
