"""The active relay's status says whether it has a standby and a clean-up."""

from support.cleanup import wait_until
from support.rigs.control import socket_in
from support.rigs.neighbours import outrider
from support.rigs.published import plain
from support.rigs.receipts import status_of
from support.rigs.recovering import PATIENCE_S

WEEK_MS = 7 * 24 * 3_600_000


def row(relay, label):
    lines = outrider("status", "-c", relay.config_path).stdout.splitlines()
    return [line[22:] for line in lines if line[:22].strip() == label]


def wait_standby(relay, has_one):
    def is_told():
        return status_of(relay)["has_standby"] is has_one

    wait_until(is_told, PATIENCE_S, f"has_standby to be {has_one}", 0.2)


def test_the_status_tells_of_a_standby_and_a_cleanup(init_rig):
    r = init_rig(plain(), over={"cleanup": {"retention_ms": WEEK_MS}}).init().start()
    assert status_of(r.relay)["cleanup"] == {"enabled": True, "retention_ms": WEEK_MS}
    assert row(r.relay, "clean-up") == ["removes sent rows after 7 days"]
    wait_standby(r.relay, False)
    assert row(r.relay, "standby") == ["none is ready to take over"]
    with r.another_relay() as standby:
        socket_in(standby)
        standby.start(timeout_s=PATIENCE_S)
        wait_standby(r.relay, True)
        assert row(r.relay, "standby") == ["another relay is ready to take over"]
        assert status_of(standby)["has_standby"] is None and not row(standby, "standby")
        standby.kill()
        wait_standby(r.relay, False)
    r.stop()
    r.configure({"cleanup": {"retention_ms": 0}}).start()
    assert not status_of(r.relay)["cleanup"]["enabled"]
    assert row(r.relay, "clean-up") == ["off, so the relay removes no rows"]
