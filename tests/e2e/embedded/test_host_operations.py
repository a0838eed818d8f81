"""A service operates its relay by calls, on whichever instance a request has reached."""

import contextlib

from support.rigs.control import socket_in
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL
from support.rigs.webhook_site import until


def with_two_letters(site, handler):
    """Events 1 and 2 are refused, and 3 and 4 wait behind them. Returns a standby."""
    handler.script = lambda call: "reject no" if call.has(1) or call.has(2) else None
    site.pipeline["dead_letters"] = {"automatic_retry": "off"}
    site.start().write("anna", "ben", "anna", "ben")
    until(lambda: len(site.sql("SELECT 1 FROM outrider.dead_letters")) == 4, "the letters")
    standby = site.start_standby()
    site.wait_health(standby, active=0, letters=2, waiting=2)
    return standby


def test_a_standby_lists_retries_and_discards_dead_letters(make_site, handler):
    site = make_site()
    standby = with_two_letters(site, handler)
    listed = site.order("list", standby).split()
    assert len(listed) == 4 and {f"{site.id_of(n)},REJECTED" for n in (1, 2)} < set(listed)
    assert site.order("discard", standby).startswith(f"error {EXIT_CONFIGURATION}: no dead letters")
    assert site.order(f"retry {site.id_of(1)}", standby) == "delivered=0 refused=1"
    assert site.order(f"discard {site.id_of(2)}", standby) == "discarded=1"
    handler.script = lambda _call: None
    assert site.order("retry all", standby).endswith("refused=0")
    site.assert_all_arrive_in_order(but=[2])
    assert site.status()["role"] == "active"
    assert site.order("list") == "" and site.sql("SELECT 1 FROM outrider.requests") == []


def test_a_request_that_has_timed_out_is_not_carried_out_later(make_site, handler):
    site = make_site()
    site.threads["OPERATION_MS"] = "1500"
    standby = with_two_letters(site, handler)
    with contextlib.ExitStack() as stack:
        site.relay.freeze()
        stack.callback(site.relay.thaw)
        assert site.order("discard all", standby).startswith(f"error {EXIT_FATAL}: the operation")
        until(lambda: not site.sql("SELECT 1 FROM outrider.requests"), "the request to be gone")
    site.write("cleo")
    site.call_with(5)
    assert set(site.letters()) == {1, 2}


def test_a_standby_without_the_table_names_the_active_relay(make_site, handler):
    site = make_site()
    site.sql("DROP TABLE outrider.requests")
    standby = with_two_letters(site, handler)
    address = f":{site.relay.http_port}"
    until(lambda: address in site.order("discard all", standby), "the active relay's address")
    refusal = site.order("discard all", standby)
    assert "STANDBY" in refusal and "outrider init" in refusal
    site.command("init", "--apply", "--dsn", site.cluster.dsn(site.name), "--role", site.name)
    assert site.order("discard all", standby) == "discarded=2"


def test_a_pause_has_the_scope_that_is_asked_for(make_site):
    site = make_site().start()
    standby = site.start_standby()
    assert site.order("pause", standby) == "ok"
    site.write("anna")
    site.assert_arrivals([1])
    assert site.order("pause all", standby) == "ok"
    site.write("anna")
    site.wait_health(alive=1, paused=1, ready=0)
    assert site.arrived() == [1]
    assert site.order("resume", standby) == "ok"
    site.assert_arrivals([1, 2])


def test_a_configuration_as_text_can_be_replaced(make_site):
    site = make_site()
    site.threads["AS_TEXT"] = "1"
    socket_in(site.relay)
    site.start()
    assert "field pipelines is 1" in site.relay.log_text()
    site.pipeline["route"] = {"topik": "renamed"}
    site.relay.write_config()
    refusal = site.order("reload text")
    assert refusal.startswith(f"error {EXIT_CONFIGURATION}") and "nothing has changed" in refusal
    assert site.order("reload") == "complete"
    site.pipeline["route"] = {"topic": "renamed"}
    assert "reads no configuration file" in site.command("reload")
    assert site.order("reload text") == "complete"
    site.write("anna")
    assert site.call_with(1).batch[0].topic == "renamed"


def test_next_times_out(make_site):
    site = make_site(workers=0).start()
    assert [site.order(f"next {ms}") for ms in (0, 50)] == ["timed out"] * 2
    site.write("anna")
    assert site.order("next 60000") == "a batch"
