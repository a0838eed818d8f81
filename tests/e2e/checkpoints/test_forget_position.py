"""outrider forget-position: after a planned move the slot is adopted; never beside a relay."""

import pytest

from support.rigs.control import forget_position
from support.rigs.field_faults import GUARANTEES, arrive, relayed
from support.rigs.positions import wait_slot_free
from support.rigs.relay import EXIT_FATAL, EXIT_OK

pytestmark = pytest.mark.usefixtures("reporting")


@GUARANTEES
def test_an_advanced_slot_is_adopted_once_its_position_is_forgotten(rig, delivery):
    r = rig(over=delivery)
    relayed(r)
    r.sql("SELECT pg_logical_emit_message(false, 'noise', repeat('x', 1048576))"
          " FROM generate_series(1, 20)")
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_insert_lsn())", (r.slot,))
    r.relay.start(wait_ready=False)
    assert r.relay.wait() == EXIT_FATAL
    wait_slot_free(r)
    done = forget_position(r.relay)
    assert done.returncode == EXIT_OK and "is forgotten" in done.stdout, done.stderr
    r.relay.start()
    r.insert("2")
    arrive(r, [1, 2])
    assert r.relay.stop() == EXIT_OK


def test_nothing_is_forgotten_while_a_relay_reads_the_slot(rig):
    r = rig().start()
    refused = forget_position(r.relay)
    assert refused.returncode == 78 and "nothing was forgotten" in refused.stderr
    assert "stop every relay" in refused.stderr
    assert r.relay.stop() == EXIT_OK


def test_a_database_that_is_away_may_hide_a_lost_slot(rig):
    r = rig()
    relayed(r)
    r.cluster.stop()
    refused = forget_position(r.relay)
    assert refused.returncode == 78 and "--accept-loss" in refused.stderr
    done = forget_position(r.relay, "--accept-loss")
    assert done.returncode == EXIT_OK and "could not check whether" in done.stderr, done.stderr
    r.cluster.start()
    r.reconnect()
