"""A service outlives the troubles of its relay, and its status tells what the command tells."""

import contextlib
import json
import time
from pathlib import Path

import pytest

from support import cleanup
from support.rigs.advice import as_printed
from support.rigs.rotated_password import RotatedPassword
from support.rigs.webhook_site import until

EXIT_DECISION = 3


def lose_slot_and_purge_a_sent_row(site):
    """Events 1 to 5 were sent, and 6 to 10 are missed. All have one key."""
    site.start().write(*["anna"] * 5)
    site.assert_all_arrive_in_order()
    assert site.relay.stop() == 0
    site.write(*["anna"] * 5)
    site.lose_slot()
    site.sql("DELETE FROM outbox WHERE payload = '2'")


def command_status(site):
    return json.loads(site.command("status", "--json"))["pipelines"][0]


def test_an_outage_of_kafka_leaves_the_relay_alive(make_site):
    site = make_site()
    del site.pipeline["handler"]
    site.pipeline["kafka"] = {"bootstrap_servers": f"127.0.0.1:{cleanup.free_port()}"}
    site.start(wait_ready=False).wait_not_ready("kafka")
    assert "NOT READY" in site.wait_health(alive=1, ready=0, failed=0, missing=0)["reason"]


def test_a_failing_destination_shows_as_lag_and_leaves_the_relay_alive(make_site, handler):
    handler.script = lambda _call: "later 50"
    site = make_site().start()
    site.write("anna")
    until(lambda: site.wait_health(alive=1, failed=0)["lag_ms"] >= 1000, "a lag of a second")
    handler.script = lambda _call: None
    site.wait_health(alive=1, ready=1, lag_ms=0)


def test_only_a_hung_relay_is_not_alive(make_site):
    site = make_site().start()
    site.order("block-log")
    with site.in_background("pause"):  # The relay logs that command.
        assert "does not answer" in site.wait_health(alive=0)["reason"]
        site.order("free-log")
        site.wait_health(alive=1)


def test_two_instances_outlive_a_lost_slot_and_repair_keeps_the_order(make_site):
    site = make_site()
    lose_slot_and_purge_a_sent_row(site)
    file = Path(site.relay.config_path).read_text()
    site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
    other = site.start_standby(wait_ready=False)
    other.wait_for_log("on_failure: ")
    site.write("anna")
    for service in (site.relay, other):
        reason = site.wait_health(service, alive=1, ready=0, failed=1, missing=1)["reason"]
        assert "EVENTS MAY BE MISSING" in reason and "outrider repair" in reason
    until(lambda: command_status(site)["restarts"] > 0, "another try")
    assert site.arrived() == [1, 2, 3, 4, 5]
    assert site.relay.log_text().count("on_failure: ") == 1

    assert "--allow repeats" in site.command("repair", "--apply", code=EXIT_DECISION)
    told = site.command("repair", "--apply", "--allow", "repeats", code=EXIT_DECISION)
    site.assert_arrivals(list(range(1, 12)))
    assert Path(site.relay.config_path).read_text() == file
    for service in (site.relay, other):
        assert "GAPS" in site.wait_health(service, ready=1, failed=0, missing=1, gaps=1)["reason"]
    assert command_status(site)["fault"]["events"] == "may_be_missing"

    as_printed(told, "gaps accept")
    for service in (site.relay, other):
        site.wait_health(service, ready=1, missing=0, gaps=0)


def test_a_repair_that_is_killed_gives_the_pipeline_back(make_site, handler):
    site = make_site()
    lose_slot_and_purge_a_sent_row(site)
    site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
    handler.hang_once_at(7)
    with site.in_background("repair", "--apply", "--allow", "repeats"):
        site.call_with(7)
        assert command_status(site)["under_repair"]
    until(lambda: not command_status(site)["under_repair"], "the usual settings")
    handler.released.set()
    site.write("anna")
    site.command("repair", "--apply", "--allow", "repeats", code=EXIT_DECISION)
    site.assert_arrivals(list(range(1, 12)))


def test_an_instance_that_starts_during_a_rotation_recovers(make_site):
    site = make_site()
    with contextlib.closing(RotatedPassword(site.cluster, site.name)) as password:
        password.use_in(site.pipeline)
        password.change_at_server()
        site.write("anna", "ben")
        site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
        assert "password" in site.wait_health(alive=1, failed=1)["reason"]
        password.deliver_secret()
        site.assert_all_arrive_in_order()
        site.wait_health(ready=1, failed=0)
        assert site.relay.stop() == 0


@pytest.mark.parametrize("mend", ["call", "command"])
def test_a_stop_at_an_event_waits_for_a_reload(make_site, handler, mend):
    handler.script = lambda call: "reject no" if call.has(1) else None
    site = make_site(letters={"on_poison": "stop"}).start()
    site.write("anna")
    site.wait_health(alive=1, failed=1)
    until(lambda: not site.cluster.slot(site.name)["active"], "a free slot")
    time.sleep(2)  # Longer than the wait before a first new try.
    assert len(site.attempts_at(1)) == 1
    handler.script = lambda _call: None
    if mend == "call":
        assert site.order("reload") == "complete"
    else:
        site.command("reload")
    site.assert_all_arrive_in_order()
