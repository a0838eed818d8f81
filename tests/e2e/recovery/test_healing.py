"""With a file that sets no option for safety, a lost slot heals, or its gap stays loud."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.control import obeyed
from support.rigs.neighbours import outrider
from support.rigs.positions import doctor_checks
from support.rigs.published import CLEANING, plain
from support.rigs.receipts import ACCEPTING, PLAIN, payloads, rows_sql, status_of
from support.rigs.recovering import PATIENCE_S, SENDING
from support.rigs.relay import EXIT_FATAL
from support.rigs.sending import COMPLETE, REPORTING

full = pytest.mark.full
EACH_MINUTE = "now() - (181 - n) * interval '1 minute'"
DELETES = "somebody deletes rows of public.outbox"
IS_POINT = "slot LIKE '%/verified' AND outbox <> ''"


def at_once(count, prefix="gone", created_at="clock_timestamp()"):
    rows = rows_sql(count, prefix, created_at)
    return f"{rows}; DELETE FROM outbox WHERE payload LIKE '{prefix}%'"


def in_own_session(r, statement):
    """The server counts a session's deletes when it ends, and otherwise up to ten seconds later."""
    r.cluster.psql(statement, r.dbname)
    deleted = "SELECT pg_stat_get_tuples_deleted('outbox'::regclass) > 0"
    wait_until(lambda: r.sql(deleted)[0][0], 30, "the server to count the deletes")


def repair(r, code):
    return outrider("repair", "--apply", "-c", r.relay.config_path, code=code).stdout


def assert_healed(r, events):
    """Also when the minute is over in which the server may still count a delete."""
    assert r.start(timeout_s=PATIENCE_S).read_all() == events
    r.relay.wait_for_log(COMPLETE)
    earlier = "jsonb_build_object('recheck_until', date_part('epoch', now())::bigint - 70)"
    points = "outrider.receipt_tables"
    r.sql(f"UPDATE {points} SET definition = definition::jsonb || {earlier} WHERE {IS_POINT}")
    pending = f"{IS_POINT} AND definition::jsonb ->> 'recheck_until' <> '0'"
    assert r.wait_verified().sql(f"SELECT definition FROM {points} WHERE {pending}") == []
    assert r.gaps() == [] and "events may be missing" not in r.relay.log_text()


def wait_for_lasting_gap(r):
    def causes():
        return [gap["cause"] for gap in r.gaps() if gap["rows_may_be_gone"]]

    (cause,) = wait_until(causes, PATIENCE_S, "a gap that only a person can end", 0.2)
    return cause


def test_one_event_a_minute_and_a_purge_of_old_rows_in_the_gap(bare):
    r = bare()
    r.sql(rows_sql(180, "minute", EACH_MINUTE))
    r.wait_verified().lose()
    in_own_session(r, "DELETE FROM outbox WHERE created_at < now() - interval '1 hour'")
    assert_healed(r, [*payloads(180, "minute"), "missed"])


def test_a_purge_that_takes_even_the_newest_rows_of_a_quiet_table(bare):
    r = bare()
    r.sql(rows_sql(3, "old", "now() - interval '8 days'"))
    r.wait_verified().lose()
    in_own_session(r, "DELETE FROM outbox WHERE created_at < now() - interval '7 days'")
    assert_healed(r, [*payloads(3, "old"), "missed"])


def test_an_unused_tenant_beside_one_that_the_clean_up_has_emptied(bare):
    unused = f"{plain(table='outbox_unused')}; ALTER TABLE outbox_unused ALTER part TYPE bigint"
    r = bare(CLEANING, {"outbox": {"tables": ["public.outbox*"]}}, sql=f"{PLAIN}; {unused}")
    r.write("before")
    r.wait_left([])
    assert_healed(r.lose("SELECT 1"), ["before"])


def test_the_first_events_ever_if_they_are_kept(bare):
    assert_healed(bare().lose(), ["missed"])


@pytest.mark.parametrize("counted", [False, pytest.param(True, marks=full)])
def test_the_first_events_ever_leave_a_gap_if_they_were_deleted_at_once(bare, counted):
    r = bare().lose("SELECT 1")
    in_own_session(r, at_once(5))
    if not counted:
        r.sql("VACUUM outbox")
        r.sql("SELECT pg_stat_reset()")
    assert r.start(timeout_s=PATIENCE_S).read_all() == []
    assert ("counted deletes" if counted else "nothing shows") in wait_for_lasting_gap(r)
    assert "One decision is yours" in repair(r, code=3)


def test_deletes_at_once_leave_a_gap_beside_kept_rows_and_a_purge(bare):
    r = bare()
    r.sql(rows_sql(20, "old", "now() - interval '8 days'"))
    r.write("before")
    r.wait_verified().lose()
    in_own_session(r, f"{at_once(1)}; DELETE FROM outbox WHERE payload LIKE 'old%'")
    assert "One decision is yours" in repair(r, code=3)
    assert r.start().read_all() == [*payloads(20, "old"), "before", "missed"]
    assert "counted deletes" in wait_for_lasting_gap(r)


def test_a_delete_that_the_server_counts_only_after_the_recovery_opens_the_gap(bare):
    r = bare()
    r.write("before")
    r.wait_verified().lose()
    with contextlib.closing(r.cluster.connect(r.dbname)) as application:
        # A session reports at most once a second, and only between its transactions.
        application.cursor().execute(f"BEGIN; {at_once(5)}; COMMIT; BEGIN; SELECT 1")
        r.start(timeout_s=PATIENCE_S).relay.wait_for_log(COMPLETE)
        assert r.gaps() == []
        r.stop()
    assert r.start().read_all() == ["before", "missed"]
    assert "counted deletes" in wait_for_lasting_gap(r)


@pytest.mark.parametrize("hours", [2, 25])
def test_rows_that_left_at_once_are_remembered_until_those_of_a_day_have_stayed(bare, hours):
    r = bare()
    in_own_session(r, at_once(1, created_at=f"now() - interval '{hours} hours'"))
    r.wait_verified().write("kept")
    r.wait_verified().lose()
    if hours < 24:
        r.assert_stops(f"{DELETES} at once")
        repair(r, code=3)
        assert r.read() == ["gone1", "kept", "missed"]
    else:
        assert_healed(r, ["gone1", "kept", "missed"])


@pytest.mark.parametrize("over", [{}, pytest.param(SENDING, marks=full)], ids=["default", "send"])
def test_a_new_slot_does_not_wait_for_the_sink(bare, victim_postgres, victim_kafka, over):
    victim_postgres.set("max_slot_wal_keep_size", "1GB")
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        r = bare(over, {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}})
        r.sql(at_once(1, "before"))
        r.wait_verified()
        proxy.script = lambda _request: Action(drop_request=True)
        proxy.cut()
        r.lose_under_relay("SELECT 1")
        made = (
            "SELECT 1 FROM pg_replication_slots WHERE slot_name = %s AND catalog_xmin IS NOT NULL"
        )
        made += " AND confirmed_flush_lsn IS NOT NULL"
        wait_until(lambda: r.sql(made, (r.slot,)), PATIENCE_S, "a new slot", 0.2)
        r.sql(at_once(5))
        proxy.script = None
        if not over:
            assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
            repair(r, code=3)
            r.start()
        assert r.read_all() == ["before1", *payloads(5, "gone")]
        assert DELETES in wait_for_lasting_gap(r)
        r.stop()


def test_nothing_complains_of_an_option_that_nobody_has_written(bare):
    r = bare(sql=PLAIN.replace("created_at", "made_at"))
    r.write("before")
    r.wait_confirmed(PATIENCE_S)
    assert "on_missed_rows" not in f"{status_of(r.relay)} {doctor_checks(r.relay)}"
    r.lose().assert_stops("outrider repair --apply")


def skip_rows(r, program=None):
    """The manual's steps, up to the acceptance."""
    r.write("before")
    r.stop()
    r.sql(rows_sql(3, "skipped"))
    r.advance_slot()
    usual = r.pipeline
    r.configure(REPORTING).configure(ACCEPTING).start(program=program).wait_missing(3)
    r.pipeline = usual
    return r.configure({})


def test_rows_can_be_left_unsent_on_purpose(bare):
    r = skip_rows(bare())
    for gap in r.gaps():
        obeyed(r.relay, "gaps", "accept", "--number", str(gap["number"]))
    r.wait_no_gap()
    assert_healed(r.lose(), ["before", "missed"])


def assert_gap_waits_for_a_person(r):
    r.stop()
    r.sql("SELECT pg_sleep(1)")  # A gap ends with a whole second.
    r.drop_slot()
    r.write("missed")
    assert r.start(timeout_s=PATIENCE_S).wait_verified().read_all() == ["before", "missed"]
    r.wait_missing(3)
    repair(r, code=0)
    assert r.read()[3:] == payloads(3, "skipped")


def test_a_gap_that_was_opened_under_report_waits_for_a_person(bare):
    assert_gap_waits_for_a_person(skip_rows(bare()))


def test_so_does_one_of_the_last_release(bare, release):
    r = skip_rows(bare(program=release), release)
    r.stop()
    # Only a slot that is lost after the upgrade heals by itself.
    assert_gap_waits_for_a_person(r.start(timeout_s=PATIENCE_S).wait_verified())
