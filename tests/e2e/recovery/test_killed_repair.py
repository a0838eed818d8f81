"""The rows that a killed repair has left are loud everywhere, and a plain start deals with them."""

import json
import re
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.recovering import PATIENCE_S, drop_sql
from support.rigs.relay import EXIT_FATAL, binary, environment
from support.rigs.sending import REPORTING, webhook_bank
from support.servers.webhook_receiver import Answer

ROWS = 60
SENT = 20
HANG = Answer(fault="hang")
DEFAULTS = {"delivery": {"on_missed_rows": "auto"}}


def kill_a_repair(bank, receiver):
    relay = bank.relays[0].start(timeout_s=PATIENCE_S)
    bank.sql(bank.burst(1))
    wait_until(bank.receipted, PATIENCE_S, "the first receipt", 0.2)
    assert relay.stop() == 0
    bank.sql(drop_sql(bank.name))
    bank.sql(bank.burst(ROWS))
    receiver.script = lambda _request: 200 if len(receiver.accepted()) <= SENT else HANG
    words = [binary(), "repair", "--apply", "-c", relay.config_path]
    with subprocess.Popen(words, env=environment()) as repair:
        try:
            wait_until(lambda: len(bank.receipted()) > 1, PATIENCE_S, "the first rows", 0.1)
        finally:
            repair.kill()
    active = f"SELECT 1 FROM pg_replication_slots WHERE slot_name = '{bank.name}' AND active"
    wait_until(lambda: not bank.sql(active), PATIENCE_S, "a free slot", 0.1)
    receiver.script = lambda _request: 200
    assert ROWS not in bank.arrived()


@pytest.mark.parametrize("policy", [DEFAULTS, REPORTING], ids=["defaults", "report"])
def test_the_gap_is_loud_until_its_rows_are_sent(victim_postgres, policy):
    with webhook_bank(victim_postgres, policy) as bank:
        kill_a_repair(bank, bank.destination.receiver)
        ((unsent,),) = bank.sql(f"SELECT id::text FROM ledger WHERE token = {ROWS}")
        traced = json.loads(bank.run("trace", unsent, "--json", code=None).stdout)
        doctor = bank.run("doctor", code=None).stdout.replace("\n" + " " * 12, " ")
        told = {
            "repair": bank.run("repair", code=None).stdout,
            "trace": traced.get("cause", ""),
            "doctor": "".join(re.findall(r"(?s)FAIL +69 .*", doctor)),
            "status": bank.run("status", code=EXIT_FATAL).stdout,
        }
        (cause,) = re.findall(r'slot "\w+" was lost; the gap begins at [\w:.-]+Z', told["repair"])
        step = f"outrider repair --apply -c '{bank.relays[0].config_path}'"
        assert [who for who, text in told.items() if cause not in text or step not in text] == [], (
            told
        )
        assert "Usually" not in traced["message"] and "EVENTS MAY BE MISSING" in told["status"]

        relay = bank.relays[0].start(wait_ready=False)
        if policy is REPORTING:
            assert relay.wait(PATIENCE_S) == EXIT_FATAL
            assert "EVENTS MAY BE MISSING" in bank.run("status", code=EXIT_FATAL).stdout
            bank.run("repair", "--apply")
            relay.start(wait_ready=False)
        wait_until(lambda: len(bank.arrived()) == 1 + ROWS, PATIENCE_S, "the other rows", 0.2)
        bank.assert_in_order()
        relay.wait_ready(PATIENCE_S)
        wait_until(lambda: "recover" not in relay.get("/readyz")[1], PATIENCE_S, "the stream", 0.2)
        assert relay.stop() == 0
        assert bank.run("status", code=EXIT_FATAL).stdout == ""
