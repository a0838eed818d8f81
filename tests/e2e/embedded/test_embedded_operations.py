"""The commands beside a service that embeds the relay, and how that relay starts and ends."""

import re
import time
from datetime import datetime
from pathlib import Path

import pytest

from support.rigs.advice import as_printed
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL
from support.rigs.webhook_site import until

EXIT_DECISION = 3


def lose_slot(site):
    until(lambda: not site.cluster.slot(site.name)["active"], "a free slot")
    site.sql("SELECT pg_drop_replication_slot(%s)", site.name)


def start_as_advised(site, advice):
    option, value = re.search(r'once with "delivery\.(\w+): (\w+)"', advice).groups()
    site.pipeline["delivery"][option] = value
    site.start()


def listening_ports(pid):
    sockets = {each.readlink().name for each in Path(f"/proc/{pid}/fd").glob("*") if each.exists()}
    rows = [
        line.split()
        for table in ("tcp", "tcp6")
        for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]
    ]
    return [row[1] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]


def test_the_commands_reach_a_service_that_opens_no_port(make_site, handler):
    site = make_site()
    del site.relay.config["http"]
    site.start(wait_ready=False).write("anna")
    site.call_with(1)
    assert listening_ports(site.relay.pid) == []
    status, metrics = site.report()
    assert status.startswith("ready active")
    assert re.search(r"^outbox_role\{.*active.*\} 1$", metrics, re.MULTILINE)
    assert re.search(r"^level 1: .*outrider starts", site.relay.log_text(), re.MULTILINE)

    assert "FAIL" not in site.command("doctor")
    site.command("pause")
    site.write("anna")
    assert site.report()[0].startswith("unready active")
    site.command("resume")
    site.assert_arrivals([1, 2])
    site.command("republish", "--id", site.id_of(1))
    assert len(site.attempts_at(1)) == 2
    site.pipeline["route"] = {"topic": "renamed"}
    site.command("reload")
    site.write("anna")
    assert site.call_with(3).batch[0].topic == "renamed"


def test_commands_that_would_send_say_that_only_the_service_can(make_site):
    site = make_site()
    assert "start the service that embeds the relay" in site.command(
        "init", "--apply", "--dsn", site.cluster.dsn(site.name)
    )
    assert "only a service that embeds" in site.command("run", code=EXIT_CONFIGURATION)
    assert "nothing was changed" in site.command(
        "change-over", "--to", "polling", code=EXIT_CONFIGURATION
    )


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"handler": {"batch_events": 5}}, "batch_events_max"),
        ({"handler": {"reject_ids": ["1"]}, "dead_letters": {"on_poison": "stop"}}, "on_poison"),
        ({"dead_letters": {"topic": "letters"}}, "dead_letters.topic"),
        ({"handler": None, "nats": {"servers": "nats://127.0.0.1:1"}}, "in the daemon"),
    ],
)
def test_a_mistake_in_the_file_is_reported(make_site, change, words):
    site = make_site()
    site.relay.config["on_pipeline_failure"] = "exit"
    site.pipeline.update(change)
    if site.pipeline["handler"] is None:
        del site.pipeline["handler"]
    assert site.start(wait_ready=False).relay.wait() == EXIT_CONFIGURATION
    assert re.search(f"cannot start: .*{words}", site.relay.log_text(), re.DOTALL)


def test_a_lost_slot_is_recovered_without_a_person(make_site):
    site = make_site(sets=["delivery.on_missed_rows=send"]).start()
    site.write("anna", "ben")
    site.assert_all_arrive_in_order()
    assert site.relay.stop() == 0
    site.write("anna", "ben")
    lose_slot(site)
    site.write("anna")
    site.start().assert_all_arrive_in_order()


@pytest.mark.parametrize("receipts", ["auto", "off"])
def test_an_end_is_announced_and_repair_leads_on(make_site, receipts):
    site = make_site(sets=["delivery.on_missed_rows=report", f"delivery.receipts={receipts}"])
    site.start().write("anna", "ben")
    site.assert_all_arrive_in_order()
    assert site.relay.stop() == 0
    site.write("anna", "ben")
    lose_slot(site)
    assert site.start(wait_ready=False).relay.wait() == EXIT_FATAL
    assert re.search("on_end: .*outrider repair", site.relay.log_text())

    start_as_advised(site, site.command("repair", "--apply", code=EXIT_DECISION))
    # Without receipts nothing proves that the gap is filled, so the operator has to accept it.
    site.command("repair", "--apply", code=0 if receipts == "auto" else EXIT_DECISION)
    site.assert_all_arrive_in_order()


def test_missed_rows_that_were_deleted_leave_a_gap_until_it_is_accepted(make_site):
    """No receipt can prove this gap filled, so it stays open, as it does with any other sink."""
    site = make_site(sets=["delivery.on_missed_rows=report"]).start()
    assert site.relay.stop() == 0
    lose_slot(site)
    site.write("anna", "ben")
    site.sql("DELETE FROM outbox")
    site.command("repair", "--apply", code=EXIT_DECISION)
    advice = site.command("repair", "--apply", code=EXIT_DECISION)
    assert site.start(wait_ready=False).relay.wait() == EXIT_FATAL  # A supervisor tries in vain.
    # The loss goes on until the service makes a new slot. The status has whole seconds.
    time.sleep(1)
    ((last_missed,),) = site.sql("SELECT date_trunc('second', now())")

    start_as_advised(site, advice)
    told = site.command("repair", "--apply", code=EXIT_DECISION)
    assert "nothing proves that no other is missing" in told
    assert site.relay.stop() == 0
    gap, of_table = site.start().status()["gaps"]
    assert "counted deletes in public.outbox" in of_table["cause"]
    assert "is missing" in gap["cause"] and datetime.fromisoformat(gap["until"]) >= last_missed
    as_printed(told, "gaps accept")
    site.command("repair")


@pytest.mark.parametrize("allowance", [(), ("--allow", "repeats")], ids=["plain", "repeats"])
def test_repair_does_not_call_rows_safe_that_have_left_the_outbox(make_site, allowance):
    site = make_site(sets=["delivery.on_missed_rows=report"]).start()
    site.write("anna")
    site.assert_all_arrive_in_order()
    assert site.relay.stop() == 0
    lose_slot(site)
    site.write("anna", "ben")
    site.sql("DELETE FROM outbox WHERE aggregate_id = 'anna'")

    advice = site.command("repair", "--apply", *allowance, code=EXIT_DECISION)
    start_as_advised(site, advice)
    assert "Events may be lost" in advice and "late, after newer events" in advice
    told = site.command("repair", "--apply", "--allow", "repeats", code=EXIT_DECISION)
    assert "still open" in told and "gaps accept" in told
    site.assert_arrivals([1, 3])
