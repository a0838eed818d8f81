"""A gap is a stored state: it shows everywhere, and stays until an operator accepts it."""

import secrets
from datetime import datetime

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed, socket_in
from support.rigs.field_faults import GUARANTEES
from support.rigs.footprint import COLUMNS
from support.rigs.incident import ADMIN
from support.rigs.open_gaps import open_gaps, wait_gaps
from support.rigs.positions import doctor_checks, run_command, wait_slot_free
from support.rigs.relay import EXIT_FATAL, EXIT_OK
from support.rigs.status_page import click, enter, has_focus
from support.servers.elasticmq import SqsDestination

pytestmark = pytest.mark.usefixtures("reporting")

GAPS_CHECK = 110


def spans(gap, moment):
    begins = datetime.fromisoformat(gap["from"]) if gap["from"] else moment
    return begins <= moment <= datetime.fromisoformat(gap["until"])


def now(r):
    return r.sql("SELECT clock_timestamp()")[0][0]


@GUARANTEES
def test_a_possible_loss_reaches_the_monitoring_and_stays_until_accepted(watched, delivery):
    r = watched(over=delivery).begin()
    assert r.relay.stop() == EXIT_OK
    written = now(r)
    r.hide(deleted=True)
    (gap,) = wait_gaps(r.start().relay)
    assert (gap["kind"], gap["table"]) == ("possible", "public.outbox")
    assert gap["from"] and spans(gap, written)
    code, text = r.relay.get("/readyz")
    assert code == 200 and "may be missing" in text
    assert r.relay.metric("outbox_gaps") == 1
    for words in (["status"], ["gaps", "list"]):
        assert gap["message"] in run_command(r.relay, *words).stdout
    assert obeyed(r.relay, "status")["pipelines"][0]["fault"]["events"] == "may_be_missing"

    r.wait_confirmed(60)
    r.relay.kill()
    wait_slot_free(r)  # A standby shows the gap too, but needs a holder to accept it.
    assert doctor_checks(r.relay)[GAPS_CHECK]["verdict"] == "warn"
    assert wait_gaps(r.start().relay) == [gap]
    for wrong in ([], ["--number", "7"], ["--number", "x"], ["--number", "1", "--all"]):
        code, _, errors = command(r.relay, "gaps", "accept", *wrong)
        assert code != EXIT_OK and "gaps list" in errors and open_gaps(r.relay) == [gap]
    obeyed(r.relay, "gaps", "accept", "--number", str(gap["number"]))
    r.relay.kill()
    r.start().wait_confirmed(60)
    assert open_gaps(r.relay) == [] and "missing" not in r.relay.get("/readyz")[1]


@pytest.mark.parametrize("messages", [False, True], ids=["rows", "messages"])
def test_the_gap_of_a_recreated_slot_is_not_forgotten(watched, messages):
    outbox = {"messages": {"prefixes": ["outbox"]}} if messages else {}
    r = watched(over={"delivery": {"on_slot_lost": "recreate"}, "outbox": outbox}).begin()
    assert r.relay.stop() == EXIT_OK
    r.drop_slot()
    written = now(r)
    r.insert("missed")
    r.start().wait_confirmed(60)
    r.relay.kill()
    (gap,) = wait_gaps(r.start().relay)
    assert gap["table"] == "" and gap["rows_may_be_gone"] == messages and spans(gap, written)
    assert r.values() == ["first"]


def test_a_gap_passes_to_the_standby_and_so_does_its_end(watched):
    r = watched().begin()
    with r.another_relay() as other:
        socket_in(other)
        other.start()
        r.hide()
        gaps = wait_gaps(r.relay)
        r.wait_confirmed(60)
        r.relay.freeze()
        r.sql("SELECT pg_terminate_backend(%s)", (r.slot_state()["active_pid"],))
        wait_until(lambda: other.role() == "active", 30, "the standby to take over")
        # Each relay's advice names its own file.
        own_files = repr(wait_gaps(other)).replace(other.config_path, r.relay.config_path)
        assert own_files == repr(gaps)
        r.relay.thaw()
        wait_until(lambda: r.relay.role() == "standby", 30, "the first relay to stand by")
        obeyed(r.relay, "gaps", "accept", "--all")  # The standby passes it on.
        assert other.metric("outbox_gaps") == 0
        assert r.relay.metric("outbox_gaps") == 0
    r.insert("last")
    r.wait_confirmed(60)
    assert open_gaps(r.relay) == []


def test_the_gap_of_a_stop_outlasts_a_repair_that_leaves_no_trace(watched):
    layout = (
        f"CREATE TABLE outbox {COLUMNS} PARTITION BY LIST (part);"
        " CREATE TABLE usual PARTITION OF outbox FOR VALUES IN (0)"
    )
    r = watched(layout, trigger=False).begin()
    r.sql(
        "CREATE UNLOGGED TABLE odd PARTITION OF outbox FOR VALUES IN (1);"
        " INSERT INTO outbox (payload, part) VALUES ('hidden', 1)"
    )
    assert r.relay.wait() == EXIT_FATAL
    still_hidden = now(r)
    r.sql("DROP TABLE odd")
    (gap,) = wait_gaps(r.start().relay)
    assert gap["rows_may_be_gone"] and spans(gap, still_hidden)


def test_the_checkpoint_table_keeps_a_gap_and_its_end(sink_rig, elasticmq):
    r = sink_rig(SqsDestination(elasticmq), over={"delivery": {"on_slot_lost": "recreate"}})
    socket_in(r.relay)
    r.start().insert("first")
    r.wait_confirmed(60)
    assert r.relay.stop() == EXIT_OK
    r.drop_slot()
    r.start().insert("second")
    r.wait_confirmed(60)
    r.relay.kill()
    wait_slot_free(r)
    wait_gaps(r.start().relay)
    obeyed(r.relay, "gaps", "accept", "--all")
    r.relay.kill()
    r.start().wait_confirmed(60)
    assert open_gaps(r.relay) == []


def test_an_admin_accepts_a_gap_on_the_page(watched, browser):
    r = watched()
    r.relay.config["http"]["admin_token"] = ADMIN
    r.relay.write_config()
    r.begin().hide()
    browser.open(f"http://127.0.0.1:{r.relay.http_port}/")
    shown = browser.wait_text("#problems", "Events may be missing")
    assert "Give the events up" in shown and "gaps accept --number 1 --socket" in shown
    assert "outrider repair --apply -" in shown
    r.sql("INSERT INTO outbox (payload) VALUES (%s)", (secrets.token_hex(1_100_000),))
    assert "events may be missing" in browser.wait_text("#overall", "1 dead letter", 60)
    click(browser, "#sign-in")
    enter(browser, "#token", ADMIN)
    browser.wait_text("#problems button", "Give the events up")
    click(browser, "#problems button")
    browser.wait_text("#confirm p", "sends nothing")
    assert open_gaps(r.relay)
    click(browser, "#confirm-yes")
    browser.wait_text('.ended [data-field="result"]', "✓ The events of gap 1 are given up")
    assert has_focus(browser, "#problems") and not open_gaps(r.relay)
