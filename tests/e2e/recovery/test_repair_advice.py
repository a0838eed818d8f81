"""`repair` keeps the order while it can, in few words, and its commands work as printed."""

import os
import shutil
import signal
import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.advice import advised, as_printed
from support.rigs.control import command
from support.rigs.failovers import refused_start
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.receipts import PLAIN, payloads, rows_sql
from support.rigs.recovering import PATIENCE_S, drop_sql
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, binary, environment
from support.rigs.sending import REPORTING, receipts_held, webhook_bank

pytestmark = pytest.mark.usefixtures("reporting")

NEEDS_APPLY, DECISION = 2, 3
ERASE = "DELETE FROM outbox WHERE payload = 'erased'"
CITEXT = "CREATE EXTENSION citext; " + PLAIN.replace("id uuid", "id citext")
MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"]}}}
full = pytest.mark.full


def repair(r, *flags, code=0):
    return outrider("repair", "-c", r.relay.config_path, *flags, code=code)


def new_slot_and_newer_rows(r):
    """As a relay leaves it that has replaced its slot before it stopped."""
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    r.sql(rows_sql(3, "newer"))


@pytest.mark.parametrize("over", [{}, REPORTING, pytest.param(EXACTLY_ONCE, marks=full)])
def test_one_erased_row_costs_neither_the_order_nor_many_lines(sending, over):
    r = sending(over)
    r.write("erased")
    r.lose(f"{rows_sql(60)}; {ERASE}")
    new_slot_and_newer_rows(r)
    plan = repair(r, code=NEEDS_APPLY).stdout
    done = repair(r, "--apply", code=DECISION)
    assert r.read() == ["before", "erased", *payloads(60), *payloads(3, "newer")]
    told = done.stdout + done.stderr
    assert "in order" in plan and len(told.splitlines()) < 25
    assert not any(word in told for word in ("migration", "--republish", "--since", "--json"))
    r.start()
    as_printed(told, "gaps accept")
    r.wait_no_gap()


def lose_before_newer_rows(bank, statement="SELECT"):
    bank.sql(drop_sql(bank.name))
    bank.sql(f"{bank.burst(10)}; {statement}")
    bank.sql(f"SELECT pg_create_logical_replication_slot('{bank.name}', 'pgoutput')")
    bank.sql(bank.burst(10))


def test_a_sink_that_cannot_be_asked_gets_nothing_before_the_choice_of_order(victim_postgres):
    with webhook_bank(victim_postgres) as bank:
        bank.sql(bank.burst(10))
        bank.run("run", "--until-idle", "1")
        lose_before_newer_rows(bank, "DELETE FROM outbox WHERE payload = '0'")
        told = bank.run("repair", "--apply", code=DECISION).stdout
        assert len(bank.arrived()) == 10
        as_printed(told, "--allow repeats", code=DECISION)
        assert bank.arrived() == dict.fromkeys(range(30), 1)
        bank.assert_in_order()


@pytest.mark.parametrize(
    ("over", "options"),
    [
        (REPORTING, {"receipts": False}),
        pytest.param(MESSAGES, {}, marks=full),
        pytest.param({**MESSAGES, **EXACTLY_ONCE}, {}, marks=full),
    ],
    ids=["no receipts", "messages", "messages once"],
)
def test_rows_that_no_recovery_can_send_go_ahead_of_the_stream(sending, over, options):
    r = sending(over, **options).lose(rows_sql(5))
    new_slot_and_newer_rows(r)
    repair(r, "--apply", code=DECISION)
    assert r.start().read_all() == ["before", *payloads(5), *payloads(3, "newer")]


def test_a_key_that_no_recovery_can_read_is_mended_before_the_stream_goes_on(sending):
    r = sending(sql=CITEXT).lose(rows_sql(5))
    new_slot_and_newer_rows(r)
    told = repair(r, "--apply", code=DECISION).stdout
    assert "add a unique index" in told and r.read() == ["before"]
    r.sql("CREATE UNIQUE INDEX ON outbox (number)")
    as_printed(told, "--apply -c")
    assert r.read() == ["before", *payloads(5), *payloads(3, "newer")]


@full
def test_newer_events_can_go_ahead_of_a_table_that_cannot_be_read(sending):
    r = sending(sql=CITEXT).lose(rows_sql(5))
    new_slot_and_newer_rows(r)
    as_printed(repair(r, "--apply", code=DECISION).stdout, "--allow late", code=EXIT_CONFIGURATION)
    assert r.start().read_all() == ["before", *payloads(3, "newer")]
    r.wait_missing(5)


def test_rows_that_go_by_their_time_go_ahead_of_the_stream(victim_postgres):
    with webhook_bank(victim_postgres, {"delivery": {"receipts": "off"}}) as bank:
        relay = bank.relays[0].start()

        def has_a_time():
            bank.sql("SELECT pg_switch_wal(), txid_current()")
            return "all rows before" in bank.run("adopt").stdout

        wait_until(has_a_time, PATIENCE_S, "a time", 0.5)
        assert relay.stop() == 0
        lose_before_newer_rows(bank)
        bank.run("repair", "--apply", code=DECISION)
        arrived = bank.arrived()
        assert [arrived[token] for token in range(10)] == [1] * 10
        bank.assert_in_order()


@full
def test_the_advice_for_rows_without_a_time_names_the_table_and_the_socket(victim_postgres):
    with webhook_bank(victim_postgres, {"delivery": {"receipts": "off"}}) as bank:
        bank.run("run", "--until-idle", "1")
        bank.sql(drop_sql(bank.name))
        bank.sql(bank.burst(3))
        socket = bank.relays[1].config["control"]["socket"]
        given = ("--socket", socket, "--set", "cleanup.time_column=none")
        told = bank.run("repair", "--apply", *given, code=DECISION).stdout
        assert "with up to 3 repeats" in told
        bank.relays[1].start()
        as_printed(told, "republish --table")
        assert bank.arrived() == dict.fromkeys(range(3), 1)


def test_the_advice_names_the_pipeline_the_file_and_the_overrides(sending, tmp_path):
    other, r = sending({"name": "other"}), sending(REPORTING, {"name": "shop"})
    other.stop()
    outrider("pause", "--keep", "-c", r.relay.config_path)
    assert r.relay.stop() == 0
    r.drop_slot()
    r.sql(f"{rows_sql(2)}; DELETE FROM outbox WHERE payload = 'before'")
    r.write("x" * 2_000_000)
    wrong = {**r.pipeline, "route": {"topic": "overridden"}}
    r.relay.config["pipelines"] = [other.pipeline, wrong]
    r.relay.write_config()
    file = shutil.copy(r.relay.config_path, tmp_path / 'it\'s $HOME; a "file".yaml')
    given = ("-c", file, "--pipeline", "shop", "--set", f"pipelines.shop.route.topic={r.topic}")

    plan = outrider("repair", *given, code=NEEDS_APPLY).stdout
    told = as_printed(as_printed(plan, "--apply", code=DECISION), "--resume", code=DECISION)
    assert r.read() == ["before", *payloads(2)]
    r.relay.config["pipelines"] = [other.pipeline, r.pipeline]
    r.relay.write_config()
    r.start()
    for only in ((), ("--pipeline", "shop")):
        assert "--pipeline shop" in outrider("status", "-c", file, *only, code=None).stdout
    assert "too_large" in as_printed(told, "dead-letters list")
    as_printed(told, "gaps accept")
    outrider("repair", *given)


def test_the_advice_repeats_no_secret(sending):
    r = sending(REPORTING).lose()
    dsn = f"source.dsn={r.pipeline['source']['dsn']}"
    harmless = ("--set", dsn, "--set", "kafka.properties.client.id=night shift")
    secret = ("--set", f"{dsn} password=hunter2", "--set", "kafka.properties.sasl.password=hunter2")
    told = repair(r, *secret, code=NEEDS_APPLY).stdout
    assert "hunter2" not in told and "in place of ***" in advised(told, "--apply")
    overridden = ("--set", f"{dsn} pasword=hunter2", "--set", dsn)
    assert "hunter2" not in repair(r, *overridden, code=NEEDS_APPLY).stdout
    as_printed(repair(r, *harmless, code=NEEDS_APPLY).stdout, "client.id=night shift")
    assert r.read() == ["before", "missed"]


@full
def test_the_advice_for_a_pipeline_without_a_checkpoint_sends_every_row(sending):
    other, r = sending({"name": "other"}), sending(REPORTING, {"name": "shop"})
    other.stop()
    r.stop()
    r.drop_slot()
    r.configure({"delivery": {"witness": False}})
    r.relay.config["pipelines"] = [other.pipeline, r.pipeline]
    r.relay.write_config()
    r.write("missed")
    administrator = f"pipelines.shop.source.dsn={r.cluster.dsn(r.dbname)}"
    told = repair(r, "--pipeline", "shop", "--set", administrator, code=DECISION).stdout
    as_printed(told, "init --apply")
    r.start()
    as_printed(told, "republish")
    assert r.read() == ["before", "before", "missed"]


def leave_transaction_open(r, topic, timeout_ms):
    """As a relay does that is killed before its commit."""
    words = ["kcat", "-P", "-b", r.kafka.bootstrap_servers, "-t", topic, "-p", "0", "-k", "other"]
    words += ["-X", f"transactional.id={r.topic}", "-X", f"transaction.timeout.ms={timeout_ms}"]
    dirty = Consumer(r.kafka.bootstrap_servers)
    with subprocess.Popen(words, stdin=subprocess.PIPE, bufsize=0) as dead:
        dead.stdin.write(b"filler\n" * 200)  # Enough to get through kcat's input buffer.
        wait_until(
            lambda: any(each.key == b"other" for each in dirty.read(topic)), 60, "its records"
        )
        dead.kill()


@full
def test_the_transaction_of_a_killed_relay_is_waited_out(sending, unique):
    topic = f"positions-{unique}"
    r = sending(EXACTLY_ONCE, {"delivery": {"position_topic": topic}})
    leave_transaction_open(r, topic, 45_000)
    r.write("hidden checkpoint")
    r.lose()
    impatient = repair(r, "--timeout", "1", code=None).stderr
    assert "open Kafka transaction" in impatient and "bootstrap_servers" not in impatient
    assert "waiting for Kafka to abort" in repair(r, "--apply").stderr
    assert r.read() == ["before", "hidden", "missed"]


@full
def test_a_frozen_repair_is_named_as_one(sending):
    r = sending(REPORTING).lose()
    words = [binary(), "repair", "--apply", "-c", r.relay.config_path]
    with receipts_held(r), subprocess.Popen(words, env=environment()) as first:
        try:
            wait_until(lambda: "missed" in r.read(), PATIENCE_S, "the row", 0.2)
            os.kill(first.pid, signal.SIGSTOP)
            for flags in ([], ["--apply"]):
                told = repair(r, *flags, code=EXIT_FATAL).stderr
                assert "another repair" in told and "relay" not in told
        finally:
            first.kill()
    repair(r, "--apply")


def test_the_relays_own_new_slot_is_called_its_own(sending):
    r = sending(REPORTING, MESSAGES)
    r.cluster.query("ALTER SYSTEM SET max_slot_wal_keep_size = '10GB'")
    r.cluster.reload()
    refused_start(r.lose().relay)
    told = repair(r, "--apply", code=DECISION).stdout
    assert "the relay has made a new one" in told and "person" not in told


def test_doctor_warns_of_a_table_that_send_cannot_recover(sending):
    def check():
        (report,) = command(r.relay, "doctor")[1]
        return next(each for each in report["checks"] if each["number"] == 121)

    r = sending(sql=CITEXT)
    assert check()["verdict"] == "warn" and "a lost slot stops the relay" in str(check())
    r.sql("CREATE UNIQUE INDEX ON outbox (number)")
    assert check()["verdict"] == "pass"
