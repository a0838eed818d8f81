"""`outrider change-over` that is interrupted, and what must not pass for done."""

import signal
import subprocess
import threading

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import relayed
from support.rigs.neighbours import outrider
from support.rigs.polled import PolledRig
from support.rigs.relay import binary, environment

ROWS = 20_000


@pytest.fixture
def r(victim_postgres, victim_kafka):
    made = PolledRig(victim_postgres, victim_kafka, tell=True)
    yield made
    made.close()


def change_over(rig, to, *more):
    return subprocess.Popen([binary(), "change-over", "--to", to, "-c", rig.relay.config_path,
                             *more],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            env=environment())


def interrupted(rig, to, number):
    signalled = threading.Event()

    def hold_acknowledgements(request):
        """The command cannot get past its first window of records before the signal."""
        return Action(hold=signalled) if request.topic == rig.topic else None

    with KafkaProxy(rig.kafka.bootstrap_servers, hold_acknowledgements) as proxy:
        process = change_over(
            rig, to, "--set", f"pipelines.0.kafka.bootstrap_servers={proxy.bootstrap_servers}",
            "--set", "pipelines.0.limits.in_flight_records_max=2000")
        wait_until(lambda: rig.kafka.count(rig.topic) > 0, 60, "some records")
        process.send_signal(number)
        signalled.set()
        output = process.communicate(timeout=60)[0]
    assert len(set(rig.values())) < ROWS, "the signal came too late to tell anything"
    assert process.returncode == 75 and "done:" not in output, output


def refused(rig, to, *more):
    """What it says."""
    process = change_over(rig, to, *more)
    output = process.communicate(timeout=120)[0]
    assert process.returncode == 78, output
    return output


def done(rig, to, *more):
    process = change_over(rig, to, *more)
    output = process.communicate(timeout=120)[0]
    assert process.returncode == 0 and "done:" in output, output
    return output


def test_an_interrupted_way_to_the_log_goes_on_and_no_relay_passes_the_rest_over(r):
    r.numbers(ROWS, keys=50, filler=500)
    interrupted(r, "wal", signal.SIGTERM)
    r.pipeline["source"]["mode"] = "wal"
    by_log = r.another_relay()
    by_log.start(wait_ready=False)
    assert by_log.wait() == 78
    assert "SNAPSHOT_UNFINISHED" in by_log.log_text()
    done(r, "wal")
    assert len(set(r.values())) == ROWS
    by_log.start()
    r.insert("after")
    r.consumer.wait_for(r.topic, ROWS + 1, 60)
    assert by_log.stop() == 0
    by_log.close()


@pytest.mark.parametrize("has_serial", [True, False])
def test_the_way_to_the_log_warns_if_no_column_orders_the_rows(r, has_serial):
    if not has_serial:
        r.sql("ALTER TABLE outbox DROP number CASCADE")
    r.insert("left")
    assert ("in the order of the primary key" not in done(r, "wal")) == has_serial
    r.expect(["left"])


@pytest.mark.parametrize("waiting", [["left"], pytest.param([], marks=pytest.mark.full)])
def test_an_exactly_once_relay_starts_after_the_way_to_the_log(r, waiting):
    for payload in waiting:
        r.insert(payload)
    r.pipeline["source"]["mode"] = "wal"
    r.pipeline["delivery"] = {**r.pipeline.get("delivery", {}), "guarantee": "exactly_once"}
    r.relay = r.another_relay()
    done(r, "wal")
    r.start().insert("after")
    r.expect([*waiting, "after"])


def test_an_interrupted_way_back_loses_nothing(r):
    outrider("init", "--apply", "--role", "", "-c", r.relay.config_path, "--set", "source.mode=wal")
    done(r, "wal")
    for start in range(1, ROWS, 200):
        r.numbers(200, start=start, keys=50, filler=500)
    interrupted(r, "polling", signal.SIGINT)
    done(r, "polling")
    assert len(set(r.values())) == ROWS
    assert r.pending() == 0 and r.slot_state() is None


def test_a_slot_made_without_the_command_warns_of_what_polling_has_left(r):
    r.insert("left")
    r.pipeline["source"]["mode"] = "wal"
    r.relay = r.another_relay()
    r.start()
    assert "outrider change-over --to wal" in r.relay.log_text()


def test_polling_goes_on_until_init_has_made_all_that_the_log_needs_but_the_slot(r):
    r.sql("DROP SCHEMA outrider CASCADE")
    r.insert("left")
    assert "dead-letter table" in refused(r, "wal")
    assert r.slot_state() is None
    subprocess.run([binary(), "init", "--apply", "--role", "", "-c", r.relay.config_path, "--set",
                    "pipelines.0.source.mode=wal"], check=True, env=environment())
    assert r.slot_state() is None
    done(r, "wal")
    r.expect(["left"])


#: For each obstacle, the SQL and the option that bring it about, and a part of the error.
OBSTACLES_TO_THE_LOG = {
    "dead_letter_version": ("UPDATE outrider.schema_version SET version = 99",
                            "dead_letters.on_poison=dead_letter", "has version 99"),
    "receipts": ("DROP TABLE IF EXISTS outrider.receipts", "delivery.receipts=on",
                 "delivery.receipts is on"),
}


@pytest.mark.parametrize("obstacle", OBSTACLES_TO_THE_LOG)
def test_polling_goes_on_if_a_relay_could_not_start_on_the_log(r, obstacle):
    sql, option, error = OBSTACLES_TO_THE_LOG[obstacle]
    r.sql(sql)
    for_the_log = ("--set", "pipelines.0.source.mode=wal", "--set", f"pipelines.0.{option}")
    told = refused(r, "wal", *for_the_log)
    assert r.slot_state() is None
    assert error in told and "polling goes on" in told
    checked = subprocess.run([binary(), "check-config", "--connect", "-c", r.relay.config_path,
                              *for_the_log], capture_output=True, text=True, env=environment())
    assert checked.returncode == 78 and error in checked.stderr
    r.start().insert("polled")
    r.expect(["polled"])


@pytest.mark.usefixtures("reporting")
def test_rows_that_a_lost_slot_has_missed_are_not_marked_unasked(r):
    r.pipeline["source"]["mode"] = "wal"
    r.pipeline.setdefault("delivery", {})["on_slot_lost"] = "recreate"
    r.relay = r.another_relay()
    relayed(r)
    r.drop_slot()
    r.insert("missed")
    relayed(r)
    assert "--gap-is-filled" in refused(r, "polling")
    assert r.pending() == 3
    done(r, "polling", "--gap-is-filled")
    assert r.pending() == 0


@pytest.mark.parametrize("flags", [[], ["--apply"]], ids=["script", "apply"])
def test_init_claims_no_plugin_for_a_slot_that_it_leaves_to_the_change_over(r, flags):
    r.pipeline["source"].update(mode="wal", plugin="auto")
    r.relay = r.another_relay()
    told = outrider("init", "-c", r.relay.config_path, "--role", "", *flags).stdout
    assert "its slot is left to outrider change-over" in told
    assert "pg_create_logical_replication_slot" not in told and "Plugin:" not in told
