"""A slot whose creation waits for a transaction sees no commit yet, so nothing calls it ready."""

import contextlib
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.positions import run_command
from support.rigs.relay import EXIT_OK, Relay

UNFINISHED = "is still being created"
# At the lock timeout the unfinished slot goes, and another process creates it anew.
PATIENT = {"source": {"lock_timeout_ms": 600_000}}


@contextlib.contextmanager
def slot_in_creation(r):
    with contextlib.closing(r.cluster.connect(r.dbname)) as holder:
        holder.cursor().execute("BEGIN; SELECT txid_current()")
        r.relay.start(wait_ready=False)
        wait_until(lambda: r.cluster.slot(r.slot), 60, "the slot's creation to begin")
        yield
    r.relay.wait_ready(60)


def test_a_second_relay_is_ready_only_once_the_slot_sees_commits(rig):
    r = rig(over=PATIENT)
    with Relay(r.pipeline) as second:
        socket_in(second)
        with slot_in_creation(r):
            second.start(wait_ready=False).wait_for_log(UNFINISHED)
            assert not second.ready()
        second.wait_ready(60)
        assert obeyed(second, "status")["pipelines"][0]["database_trouble"] == ""
        r.insert("1")
        r.expect([1])


def test_a_waiting_standby_is_not_ready_while_its_slot_is_created_anew(rig):
    r = rig(over={**PATIENT, "delivery": {"on_slot_lost": "recreate"}}).start()
    with Relay(r.pipeline) as standby:
        standby.start()
        # The standby must miss the moment in which there is no slot.
        standby.freeze()
        assert r.relay.stop() == EXIT_OK
        r.drop_slot()
        with slot_in_creation(r):
            creator = r.slot_state()["active_pid"]
            standby.thaw()
            standby.wait_for_log(f"{UNFINISHED} by process {creator},")
            wait_until(lambda: not standby.ready(), 30, "the standby to be not ready")
        standby.wait_ready(60)
        r.insert("1")
        r.expect([1])


def test_init_its_script_and_doctor_fail_until_the_slot_sees_commits(rig):
    r = rig(over=PATIENT)
    init = ("init", "--role", r.dbname)
    with slot_in_creation(r):
        for words in ((*init, "--apply"), ("doctor", "--json")):
            done = run_command(r.relay, *words)
            assert done.returncode != EXIT_OK and UNFINISHED in done.stdout + done.stderr, done
        with pytest.raises(subprocess.CalledProcessError) as refused:
            r.cluster.psql(run_command(r.relay, *init).stdout, r.dbname)
        assert f'slot "{r.slot}" already exists' in refused.value.stderr
    done = run_command(r.relay, *init, "--apply")
    assert done.returncode == EXIT_OK, done.stderr


def test_nobody_is_told_to_wait_for_the_slot_of_another_database(rig):
    theirs = rig(over=PATIENT)
    ours = rig(over={"source": {"slot": theirs.slot}})
    with slot_in_creation(theirs):
        done = run_command(ours.relay, "init", "--role", ours.dbname, "--apply")
        assert done.returncode != EXIT_OK and "belongs to another database" in done.stderr, done
        done = run_command(ours.relay, "take-over")
        assert done.returncode != EXIT_OK and "belongs to database" in done.stderr, done
