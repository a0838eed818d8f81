"""The commands beside a service that embeds the relay, and how that relay starts and ends."""

import re
import time
from datetime import datetime
from pathlib import Path

import pytest

from support.rigs.advice import as_printed
from support.rigs.relay import EXIT_CONFIGURATION

EXIT_DECISION = 3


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
    site.lose_slot()
    site.write("anna")
    site.start().assert_all_arrive_in_order()


def start_in_vain(site):
    site.start(wait_ready=False).relay.wait_for_log("on_failure: ")
    assert re.search("on_failure: .*outrider repair", site.relay.log_text())


@pytest.mark.parametrize("receipts", ["auto", "off"])
def test_a_failure_is_announced_and_repair_leads_on(make_site, receipts):
    site = make_site(sets=["delivery.on_missed_rows=report", f"delivery.receipts={receipts}"])
    site.start().write("anna", "ben")
    site.assert_all_arrive_in_order()
    assert site.relay.stop() == 0
    site.write("anna", "ben")
    site.lose_slot()
    site.write("anna")
    assert "Start the service" in site.command("repair", "--apply", code=EXIT_DECISION)

    start_in_vain(site)
    # Without receipts nothing proves that the gap is filled, so the operator has to accept it.
    site.command("repair", "--apply", code=0 if receipts == "auto" else EXIT_DECISION)
    site.assert_all_arrive_in_order()


def test_missed_rows_that_were_deleted_leave_a_gap_until_it_is_accepted(make_site):
    """No receipt can prove this gap filled, so it stays open, as it does with any other sink."""
    site = make_site(sets=["delivery.on_missed_rows=report"]).start()
    assert site.relay.stop() == 0
    site.lose_slot()
    site.write("anna", "ben")
    site.sql("DELETE FROM outbox")
    start_in_vain(site)
    # The loss goes on until the service makes a new slot. The status has whole seconds.
    time.sleep(1)
    ((last_missed,),) = site.sql("SELECT date_trunc('second', now())")

    told = site.command("repair", "--apply", code=EXIT_DECISION)
    assert "nothing proves that no other is missing" in told
    assert site.relay.stop() == 0
    gap, of_table = site.start().status()["gaps"]
    assert "counted deletes in public.outbox" in of_table["cause"]
    assert "was lost" in gap["cause"] and datetime.fromisoformat(gap["until"]) >= last_missed
    as_printed(told, "gaps accept")
    site.command("repair")


@pytest.mark.parametrize("allowance", ["repeats", "late"])
def test_repair_leaves_a_gap_for_rows_that_have_left_the_outbox(make_site, allowance):
    site = make_site(sets=["delivery.on_missed_rows=report"]).start()
    site.write("anna")
    site.assert_all_arrive_in_order()
    assert site.relay.stop() == 0
    site.lose_slot()
    site.write("anna", "ben")
    site.sql("DELETE FROM outbox WHERE aggregate_id = 'anna'")

    start_in_vain(site)
    told = site.command("repair", "--apply", "--allow", allowance, code=EXIT_DECISION)
    assert "still open" in told and "gaps accept" in told
    if allowance == "late":
        assert site.arrived() == [1]
        site.command("repair", "--apply", "--allow", "repeats", code=EXIT_DECISION)
    site.assert_arrivals([1, 3])
