"""Two relays that hand the slot back and forth never take each other's progress for a gap."""

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S, freeze_and_free_the_slot
from support.rigs.rig import first_appearances


def test_a_turn_that_a_restart_of_the_server_has_hidden_is_no_gap(rig):
    """A crash takes the slot back, so the first relay cannot see that the second one held it."""
    r = rig().start()
    first = r.relay
    r.insert("1")
    r.wait_confirmed(PATIENCE_S)
    freeze_and_free_the_slot(r)
    with r.another_relay() as second:
        second.start()
        r.insert("2")
        r.wait_confirmed(PATIENCE_S)
        second.freeze()
        r.cluster.restart("immediate")
        r.reconnect()
        first.thaw()
        r.insert("3")
        r.wait_confirmed(PATIENCE_S)
        first.kill()
        second.thaw()
        r.insert("4")
        wait_until(lambda: not second.running() or "4" in r.values(), PATIENCE_S, "the last row")
        assert second.stop() == 0, second.log_text()
        assert first_appearances(r.values()) == ["1", "2", "3", "4"]
