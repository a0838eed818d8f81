"""`outrider repair` sends what a pipeline has missed, or names the operator's one decision."""

import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.advice import as_printed
from support.rigs.failovers import refused_start
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.receipts import ACCEPTING, PLAIN, missing_rows, payloads, rows_sql, status_of
from support.rigs.recovering import PATIENCE_S, advance_sql, drop_sql
from support.rigs.relay import EXIT_FATAL, binary, environment
from support.rigs.sending import REPORTING, receipts_held, webhook_bank
from support.servers import successors

pytestmark = pytest.mark.usefixtures("reporting")

NEEDS_APPLY, DECISION = 2, 3
OLD = "now() - interval '1 day'"
full = pytest.mark.full


def repair(r, *flags, code=0):
    return outrider("repair", "-c", r.relay.config_path, *flags, code=code).stdout


def give_up_as_told(r, told):
    as_printed(told, "gaps accept")
    r.wait_no_gap()


@pytest.mark.parametrize("guarantee", [{}, pytest.param(EXACTLY_ONCE, marks=full)])
def test_the_rows_of_a_lost_slot_come_in_order_and_the_same_file_starts(sending, guarantee):
    r = sending(REPORTING, guarantee).lose(rows_sql(28))
    refused_start(r.relay)
    plan = repair(r, code=NEEDS_APPLY)
    assert "28 row(s) of public.outbox" in plan and "in order" in plan
    assert (r.read(), r.slot_state()) == (["before"], None)
    repair(r, "--apply")
    repair(r)
    assert r.start().read_all() == ["before", *payloads(28)]
    assert r.gaps() == []


@pytest.mark.parametrize(
    ("guarantee", "is_running"),
    [
        ({}, True),
        (EXACTLY_ONCE, False),
        pytest.param({}, False, marks=full),
        pytest.param(EXACTLY_ONCE, True, marks=full),
    ],
)
def test_rows_that_the_stream_has_passed_come_late_and_once(sending, guarantee, is_running):
    r = sending(REPORTING, guarantee)
    r.hide(rows_sql(3))
    r.write("newer")
    r.wait_missing(3)
    if not is_running:
        r.stop()
    assert "late" in repair(r, code=NEEDS_APPLY)
    repair(r, "--apply")
    repair(r, "--apply")
    assert r.read() == ["before", "newer", *payloads(3)]


def test_another_databases_slot_is_not_taken_for_the_lost_one(sending):
    r = sending(REPORTING).lose()
    r.cluster.query("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    try:
        assert "does not belong to this database" in repair(r, "--apply", code=DECISION)
    finally:
        r.cluster.query("SELECT pg_drop_replication_slot(%s)", (r.slot,))
    repair(r, "--apply")
    assert r.read() == ["before", "missed"]


@full
def test_backdated_rows_follow_the_recovery(sending):
    r = sending().lose()
    r.write("backdated", created_at=OLD)
    repair(r, "--apply")
    assert r.start().read_all() == ["before", "missed", "backdated"]


def test_a_gap_whose_rows_may_be_gone_stays_until_it_is_given_up(sending):
    r = sending(REPORTING).lose(f"{rows_sql(2)}; DELETE FROM outbox WHERE payload <> 'hidden2'")
    told = repair(r, "--apply", code=DECISION)
    assert r.start().read_all() == ["before", "hidden2"]
    assert r.gaps()
    give_up_as_told(r, told)
    repair(r)


def test_without_receipts_kafka_tells_the_missed_rows_and_no_older_one_is_sent(sending):
    r = sending(REPORTING, receipts=False, sql=f"{PLAIN}; {rows_sql(5, 'older', OLD)}").lose()
    repair(r, "--apply", code=DECISION)
    told = repair(r.start(), "--apply", code=DECISION)
    assert r.read_all() == ["before", "missed"]
    give_up_as_told(r, told)


@full
@pytest.mark.parametrize(
    "change",
    ["TRUNCATE outrider.receipts", "ALTER TABLE outbox ALTER created_at TYPE timestamptz(0)"],
)
def test_receipts_that_begin_anew_in_the_gap_repeat_nothing(sending, change):
    r = sending(REPORTING).lose(f"{rows_sql(2)}; {change}")
    repair(r, "--apply", code=DECISION)
    assert r.start().read_all() == ["before", *payloads(2)]


@full
def test_rows_that_a_schema_change_has_hidden_from_a_stopped_relay_are_sent(sending):
    r = sending(REPORTING, plugin="pgoutput")
    r.stop()
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    r.write("hidden")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox")
    repair(r, "--apply")
    assert r.start().read_all() == ["before", "hidden"]


@pytest.mark.parametrize(
    ("allowed", "repeated"), [("late", []), pytest.param("repeats", ["unreceipted"], marks=full)]
)
def test_exactly_once_repeats_nothing_unasked(sending, allowed, repeated):
    r = sending(EXACTLY_ONCE)
    with receipts_held(r):
        r.write("unreceipted")
        wait_until(lambda: "unreceipted" in r.read(), PATIENCE_S, "the event", 0.2)
        r.kill()
    r.drop_slot()
    r.write("missed")
    told = repair(r, "--apply", code=DECISION)
    assert r.read() == ["before", "unreceipted"] and not r.slot_state()["active"]
    as_printed(told, f"--allow {allowed}")
    assert r.start().read_all() == ["before", "unreceipted", *repeated, "missed"]


@full
def test_a_repair_that_is_killed_goes_on_without_a_repeat(sending):
    r = sending(REPORTING, EXACTLY_ONCE).lose(rows_sql(2_500))
    words = [binary(), "repair", "--apply", "-c", r.relay.config_path]
    with receipts_held(r), subprocess.Popen(words, env=environment()) as first:
        try:
            wait_until(lambda: len(r.read()) == 1_001, PATIENCE_S, "the first page", 0.2)
        finally:
            first.kill()
    repair(r, "--apply")
    assert r.start().read_all() == ["before", *payloads(2_500)]


@full
def test_a_failed_pipeline_of_a_running_process_is_started_again(sending):
    other, r = sending({"name": "other"}), sending(REPORTING).lose()
    other.stop()
    r.relay.config.update(on_pipeline_failure="isolate", pipelines=[r.pipeline, other.pipeline])
    r.relay.write_config()
    r.start(wait_ready=False).relay.wait_for_log("pipeline failed", PATIENCE_S)
    repair(r, "--apply", "--pipeline", r.pipeline["name"])
    assert not status_of(r.relay)["failed"]
    assert r.read_all() == ["before", "missed"]


@full
def test_another_server_is_not_adopted(sending):
    r = sending(REPORTING).lose()
    with successors.restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        told = repair(r, "--apply", code=DECISION)
        assert (new.slot(r.slot), r.read()) == (None, ["before"])
        as_printed(as_printed(told, "adopt --apply"), "repair --apply")
        assert r.read() == ["before", "missed"]


@full
def test_a_relay_that_no_socket_leads_to_is_left_alone(sending, tmp_path):
    r = sending()
    repair(r, "--apply", "--socket", tmp_path / "none", code=EXIT_FATAL)
    assert r.read_all() == ["before"]


@full
def test_writers_go_on_during_a_repair(victim_postgres):
    with webhook_bank(victim_postgres) as bank:
        bank.relays[0].start()
        bank.start_writers().wait_booked(10)
        assert bank.relays[0].stop() == 0
        bank.sql(drop_sql(bank.name))
        bank.wait_booked(10)
        bank.run("repair", "--apply")
        bank.stop_writers()
        bank.start().catch_up().assert_in_order()
        assert set(bank.arrived().values()) == {1}


def test_without_receipts_or_kafka_the_rows_go_by_their_time(victim_postgres):
    with webhook_bank(victim_postgres, {"delivery": {"receipts": "off"}}) as bank:
        relay = bank.relays[0].start()
        bank.sql(f"{bank.burst(5)}; UPDATE outbox SET created_at = {OLD}")

        def has_a_time():
            bank.sql("SELECT pg_switch_wal(), txid_current()")
            return "all rows before" in bank.run("adopt").stdout

        wait_until(lambda: len(bank.arrived()) == 5 and has_a_time(), PATIENCE_S, "a time", 0.5)
        assert relay.stop() == 0
        bank.sql(drop_sql(bank.name))
        bank.sql(bank.burst(5))
        assert "may be a repeat" in bank.run("repair", "--apply", code=DECISION).stdout
        assert bank.arrived() == dict.fromkeys(range(10), 1)


def test_sent_rows_whose_time_was_updated_are_not_sent_again(sending):
    r = sending().lose()
    r.sql("UPDATE outbox SET created_at = created_at + interval '1 ms'")
    assert "changes their key or time" in repair(r, "--apply", code=DECISION)
    assert r.read() == ["before", "missed"]


def test_rows_that_left_with_their_storage_are_neither_forgotten_nor_called_repaired(sending):
    r = sending(REPORTING).lose()
    r.sql("TRUNCATE outbox")
    assert "was truncated" in repair(r, code=NEEDS_APPLY)
    assert "was truncated" in outrider("forget-position", "-c", r.relay.config_path).stderr
    repair(r, "--apply", code=DECISION)


@pytest.mark.parametrize(
    ("change", "advice", "code"),
    [
        ("ALTER TABLE outbox ALTER id TYPE text USING replace(id::text, '-', '')", "verify", 0),
        ("UPDATE outbox SET id = gen_random_uuid()", "--allow repeats", DECISION),
    ],
    ids=["converted", "updated"],
)
def test_sent_rows_with_new_ids_are_not_sent_again_unasked(sending, change, advice, code):
    r = sending().lose()
    r.sql(change)
    refused_start(r.relay)
    repair(r, "--apply", code=DECISION)
    repair(r, "--apply", "--allow", "late", code=DECISION)
    told = repair(r.start(), "--apply", code=DECISION)
    assert r.read() == ["before"]
    as_printed(told, advice, code=code)
    assert r.read() == ["before", "before", "missed"]


def test_a_kept_pause_can_be_ended_although_no_relay_starts(sending):
    r = sending(REPORTING)
    outrider("pause", "--keep", "-c", r.relay.config_path)
    assert r.relay.stop() == 0
    r.drop_slot()
    r.write("missed")
    assert "--resume" in repair(r, "--apply", code=DECISION)
    assert r.read() == ["before"]
    repair(r, "--apply", "--resume")
    assert r.start().read_all() == ["before", "missed"]


def test_the_dead_letters_of_a_repair_are_counted(sending):
    r = sending(REPORTING).lose()
    r.write("x" * 2_000_000)
    assert "1 row(s) became dead letters" in repair(r, "--apply")
    assert r.read() == ["before", "missed"]


def test_a_repair_beside_a_relay_whose_sink_is_down_times_out(victim_postgres):
    with webhook_bank(victim_postgres, ACCEPTING) as bank:
        bank.run("run", "--until-idle")
        bank.sql(bank.burst(3))
        bank.sql(advance_sql(bank.name))
        relay = bank.relays[0].start()
        wait_until(lambda: missing_rows(relay), PATIENCE_S, "the gap", 0.2)
        bank.destination.receiver.stop()
        stalled = bank.run("repair", "--apply", "--timeout", "3", code=EXIT_FATAL)
        assert "does not get on" in stalled.stderr
        bank.destination.receiver.start()
        bank.run("repair", "--apply")
        assert bank.arrived() == dict.fromkeys(range(3), 1)


def test_the_plan_does_not_vouch_for_rows_that_no_relay_has_reached(sending):
    r = sending(REPORTING, plugin="pgoutput")
    r.stop()
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    r.write("hidden")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox")
    assert "again with --apply" in repair(r)
    repair(r, "--apply")
    assert r.read() == ["before", "hidden"]


@full
def test_the_relay_of_another_slot_is_not_asked(sending):
    other, r = sending(REPORTING, {"name": "shop"}), sending(REPORTING, {"name": "shop"})
    r.hide(rows_sql(3))
    r.wait_missing(3)
    repair(r, "--apply", "--socket", other.relay.config["control"]["socket"], code=EXIT_FATAL)
