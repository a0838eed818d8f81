"""A pause holds for both relays, either one answers, and the one that can deliver has the slot."""

import time

import pytest

from support.cleanup import wait_until
from support.proxies.outages import wait_status
from support.rigs.control import command, obeyed
from support.rigs.pair import PATIENCE_S
from support.rigs.positions import doctor_checks, run_command
from support.rigs.relay import EXIT_OK, Relay
from support.rigs.rig import first_appearances, merged
from support.servers.webhook_receiver import Answer, WebhookDestination, WebhookReceiver


def wait_paused(relay):
    def holds(status):
        return status["role"] == "active" and status["phase"] == "paused"

    assert wait_status(relay, holds, "the pause", timeout_s=PATIENCE_S)["paused_for_all"]


def test_a_kept_pause_holds_for_both_through_restarts(pair):
    r = pair().start()
    obeyed(r.second, "pause", "--keep")
    r.insert("1")
    wait_paused(r.first)
    r.depose_first()
    wait_paused(r.second)
    r.first.kill()
    assert r.second.stop() == EXIT_OK
    r.cluster.restart("immediate")
    r.reconnect()
    r.first.start(wait_ready=False).wait_role("active")
    r.second.start(wait_ready=False).wait_role("standby")
    wait_paused(r.first)
    assert set(r.read()) == {"0"}
    assert doctor_checks(r.first)[130]["verdict"] == "warn"
    assert "unless the active relay" in run_command(r.second, "resume").stdout
    assert first_appearances(r.read_through("2")) == ["0", "1", "2"]


def test_a_kept_pause_does_not_return_before_the_holder_obeys(pair):
    r = pair().start()
    r.first.freeze()
    done = run_command(r.second, "pause", "--keep", "--timeout", "5s")
    assert done.returncode != EXIT_OK and "may still publish" in done.stderr
    assert r.second.stop() == EXIT_OK
    r.first.thaw()
    wait_paused(r.first)


def test_a_plain_pause_says_that_it_covers_one_process(pair):
    r = pair().start()
    assert "this process only" in run_command(r.second, "pause").stdout
    assert "another relay may publish" in run_command(r.second, "status").stdout
    assert r.read_through("1") == ["0", "1"]


def test_a_pause_without_a_place_is_refused_with_the_remedy(pair):
    r = pair()
    r.sql("DROP TABLE outrider.pauses, outrider.discards, outrider.active_relays")
    done = run_command(r.start().first, "pause", "--keep")
    assert done.returncode != EXIT_OK and "init --with relays --apply" in done.stderr
    assert r.read_through("1") == ["0", "1"]
    r.init("--with", "relays")
    obeyed(r.first, "pause", "--keep")
    wait_paused(r.first)


@pytest.mark.usefixtures("reporting")
def test_a_standby_shows_dead_letters_and_gaps_and_names_the_active_relay(pair):
    r = pair().start()
    r.make_letters(*range(1, 8))

    def knows_letters(status):
        return status["dead_letters"]["in_table"] == 7

    wait_status(r.second, knows_letters, "the dead letters", timeout_s=PATIENCE_S)
    assert len(command(r.second, "dead-letters", "list")[1]) == 7
    r.sql(
        f"ALTER PUBLICATION {r.slot} DROP TABLE outbox; INSERT INTO outbox (payload) VALUES ('x');"
        f" ALTER PUBLICATION {r.slot} ADD TABLE outbox"
    )
    status = wait_status(r.second, lambda status: status["gaps"], "the gap", timeout_s=PATIENCE_S)
    assert status["role"] == "standby" and f":{r.first.http_port}" in status["active_relay"]
    obeyed(r.second, "dead-letters", "discard", "--all")
    assert 1 not in r.letters()


def test_a_relay_that_cannot_deliver_leaves_the_slot(pair):
    r = pair().start()
    r.second.cut_off()
    assert r.first.stop() == EXIT_OK
    wait_until(lambda: r.slot_state()["active"], PATIENCE_S, "the other relay to take the slot")
    r.first.start()
    assert r.read_through("1") == ["0", "1"]
    r.second.wait_role("standby")


def test_the_slot_stays_while_the_broker_is_down_for_both(pair):
    r = pair().start()
    for relay in (r.second, r.first):
        relay.cut_off()
        wait_until(lambda relay=relay: not relay.ready(), PATIENCE_S, "the outage to be noticed")
    r.insert("1")
    holder = r.slot_state()["active_pid"]
    time.sleep(8)  # Longer than a relay's patience with an able standby.
    assert r.slot_state()["active_pid"] == holder
    r.second.reconnect()
    assert first_appearances(r.read_through("2")) == ["0", "1", "2"]


def test_a_relay_whose_webhook_fails_leaves_the_slot_once(sink_rig):
    def unavailable(_request):
        return Answer(503)

    with WebhookReceiver() as own, WebhookReceiver() as other:
        r = sink_rig(WebhookDestination(own)).start()
        with Relay(merged(r.pipeline, WebhookDestination(other).section(r.topic))) as standby:
            standby.start()
            own.script = other.script = unavailable
            r.insert("1")
            standby.wait_for_log("503", PATIENCE_S)
            wait_until(lambda: not standby.ready(), PATIENCE_S, "the new holder's trouble")
            holder = r.slot_state()["active_pid"]
            time.sleep(8)  # Longer than a relay's patience with an able standby.
            assert r.slot_state()["active_pid"] == holder
            other.script = lambda _request: Answer(200)
            other.wait_for(1)
