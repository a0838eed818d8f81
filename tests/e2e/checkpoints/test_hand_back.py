"""Two relays that hand the slot back and forth never take each other's progress for a gap."""

import pytest

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S, freeze_and_free_the_slot
from support.rigs.positions import store_position, stored_position, tenure_of
from support.rigs.relay import EXIT_FATAL
from support.rigs.rig import first_appearances

pytestmark = pytest.mark.usefixtures("reporting")


@pytest.mark.parametrize("newest", ["in_order", "late_write", "same_second"])
def test_a_turn_that_a_restart_of_the_server_has_hidden_is_no_gap(rig, newest):
    """A crash takes the slot back, so the first relay cannot see that the second one held it.

    The newest checkpoint may be the second one's, which reached Kafka late, or equal an earlier one
    of the first, since checkpoints tell the time in seconds.
    """
    r = rig().start()
    first = r.relay
    r.insert("1")
    r.wait_confirmed(PATIENCE_S)
    freeze_and_free_the_slot(r)
    copies = {"same_second": stored_position(r)}
    with r.another_relay() as second:
        second.start()
        r.insert("2")
        r.wait_confirmed(PATIENCE_S)
        second.freeze()
        copies["late_write"] = stored_position(r)
        r.cluster.restart("immediate")
        r.reconnect()
        first.thaw()
        r.insert("3")
        r.wait_confirmed(PATIENCE_S)
        first.kill()
        if newest in copies:
            store_position(r, copies[newest])
        second.thaw()
        r.insert("4")
        wait_until(lambda: not second.running() or "4" in r.values(), PATIENCE_S, "the last row")
        assert second.stop() == 0, second.log_text()
        assert first_appearances(r.values()) == ["1", "2", "3", "4"]


def test_an_unread_checkpoint_before_a_reconnect_hides_no_later_gap(rig):
    r = rig().start()
    r.hold_restart_lsn()
    r.insert("1")
    r.wait_confirmed(PATIENCE_S)
    freeze_and_free_the_slot(r)
    own = stored_position(r)  # An earlier one could be behind the slot.
    store_position(r, own | {"writer": "another"})
    r.relay.thaw()
    # A write of the first tenure may still arrive, and is no sign that the checkpoint was read.
    first_tenure = tenure_of(own)
    wait_until(lambda: tenure_of(stored_position(r)) > first_tenure, PATIENCE_S, "a signature")
    freeze_and_free_the_slot(r)
    r.insert("2")
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    r.relay.thaw()
    assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
    assert "SLOT_ADVANCED" in r.relay.log_text()
