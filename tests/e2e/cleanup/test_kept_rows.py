"""The status names the rows that the clean-up has to keep, and says how to get rid of them."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, plain

FULL = pytest.mark.full
OLD = "now() - interval '2 days'"


def remove_as_advised(r):
    advice = r.wait_blocked("not_known_published")["not_known_published"]
    r.sql(advice.partition("remove them with: ")[2])
    return advice


def test_without_receipts_sent_rows_stay_until_the_statement_of_the_status_is_run(init_rig):
    r = init_rig(plain(), over={"cleanup": {"retention_ms": 10_000}}, receipts=False).init().start()
    r.write("old", created_at=OLD)
    r.expect(["old"])
    r.wait_blocked("not_known_published")
    assert r.left() == ["old"] and r.relay.ready()
    r.write("young", created_at="now() + interval '5 s'")
    assert "keeps no receipts" in remove_as_advised(r)
    assert r.left() == ["young"]


def test_earlier_rows_stay_although_they_were_sent_and_later_ones_go(init_rig):
    r = init_rig(plain(), over=CLEANING, receipts=False).init().start()
    r.write("earlier")
    r.stop()
    outrider(
        "init",
        "--apply",
        "-c",
        r.relay.config_path,
        "--role",
        r.slot,
        "--dsn",
        r.cluster.dsn(r.dbname),
    )
    r.start().wait_cleaned()
    assert r.left() == r.arrived() == ["earlier"]
    remove_as_advised(r)
    r.wait_blocked()
    assert r.left() == []


def test_other_types_go_by_their_age_alone(init_rig):
    over = {"filter": {"include": ["made"]}}
    over["cleanup"] = {"retention_ms": 1_000, "other_slots": [], "other_types": ["log"]}
    r = init_rig(plain(), over=over, receipts=False).init().start()
    r.write("event")
    r.write("noise", event_type="'log'")
    wait_until(lambda: r.left() == ["event"], 30, "the row of the other type to go")


def test_the_coming_days_get_their_partitions_without_receipts_and_beside_a_pause(init_rig):
    days = plain().replace("(id, part)", "(id, created_at)") + " PARTITION BY RANGE (created_at)"
    days += "; CREATE TABLE other_days PARTITION OF outbox DEFAULT"
    cleanup = {"retention_ms": 1_000, "method": "drop_partitions", "days_ahead": 1}
    r = init_rig(days, over={"cleanup": cleanup}, receipts=False).init().start()
    tables = "SELECT relname FROM pg_class WHERE relname ~ '^outbox_[0-9]+$'"
    wait_until(lambda: len(r.sql(tables)) == 2, 30, "two partitions")
    r.wait_first_round()
    outrider("pause", "-c", r.relay.config_path)
    r.write("waits")
    r.wait_blocked("relay_behind")
    before = r.sql(tables)
    r.sql(f"DROP TABLE {max(before)[0]}")
    wait_until(lambda: sorted(r.sql(tables)) == sorted(before), 40, "the partition to be back")


@FULL
@pytest.mark.parametrize("kind", ["bool NOT NULL DEFAULT false", "timestamptz DEFAULT now()"])
def test_a_processed_at_that_is_never_null_marks_no_row(init_rig, kind):
    flag = plain().replace("processed_at timestamptz", f"processed_at {kind}")
    r = init_rig(flag, over=CLEANING)
    r.write("pre-slot", created_at=OLD)
    r.init().start().wait_cleaned()
    assert r.left() == ["pre-slot"]


# Why rows stay -----------------------------------------------------------------------------------


def test_rows_with_odd_times_are_reported_and_hold_up_no_others(init_rig):
    r = init_rig(plain(), over=CLEANING)
    before = {"far ahead": "'2200-01-01'", "minus infinity": "'-infinity'", "past": OLD}
    for payload, time in before.items():
        r.write(payload, created_at=time)
    r.init().start().wait_first_round()
    after = {"infinity": "'infinity'", "null": "NULL", "tomorrow": "now() + interval '1 day'"}
    for payload, time in after.items():
        r.write(payload, created_at=time)
    r.wait_cleaned()
    assert r.left() == sorted([*before, *after])

    told = r.wait_blocked("not_known_published", "no_time", "future_time")
    assert "at least 2 rows of public.outbox stay" in told["not_known_published"]
    assert "outrider verify" in told["not_known_published"]
    assert "2 rows of public.outbox stay" in told["no_time"]
    assert r.relay.metric("outbox_cleanup_kept_rows") == 4
    assert r.relay.ready() and r.relay.metric("outbox_table_problems") == 0
    assert "dated in the future" in outrider("status", "-c", r.relay.config_path).stdout
    dry_run = outrider("cleanup", "--dry-run", "-c", r.relay.config_path).stdout
    assert "2 as old stay" in dry_run and "2 stay, since their time is NULL" in dry_run

    r.sql("DELETE FROM outbox")
    r.wait_blocked()


#: What keeps a row, what ends that, and what the status has to say.
CAUSES = [
    (
        "CREATE TABLE refers (id uuid, part int, FOREIGN KEY (id, part) REFERENCES outbox);"
        " INSERT INTO refers SELECT id, part FROM outbox",
        "DROP TABLE refers",
        "error",
        "ON DELETE CASCADE",
    ),
    (
        "ALTER TABLE outbox ENABLE ROW LEVEL SECURITY",
        "ALTER TABLE outbox DISABLE ROW LEVEL SECURITY",
        "error",
        "BYPASSRLS",
    ),
    (
        "CREATE RULE keep AS ON DELETE TO outbox DO INSTEAD NOTHING",
        "DROP RULE keep ON outbox",
        "error",
        "a rule or trigger",
    ),
    (
        "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
        " CREATE TRIGGER keep BEFORE DELETE ON outbox FOR EACH ROW EXECUTE FUNCTION keep()",
        "DROP TRIGGER keep ON outbox",
        "trigger",
        "a trigger cancels their DELETE",
    ),
    (
        "ALTER TABLE outbox ALTER created_at TYPE date;"
        " UPDATE outbox SET created_at = '2020-01-01'",
        "ALTER TABLE outbox ALTER created_at TYPE timestamptz",
        "error",
        "type timestamptz or timestamp",
    ),
]


def test_what_refuses_the_delete_is_reported_until_it_is_gone(init_rig):
    r = init_rig(plain(), over=CLEANING).init().start()
    for cause, remedy, reason, words in CAUSES:
        r.sql(f"INSERT INTO outbox (payload, created_at) VALUES ('kept', {OLD}); {cause}")
        assert words in r.wait_blocked(reason)[reason]
        assert r.left() == ["kept"]
        r.sql(remedy)
        if "TYPE" in remedy:  # The row's time has changed, so its receipt no longer fits.
            remove_as_advised(r)
        wait_until(lambda: r.left() == [], 30, "the row to be removed")
        r.wait_blocked()


def test_a_lock_and_an_open_transaction_are_reported(init_rig):
    """Only with inheritance children or another program's slot does a row wait for the mark."""
    r = (
        init_rig(f"{plain()}; CREATE TABLE child () INHERITS (outbox)", over=CLEANING)
        .init()
        .start()
    )
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as other:
        other.cursor().execute("SELECT pg_current_xact_id()")
        r.write("kept", created_at=OLD)
        assert "pg_stat_activity" in r.wait_blocked("open_transaction")["open_transaction"]
        with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as locker:
            locker.cursor().execute("SELECT FROM outbox FOR UPDATE")
            other.rollback()
            r.wait_blocked("lock")
            assert r.left() == ["kept"]
    r.wait_blocked()
    assert r.left() == []


@FULL
def test_a_relay_that_is_behind_is_reported(init_rig):
    r = init_rig(plain(), over=CLEANING).init().start()
    outrider("pause", "-c", r.relay.config_path)
    r.write("waits", created_at=OLD)
    r.wait_blocked("relay_behind")
    outrider("resume", "-c", r.relay.config_path)
    r.wait_blocked()


def test_a_partition_that_must_stay_is_reported_and_the_default_one_is_cleaned_up(init_rig):
    days = plain().replace("(id, part)", "(id, created_at)")
    r = init_rig(
        f"""{days} PARTITION BY RANGE (created_at);
        CREATE TABLE long_ago PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2020-01-02');
        CREATE TABLE other_days PARTITION OF outbox DEFAULT""",
        over={"cleanup": {"retention_ms": 1_000, "method": "drop_partitions"}},
    )
    r.write("pre-slot", created_at="'2020-01-01 12:00'")
    r.init().sql(f"GRANT {r.cluster.superuser} TO {r.slot}")  # The table's owner.
    r.start().wait_cleaned(created_at=OLD)
    told = r.wait_blocked("not_known_published")
    assert "partition public.long_ago of public.outbox stays" in told["not_known_published"]
    assert r.left() == ["pre-slot"]
