"""Relays of a release and of this build take turns on receipts, gaps and verified points."""

import contextlib
import subprocess

import pytest

from support.cleanup import wait_until
from support.downloads import released
from support.rigs.control import socket_in
from support.rigs.receipts import active_of
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import EXIT_OK, environment
from support.rigs.sending import SendingRig
from support.upgrades import releases_since


def roll_to(r, program):
    successor = r.another_relay()
    socket_in(successor)
    r.wait_confirmed(PATIENCE_S)
    with r.relay as former:
        r.relay = successor.start(program=program)
        assert former.stop() == EXIT_OK
    active_of(r.relay)


@pytest.mark.parametrize("release", releases_since(released.FIRST_WITH_RECEIPTS), indirect=True)
@pytest.mark.parametrize("runs_init", [False, True])
def test_a_rolling_upgrade_and_its_rollback_keep_gaps_and_recover(
    victim_postgres, victim_kafka, release, runs_init
):
    with contextlib.closing(SendingRig(victim_postgres, victim_kafka)) as r:
        admin = ["--role", r.slot, "--dsn", r.cluster.dsn(r.dbname)]
        init = [release, "init", "--apply", "-c", r.relay.config_path, *admin]
        subprocess.run(init, check=True, env=environment())
        r.start(program=release).write("before")
        r.lose("INSERT INTO outbox (payload, created_at) VALUES ('undated', NULL)")
        r.start(program=release).wait_missing(1)
        expected = ["before"]
        for turn, program in enumerate([None, release, None]):
            gaps = [gap["number"] for gap in r.gaps()]
            roll_to(r, program)
            if runs_init and program is None:
                r.init()
            r.write(f"streamed{turn}")
            r.wait_verified().lose(f"INSERT INTO outbox (payload) VALUES ('missed{turn}')")
            r.start(program=program)
            expected += [f"streamed{turn}", f"missed{turn}"]
            wait_until(lambda last=expected[-1]: last in r.read(), PATIENCE_S, "the recovery", 0.2)
            assert [gap["number"] for gap in r.wait_verified().gaps()] == gaps
        assert r.send_missing() == 1
        assert r.read_all() == [*expected, "undated"]
