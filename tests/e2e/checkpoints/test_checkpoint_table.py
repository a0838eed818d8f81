"""Checkpoints in outrider.checkpoints, for sinks other than Kafka; SQS stands for both."""

import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import forget_position
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_OK, binary, environment
from support.servers.elasticmq import CREDENTIALS, SqsDestination

pytestmark = pytest.mark.usefixtures("reporting")

TIMEOUT_S = 90
MUCH_WAL = (
    "SELECT pg_logical_emit_message(true, 'noise', repeat('x', 1048576))"
    " FROM generate_series(1, 20)"
)


@pytest.fixture
def rig(sink_rig, elasticmq):
    return sink_rig(SqsDestination(elasticmq))


def relay_one(rig, payload="1"):
    rig.start(timeout_s=TIMEOUT_S).insert(payload)
    rig.wait_confirmed()


def stop(rig):
    assert rig.relay.stop(timeout_s=TIMEOUT_S) == EXIT_OK
    wait_until(lambda: not rig.slot_state()["active"], TIMEOUT_S, "the slot to be free")


def refused_start(rig):
    rig.relay.start(wait_ready=False)
    return rig.relay.wait(TIMEOUT_S)


def outrider(rig, *words):
    return subprocess.run(
        [binary(), *words, "-c", rig.relay.config_path],
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        env={**environment(), **CREDENTIALS},
        check=False,
    )


def check_69(rig):
    checks = json.loads(outrider(rig, "doctor", "--json").stdout)["checks"]
    return next(check for check in checks if check["number"] == 69)


def configure(rig, section, **options):
    rig.relay.config["pipelines"][0].setdefault(section, {}).update(options)
    rig.relay.write_config()


def test_a_dropped_slot_is_noticed_after_a_crash(rig):
    relay_one(rig)
    rig.relay.kill()
    rig.drop_slot()
    assert refused_start(rig) == EXIT_FATAL
    assert "SLOT_MISSING" in rig.relay.log_text()
    assert rig.slot_state() is None
    assert "is missing, but was used before" in check_69(rig)["found"]


def test_a_slot_advanced_by_one_row_is_noticed_until_the_checkpoint_is_forgotten(rig):
    relay_one(rig)
    stop(rig)
    assert check_69(rig)["verdict"] == "pass"
    rig.insert("2")
    rig.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_insert_lsn())", (rig.slot,))
    assert refused_start(rig) == EXIT_FATAL
    assert "rows committed between" in rig.relay.log_text()
    assert check_69(rig)["verdict"] == "fail"
    wait_until(lambda: not rig.slot_state()["active"], TIMEOUT_S, "the slot to be free")
    done = forget_position(rig.relay, "--accept-loss")
    assert done.returncode == EXIT_OK, done.stderr
    relay_one(rig, "3")
    rig.expect([1, 3])


def test_a_slot_advanced_before_the_first_checkpoint_is_no_hand_over(rig):
    relay_one(rig)
    rig.hold_restart_lsn()
    rig.wait_confirmed()
    rig.relay.kill()
    wait_until(lambda: not rig.slot_state()["active"], TIMEOUT_S, "the slot to be free")
    rig.sql("ALTER TABLE outrider.checkpoints ADD CONSTRAINT frozen CHECK (false) NOT VALID")
    rig.relay.start(wait_ready=False)
    rig.insert("2")
    rig.expect([1, 2])
    rig.relay.freeze()
    rig.sql("SELECT pg_terminate_backend(%s, 30000)", (rig.slot_state()["active_pid"],))
    rig.insert("3")
    rig.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_insert_lsn())", (rig.slot,))
    rig.relay.thaw()
    rig.relay.wait_for_log("SLOT_ADVANCED", TIMEOUT_S)
    rig.sql("ALTER TABLE outrider.checkpoints DROP CONSTRAINT frozen")
    assert rig.relay.wait(TIMEOUT_S) == EXIT_FATAL
    assert refused_start(rig) == EXIT_FATAL


def test_a_standby_takes_over_and_nobody_overwrites_a_newer_checkpoint(rig):
    relay_one(rig)
    first, rig.relay = rig.relay, rig.another_relay()
    with first:
        rig.start(timeout_s=TIMEOUT_S)
    rig.insert("2")
    rig.wait_confirmed()
    rig.sql("UPDATE outrider.checkpoints SET writer = 'a third relay'")
    rig.sql(MUCH_WAL)
    rig.relay.wait_for_log("CHECKPOINT_SUPERSEDED", TIMEOUT_S)
    rig.insert("3")
    rig.wait_confirmed()
    rig.expect([1, 2, 3])


def test_the_slot_waits_for_a_table_that_cannot_be_written_and_events_do_not(rig):
    relay_one(rig)
    rig.sql("ALTER TABLE outrider.checkpoints ADD CONSTRAINT frozen CHECK (false) NOT VALID")
    rig.sql(MUCH_WAL)
    rig.insert("2")
    rig.expect([1, 2])
    wait_until(lambda: "frozen" in rig.relay.get("/readyz")[1], TIMEOUT_S, "the cause")
    within = (
        "SELECT s.confirmed_flush_lsn <= (c.checkpoint::json ->> 'lsn')::pg_lsn"
        " FROM outrider.checkpoints c JOIN pg_replication_slots s ON s.slot_name = c.slot"
    )
    assert rig.sql(within) == [(True,)]
    rig.sql("ALTER TABLE outrider.checkpoints DROP CONSTRAINT frozen")
    rig.wait_confirmed()
    rig.relay.wait_ready(TIMEOUT_S)


def test_the_relay_creates_the_table_and_its_rows_are_no_events(rig):
    rig.sql(f"DROP TABLE outrider.checkpoints; CREATE PUBLICATION {rig.slot} FOR ALL TABLES")
    relay_one(rig)
    stop(rig)
    relay_one(rig, "2")
    rig.expect([1, 2])
    stop(rig)
    assert rig.sql("SELECT slot FROM outrider.checkpoints") == [(rig.slot,)]
    assert rig.sql("SELECT count(*) FROM outrider.dead_letters") == [(0,)]
    done = outrider(rig, "teardown", "--tables", "--yes")
    assert done.returncode == EXIT_OK, done.stderr
    assert rig.sql("SELECT to_regnamespace('outrider')") == [(None,)]


def test_init_prepares_another_database_for_a_role_that_may_create_nothing(rig):
    elsewhere = role = f"{rig.dbname}_checkpoints"
    rig.sql(f"CREATE DATABASE {elsewhere}")
    rig.sql(f"CREATE ROLE {role} LOGIN")
    try:
        configure(rig, "delivery", checkpoint_dsn=rig.cluster.dsn(elsewhere, user=role))
        assert refused_start(rig) == EXIT_CONFIGURATION
        assert "outrider sql checkpoints" in rig.relay.log_text()
        install = ("init", "--only", "checkpoints", "--role", role, "--apply")
        for steps in (2, 0):
            done = outrider(rig, *install, "--dsn", rig.cluster.dsn(elsewhere))
            assert done.stdout.count("checkpoints ... done") == steps, done.stdout + done.stderr
        relay_one(rig)
        count = "SELECT count(*) FROM outrider.checkpoints"
        assert (rig.cluster.scalar(count, dbname=elsewhere), rig.sql(count)) == (1, [(0,)])
    finally:
        rig.relay.kill()
        rig.sql(f"DROP DATABASE {elsewhere} WITH (FORCE)")
        rig.sql(f"DROP ROLE {role}")
