"""`verify` meets each row once, whatever moves the rows between two of its statements."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.relay import environment
from support.rigs.verify import EXIT_INCOMPLETE, command

ROWS = 3_000
CHANGES = {
    "update": "UPDATE outbox SET payload = payload || ' updated'",
    "cluster": "CLUSTER outbox USING outbox_pkey",
    "rewrite": "ALTER TABLE outbox ADD added float8 DEFAULT random()",
    "replace": "DELETE FROM outbox WHERE payload LIKE '%7 %';"
    " INSERT INTO outbox (payload) SELECT 'new' FROM generate_series(1, 300)",
}


def waiting(r, application):
    """The statement with which a session of that name waits for a lock, or None."""
    rows = r.sql(
        "SELECT query FROM pg_stat_activity WHERE datname = current_database()"
        " AND application_name = %s AND wait_event_type = 'Lock'",
        (application,),
    )
    return rows[0][0] if rows else None


def check_with_change(r, change, after_statements):
    """Lets so many statements of verify pass the table's lock, then makes the change."""
    holder, follower = (r.cluster.connect(r.dbname, autocommit=False) for _ in range(2))
    holder.cursor().execute("LOCK outbox")
    verify = command(r.relay, "--json", "--quiet")
    with (
        subprocess.Popen(verify, stdout=subprocess.PIPE, text=True, env=environment()) as check,
        ThreadPoolExecutor(1) as background,
    ):
        try:
            for _ in range(after_statements):
                wait_until(lambda: waiting(r, "outrider_verify"), 30, "verify to wait")
                # The follower queues behind verify before the lock is free, so only one passes.
                locked = background.submit(follower.cursor().execute, "LOCK outbox")
                wait_until(lambda: waiting(r, "test"), 30, "the follower to wait")
                holder.commit()
                locked.result(30)
                holder, follower = follower, holder
            wait_until(lambda: waiting(r, "outrider_verify"), 30, "verify to wait")
            holder.cursor().execute(change)
            holder.commit()
        finally:
            holder.close()
            follower.close()
        lines = [json.loads(line) for line in check.stdout]
    assert check.returncode == EXIT_INCOMPLETE  # There is no slot, so each row is listed.
    return [line["id"] for line in lines if line["type"] == "event"]


def ids(r):
    return {event_id for (event_id,) in r.sql("SELECT id::text FROM outbox")}


@pytest.mark.parametrize("change", CHANGES)
def test_each_row_is_met_once(rig, change):
    r = rig()
    # Free pages at the start let updated rows move to where verify has been.
    r.numbers(ROWS // 2, filler=100)
    r.numbers(ROWS, start=ROWS, filler=100)
    r.sql(f"DELETE FROM outbox WHERE split_part(payload, ' ', 1)::int < {ROWS}")
    r.sql("VACUUM outbox")
    before = ids(r)
    met = check_with_change(r, CHANGES[change], after_statements=6)
    assert len(met) == len(set(met))
    assert before & ids(r) <= set(met) <= before | ids(r)


@pytest.mark.full
def test_more_new_rows_than_one_list_holds(rig):
    r = rig()
    with r.cluster.connect(r.dbname, autocommit=False) as older, older.cursor() as cursor:
        cursor.execute("SELECT pg_current_xact_id()")  # No later row is settled while this is open.
        r.numbers(50_100)
        met = check_with_change(r, "SELECT", after_statements=0)
    older.close()
    assert sorted(met) == sorted(ids(r))
