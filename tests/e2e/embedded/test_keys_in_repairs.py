"""A repair overtakes no parked key, and no waiting key holds a repair up."""

import pytest

from support.rigs.webhook_site import until

EXIT_DECISION = 3


def lose_slot_and_purge(site, number):
    assert site.relay.stop() == 0
    site.lose_slot()
    site.sql("DELETE FROM outbox WHERE payload = to_jsonb(%s)", number)


def repair(site, allow):
    return site.command("repair", "--apply", "--allow", allow, code=EXIT_DECISION)


def test_a_late_row_waits_behind_its_parked_key(make_site, handler):
    handler.script = lambda call: "reject no" if call.has(2) else None
    site = make_site().start()
    site.write("anna", "anna", "anna")
    site.wait_health(letters=1, waiting=1)
    lose_slot_and_purge(site, 1)
    site.write("anna", "ben", "anna")
    site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
    repair(site, "late")
    told = repair(site, "repeats")
    assert site.arrived() == [1, 5]
    assert "2 row(s) wait behind dead letters" in told

    site.write("anna")
    site.wait_health(letters=1, waiting=4)
    handler.script = lambda _call: None
    site.order("retry all")
    site.assert_arrivals([1, 5, 2, 3, 4, 6, 7])
    repair(site, "repeats")
    assert len(handler.accepted()) == 7


def test_a_row_that_is_sent_by_its_time_waits_behind_its_parked_key(make_site, handler):
    handler.script = lambda call: "reject no" if call.has(2) else None
    site = make_site(over={"delivery": {"receipts": "off"}}).start()
    site.write("anna", "anna", "anna")
    site.wait_health(letters=1, waiting=1)

    def has_a_time():
        site.sql("SELECT pg_switch_wal(), txid_current()")
        return "all rows before" in site.command("adopt")

    until(has_a_time, "a time for the gap's start")
    lose_slot_and_purge(site, 1)
    site.write("anna", "ben")
    site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
    repair(site, "repeats")
    assert site.arrived() == [1, 5]
    handler.script = lambda _call: None
    site.order("retry all")
    site.assert_arrivals([1, 5, 2, 3, 4])


@pytest.mark.parametrize("batch", [1, 5])
def test_a_key_that_waits_alone_does_not_hold_up_a_repair(make_site, handler, batch):
    def script(call):
        return "later 3600000" if any(event.key == "anna" for event in call.batch) else None

    site = make_site(batch_events_max=batch).start()
    site.write("anna", "anna")
    site.assert_all_arrive_in_order()
    lose_slot_and_purge(site, 1)
    handler.script = script
    site.write("anna", "ben", "anna", "ben")
    site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
    site.command("repair", "--apply", "--allow", "repeats", "--timeout", "20", code=EXIT_DECISION)
    site.write("ben", "cleo", "anna")
    until(lambda: set(site.arrived()) == {1, 2, 4, 6, 7, 8}, "the other keys")
    assert site.letters("reason") == {3: "postponed"}

    handler.script = lambda _call: None
    site.order("retry all")
    site.assert_all_arrive_in_order()
