"""`outrider status` begins with a short line, the cause, the safety of events and the remedy.

Each test stages a fault, reads these lines and follows the remedy. `pytest -s` prints them.
"""

import contextlib
import json
import re
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.published import InitRig, plain
from support.rigs.relay import EXIT_FATAL, EXIT_OK, EXIT_POISON, binary, environment
from support.servers.guarded_kafka import GuardedKafka

pytestmark = pytest.mark.usefixtures("reporting")

PATIENCE_S = 120
EVENT = "7b0e4c1a-52d3-4f6e-9a88-0c1d2e3f4a5b"
SAFE = "Waiting events are safe in PostgreSQL"
LINE = re.compile(
    r"pipeline test: (STOPPED since \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC"
    r"|(NOT READY|ready, but with dead letters) for (less than a second|\d+ s|\d+ min))"
    r"(, paused)?(; events are safe|; EVENTS MAY BE MISSING)?\n"
    r"  cause +(?P<cause>.+)\n  events +(?P<events>.+)\n  to do +(?P<remedy>.+)"
)


def run(relay, *words):
    return subprocess.run(
        [binary(), *words, "-c", relay.config_path],
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
        env=environment(),
    )


def status(r):
    return obeyed(r.relay, "status")["pipelines"][0]


def expect_summary(r, **parts):
    """Waits until each named part of the first lines matches its pattern."""
    line = ""

    def told():
        nonlocal line
        line = "\n".join(run(r.relay, "status").stdout.splitlines()[:4])
        found = LINE.fullmatch(line)
        return found and all(re.search(words, found[part]) for part, words in parts.items())

    try:
        wait_until(told, PATIENCE_S, f"a summary with {parts}", 0.2)
    finally:
        print(f"\n{line}")
    assert len(line.partition("\n")[0]) <= 80
    assert len(line) < 680 and not re.search(r"thrd:|ipv4#|Broker:|hint:|[A-Z]+_[A-Z]+", line)
    return line


def relay_check(relay):
    """Doctor's exit code, and its verdict on the running relay."""
    done = run(relay, "doctor", "--json")
    (check,) = (one for one in json.loads(done.stdout)["checks"] if one["number"] == 5)
    return done.returncode, check["verdict"]


def started(r):
    return r.init().start(timeout_s=PATIENCE_S)


def write_event(r, payload="1"):
    r.write(payload, id=f"'{EVENT}'", aggregate_id="'private-key'")


def expect_recovery(r, payload="1"):
    wait_until(lambda: payload in r.values(), PATIENCE_S, "the event", 0.2)
    wait_until(lambda: status(r)["fault"] is None, PATIENCE_S, "the fault to end", 0.2)


def test_broker_down(init_rig):
    r = started(init_rig(plain(), over={"limits": {"stall_timeout_ms": 500}}))
    r.write("0")
    r.wait_confirmed(PATIENCE_S)
    r.kafka.kill()
    write_event(r)
    wait_until(lambda: (status(r)["fault"] or {}).get("seconds", 0) >= 4, PATIENCE_S, "4 s", 0.2)
    cause = rf"^Kafka is unreachable \({r.kafka.bootstrap_servers}: connection \w+\)$"
    expect_summary(r, cause=cause, events=SAFE, remedy="start Kafka")
    wait_until(
        lambda: "Connection refused" in status(r)["detail"], PATIENCE_S, "the library's text"
    )
    assert all(len(line) < 220 for line in run(r.relay, "status").stdout.splitlines())
    assert status(r)["catch_up"]["text"].startswith("held up until the pipeline is ready")
    r.kafka.start()
    expect_recovery(r)


@pytest.mark.full
def test_rabbitmq_down(sink_rig, rabbit):
    r = sink_rig(rabbit)
    socket_in(r.relay)
    r.start(timeout_s=PATIENCE_S)
    rabbit.kill()
    expect_summary(r, cause="^RabbitMQ is unreachable", events=SAFE, remedy="rabbitmq.hosts")
    rabbit.start()


def test_database_down(init_rig):
    r = started(init_rig(plain()))
    r.cluster.stop("immediate")
    line = expect_summary(
        r,
        cause=rf"^PostgreSQL is unreachable \(127.0.0.1:{r.cluster.port}: connection refused\)$",
        events="cannot check now",
        remedy="start PostgreSQL",
    )
    assert "safe" not in line and status(r)["fault"]["events"] == "unknown"
    traced = json.loads(run(r.relay, "trace", EVENT, "--timeout", "1", "--json").stdout)
    assert traced["reason"] == "search_failed" and "PostgreSQL is unreachable" in traced["cause"]
    assert "PostgreSQL" in run(r.relay, "dead-letters", "list", "--timeout", "2").stderr
    r.cluster.start()
    r.reconnect()
    write_event(r)
    expect_recovery(r)


def test_missing_topic_which_only_the_relay_knows_of(init_rig):
    over = {"route": {"topic": ""}, "kafka": {"topics": {"create": False}}}
    r = started(init_rig(plain(), over=over, create_topic=False))
    r.write("1", id=f"'{EVENT}'", event_type=f"'{r.topic}'", aggregate_id="'private-key'")
    r.topic = f"outbox.event.{r.topic}"
    cause = f'topic "{r.topic}" does not exist.*{EVENT}'
    line = expect_summary(r, cause=cause, events=SAFE, remedy="create it")
    assert "private-key" not in line + status(r)["detail"]
    doctor = run(r.relay, "doctor")
    assert doctor.returncode == 1 and re.search(cause, " ".join(doctor.stdout.split()))
    assert doctor.stdout.endswith("Failed: 5 (running relay)\n")
    r.kafka.create_topics(r.topic, partitions=1)
    expect_recovery(r)


def test_denied_topic(victim_postgres):
    with (
        GuardedKafka() as kafka,
        contextlib.closing(
            InitRig(victim_postgres, kafka, plain(), over={"kafka": kafka.client()})
        ) as r,
    ):
        kafka.forbid(r.topic)
        write_event(started(r))
        cause = f'"{r.topic}".*authorization failed.*{EVENT}'
        expect_summary(r, cause=cause, events=SAFE, remedy="grant .* WRITE")
        kafka.allow(r.topic)
        expect_recovery(r)


def poisoned(init_rig, policy):
    r = init_rig(plain(), over={"dead_letters": {"on_poison": policy}}, create_topic=False)
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 2_000_000})
    write_event(started(r), "1 " + "x" * 1_500_000)
    return r


def allow_large_records(r):
    r.configure({"kafka": {"properties": {"message.max.bytes": "2000000"}}})


def test_a_relay_that_streams_does_not_call_its_slot_unread(init_rig):
    r = started(init_rig(plain(), over={"source": {"watch_interval_ms": 60_000}}))
    text = run(r.relay, "status").stdout
    assert text.startswith("pipeline test: ready, streaming\n")
    assert "no process reads" not in text and "no connection" not in text


def test_poison_row(init_rig):
    r = poisoned(init_rig, "dead_letter")
    expect_summary(
        r,
        cause=f"1 event could not be published.*{EVENT}.*message.max.bytes",
        events="safe in the dead-letter table",
        remedy="outrider reload.*outrider dead-letters retry --all -c ",
    )
    r.wait_confirmed(PATIENCE_S)
    allow_large_records(r)
    obeyed(r.relay, "reload")
    expect_summary(r, cause="^1 event")
    assert relay_check(r.relay) == (EXIT_OK, "warn")
    obeyed(r.relay, "dead-letters", "retry", "--all")
    expect_recovery(r)


def test_a_dead_letter_that_was_delivered_is_no_longer_named(init_rig):
    r, later = poisoned(init_rig, "dead_letter"), EVENT.replace("7b", "8c")
    r.write("2 " + "x" * 1_500_000, id=f"'{later}'")
    r.wait_confirmed(PATIENCE_S)
    expect_summary(r, cause=later)
    expect_summary(r, remedy=re.escape(f"dead-letters retry --all -c '{r.relay.config_path}'"))
    allow_large_records(r)
    obeyed(r.relay, "reload")
    expect_summary(r, cause="^2 events")
    obeyed(r.relay, "dead-letters", "retry", "--id", later)
    expect_summary(r, cause=f"^1 event.*{EVENT}")
    r.configure({"mistyped": True})
    assert "delivered" in run(r.relay, "trace", later).stdout


def test_commands_that_wait_for_the_broker_say_so_in_plain_words(init_rig):
    r = poisoned(init_rig, "dead_letter")
    r.wait_confirmed(PATIENCE_S)
    allow_large_records(r)
    obeyed(r.relay, "reload")
    expect_summary(r, cause="^1 event")
    r.kafka.kill()
    expect_summary(r, cause="^Kafka is unreachable")
    for command in (["dead-letters", "retry"], ["republish"]):
        told = run(r.relay, *command, "--id", EVENT, "--timeout", "5").stderr
        assert "Kafka is unreachable" in told and "thrd:" not in told, told
    r.kafka.start()


def test_poison_row_that_ends_the_relay(init_rig):
    r = poisoned(init_rig, "stop")
    assert r.relay.wait(PATIENCE_S) == EXIT_POISON
    expect_summary(r, cause=EVENT, events="are kept", remedy="raise message.max.bytes")
    allow_large_records(r)
    assert relay_check(r.relay) == (EXIT_OK, "warn")
    expect_recovery(r.start(timeout_s=PATIENCE_S))
    r.stop()
    assert run(r.relay, "status").stdout == ""


def lose_slot(r):
    r.write("0")
    r.stop()
    write_event(r)
    r.drop_slot()


def expect_lost_slot(r, flags):
    line = expect_summary(
        r,
        cause=f'slot "{r.slot}" was lost',
        events="MAY BE MISSING in Kafka",
        remedy=f'"outrider repair --apply -c [^ ]+{flags}"$',
    )
    assert "safe" not in line


def test_lost_slot_after_the_relay_has_exited(init_rig):
    r = started(init_rig(plain()))
    lose_slot(r)
    assert r.relay.start(wait_ready=False).wait(PATIENCE_S) == EXIT_FATAL
    expect_lost_slot(r, "")
    assert "checking once more before treating it as lost" in r.relay.log_text()
    done = run(r.relay, "status", "--json")
    assert (done.returncode, done.stdout) == (EXIT_FATAL, "") and "MISSING" in done.stderr
    r.configure({"delivery": {"on_slot_lost": "recreate"}}).start(timeout_s=PATIENCE_S)
    r.sql(f"GRANT SELECT ON outbox TO {r.slot}")
    obeyed(r.relay, "republish", "--id", EVENT)
    obeyed(r.relay, "gaps", "accept", "--all")
    expect_recovery(r)


def test_lost_slot_while_the_process_lives_on(init_rig):
    other, r = init_rig(plain(), over={"name": "other"}).init(), init_rig(plain())
    lose_slot(started(r))
    r.relay.config.update(on_pipeline_failure="isolate", pipelines=[other.pipeline, r.pipeline])
    r.relay.write_config()
    r.start(wait_ready=False)
    expect_lost_slot(r, f" --pipeline {r.pipeline['name']}")


def test_lost_slot_that_the_server_has_invalidated(init_rig):
    r = started(init_rig(plain()))
    r.stop()
    r.cluster.set("max_slot_wal_keep_size", "1MB")

    def invalidated():
        r.sql("SELECT pg_logical_emit_message(true, 'x', ''), pg_switch_wal()")
        r.sql("CHECKPOINT")
        return r.sql(
            "SELECT 1 FROM pg_replication_slots WHERE slot_name = %s AND wal_status = 'lost'",
            (r.slot,),
        )

    wait_until(invalidated, PATIENCE_S, "the slot to be invalidated")
    assert r.relay.start(wait_ready=False).wait(PATIENCE_S) == EXIT_FATAL
    assert "it was invalidated by the server" in r.relay.log_text()
    expect_lost_slot(r, "")


def test_doctor_accepts_no_relay_and_a_standby_and_is_brief(init_rig):
    r = init_rig(plain()).init()
    assert relay_check(r.relay) == (EXIT_OK, "not applicable")
    r.start(timeout_s=PATIENCE_S)
    with r.another_relay() as standby:
        socket_in(standby)
        standby.start(timeout_s=PATIENCE_S)
        assert relay_check(standby) == (EXIT_OK, "pass")
        standby.kill()
        assert relay_check(standby) == (EXIT_OK, "not applicable")
    assert run(r.relay, "doctor").stdout.count("  pass  ") == 1
    full_list = run(r.relay, "doctor", "--all").stdout
    assert full_list.count("  pass  ") > 30
    assert "notices a crashed or disconnected relay" in " ".join(full_list.split())


def test_creating_a_topic_is_not_an_error(init_rig):
    r = started(init_rig(plain(), create_topic=False))
    write_event(r)
    r.wait_confirmed(PATIENCE_S)
    r.relay.wait_for_log("creating it")
    assert "creating it" not in str(status(r)["recent_errors"])


@pytest.mark.parametrize("mode", ["wal", pytest.param("polling", marks=pytest.mark.full)])
def test_a_paused_relay_does_not_look_caught_up(init_rig, mode):
    r = started(init_rig(plain(), over={"source": {"mode": mode}}))
    obeyed(r.relay, "pause")
    r.numbers(500)
    expect_summary(r, cause="paused by an operator", events="safe", remedy="outrider resume")
    wait_until(lambda: "not yet read" in run(r.relay, "status").stdout, PATIENCE_S, "an age", 0.2)
    text = run(r.relay, "status").stdout
    assert "oldest 0 s" not in text and "caught up" not in text
    assert "run outrider resume to continue" in text
