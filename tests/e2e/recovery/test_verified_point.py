"""A gap is judged by what has changed since the table's verified point."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.procedures import BY_TIME, swap_sql
from support.rigs.published import CLEANING, plain
from support.rigs.receipts import ACCEPTING, INDEX, PLAIN, payloads, rows_sql, status_of
from support.rigs.recovering import PATIENCE_S
from support.rigs.sending import COMPLETE, REPORTING

full = pytest.mark.full
NOT_SENT = "missing rows are not sent from the table"


def causes(r):
    """Of the gaps that only an operator can end."""
    return " ".join(gap["cause"] for gap in r.gaps() if gap["rows_may_be_gone"])


def hidden(r, statement):
    leave, join = (f"ALTER PUBLICATION {r.slot} {verb} TABLE outbox" for verb in ("DROP", "ADD"))
    return f"{leave}; {statement}; {join}"


@pytest.mark.parametrize(
    ("sql", "statement", "words", "over"),
    [
        (PLAIN, None, "its rows are in public.outbox_old", {}),
        (PLAIN, "TRUNCATE outbox", "public.outbox was truncated", EXACTLY_ONCE),
        (BY_TIME, "DROP TABLE present", "public.present was dropped", {}),
        (PLAIN, "TRUNCATE outbox", "public.outbox was truncated", REPORTING),
    ],
    ids=["swap", "truncate", "partition", "report"],
)
def test_rows_that_leave_with_their_storage_are_a_gap(sending, sql, statement, words, over):
    r = sending(CLEANING, over, sql=sql)
    r.wait_left([])
    r.lose(rows_sql(20)).sql(statement or swap_sql(r))
    r.configure(ACCEPTING if over is REPORTING else {}).start(timeout_s=PATIENCE_S)
    assert r.read_all() == ["before"]
    r.wait_verified().stop()
    assert words in causes(r.start(timeout_s=PATIENCE_S).wait_verified())


@pytest.mark.parametrize(
    ("sql", "statement"),
    [(BY_TIME, "DROP TABLE past"), (PLAIN, "VACUUM FULL outbox")],
    ids=["old_partition", "rewrite"],
)
def test_storage_that_took_no_row_along_is_no_gap(sending, sql, statement):
    r = sending(sql=sql).wait_verified()
    r.lose().sql(statement)
    assert r.start().read_all() == ["before", "missed"]
    r.wait_no_gap()


@pytest.mark.parametrize(
    "statement",
    [
        None,
        "DELETE FROM outbox WHERE payload = 'before'",
        pytest.param("TRUNCATE outbox", marks=full),
    ],
    ids=["swap", "erasure", "truncate"],
)
def test_sent_rows_that_left_before_the_point_stop_nothing(sending, statement):
    r = sending().wait_verified()
    r.sql(statement or swap_sql(r))
    r.write("kept")
    r.wait_verified().lose()
    assert r.start().read_all() == ["before", "kept", "missed"]
    r.wait_no_gap()


@pytest.mark.parametrize("deleted", ["true", "payload = 'gone1'"], ids=["all", "some"])
def test_an_application_that_deletes_its_rows_keeps_a_gap(sending, deleted):
    r = sending()
    r.sql(f"{rows_sql(1, 'gone')}; DELETE FROM outbox WHERE {deleted}")
    r.wait_verified().lose()
    assert r.start().read_all() == ["before", "gone1", "missed"]
    assert "somebody deletes rows of public.outbox" in causes(r.wait_verified())


def test_rows_whose_time_was_updated_under_the_relay_are_not_sent_again(sending):
    r = sending().wait_verified()
    r.sql("UPDATE outbox SET created_at = created_at + interval '1 ms'")
    r.relay.wait_for_log(NOT_SENT, PATIENCE_S)
    assert r.read_all() == ["before"]
    r.wait_verified().lose().assert_stops("changes their key or time")


@pytest.mark.parametrize("time", ["now() - interval '1 hour'", pytest.param("NULL", marks=full)])
def test_rows_of_a_gap_that_look_older_than_the_receipts_are_a_gap(sending, time):
    history = rows_sql(101_000, "earlier", "now() - n * interval '10 ms'")
    r = sending(sql=f"{PLAIN}; {history}").lose().start()
    r.relay.wait_for_log(COMPLETE, PATIENCE_S)
    assert not causes(r)
    assert r.lose(rows_sql(3, created_at=time)).start().read_all() == ["before", "missed"]
    assert "older than its receipts" in causes(r)


def test_times_of_any_zone_are_recovered_and_an_archive_is_not(sending):
    r = sending(sql=f"{plain('timestamp DEFAULT now()')}; {INDEX}")
    r.write("berlin1", "berlin2", created_at="now() AT TIME ZONE 'Europe/Berlin'")
    r.wait_verified().lose()
    r.write("honolulu", created_at="now() AT TIME ZONE 'Pacific/Honolulu'")
    r.write("archived", created_at="now() - interval '1 day'")
    assert r.start().read_all() == ["before", "berlin1", "berlin2", "missed", "honolulu"]
    r.wait_missing(1)


def test_one_row_does_not_raise_the_floor_above_the_others(sending):
    r = sending(sql=PLAIN.replace("clock_timestamp()", "now() - interval '5 hours'"))
    r.wait_verified().write("punctual", created_at="now()")
    assert r.wait_verified().lose().start().read_all() == ["before", "punctual", "missed"]


def test_withheld_rows_raise_the_floor(sending):
    old = PLAIN.replace("clock_timestamp()", "now() - interval '6 days'")
    r = sending({"filter": {"exclude": ["audit"]}}, sql=old)
    r.write("1", "2", event_type="'audit'", created_at="now()")
    age = "SELECT date_part('epoch', now()) - max(floor_second) FROM outrider.receipt_tables"
    assert 600 <= r.wait_verified().sql(age)[0][0] < 900


def test_a_converted_key_sends_no_history(sending):
    key = "id varchar(32) NOT NULL DEFAULT md5(random()::text)"
    r = sending(sql=PLAIN.replace("id uuid NOT NULL DEFAULT gen_random_uuid()", key))
    r.stop()
    r.sql(
        "ALTER TABLE outbox ALTER id DROP DEFAULT, ALTER id TYPE uuid USING id::uuid,"
        " ALTER id SET DEFAULT gen_random_uuid()"
    )
    assert r.start().wait_verified().count_missing() == 0
    assert r.lose().start().read_all() == ["before", "missed"]


def test_a_copy_that_is_renamed_into_the_pattern_is_reported_and_not_sent(sending):
    r = sending({"outbox": {"tables": ["public.outbox*"]}})
    r.sql(f"{plain(table='copy')}; {rows_sql(5, table='copy')}")
    r.sql("ALTER TABLE copy RENAME TO outbox_copy")
    r.wait_missing(5, "public.outbox_copy")
    assert r.wait_verified().lose().start().read_all() == ["before", "missed"]


def test_late_rows_do_not_wait_for_an_open_writer(sending):
    r = sending()
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as writer:
        writer.cursor().execute("LOCK outbox IN ROW EXCLUSIVE MODE")
        r.sql(hidden(r, rows_sql(1)))
        r.relay.wait_for_log(COMPLETE, 60)
        assert r.read_all() == ["before", *payloads(1)]


def test_a_search_for_late_rows_that_hangs_gives_way_to_the_stream(sending):
    r = sending({"source": {"lock_timeout_ms": 600_000}}).wait_verified()
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as holder:
        holder.cursor().execute(
            "SELECT FROM outrider.receipt_tables WHERE slot = %s FOR UPDATE", (r.slot,)
        )
        r.sql(hidden(r, rows_sql(1)))
        r.relay.wait_for_log(NOT_SENT, 60)
        assert r.read_all() == ["before"]
    assert r.send_missing() == 1


def problems(r):
    return str(status_of(r.relay)["table_problems"])


def test_a_key_that_no_recovery_can_read_is_a_problem_and_holds_nothing_up(sending):
    r = sending(sql="CREATE EXTENSION citext; " + PLAIN.replace("id uuid", "id citext"))
    assert "no unique key of built-in types" in problems(r)
    r.sql(hidden(r, rows_sql(1)))
    r.wait_missing(1)
    assert r.read_all() == ["before"]
    r.sql("CREATE UNIQUE INDEX ON outbox (number)")
    wait_until(lambda: "hidden1" in r.read(), PATIENCE_S, "the late row", 0.2)


def test_a_time_column_of_another_name_is_a_problem_from_the_start(sending):
    r = sending(sql=PLAIN.replace("created_at", '"createdAt"'))
    assert "send cannot recover" in problems(r) and "cleanup.time_column" in problems(r)
