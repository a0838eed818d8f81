"""Every message about a lost slot or a gap gives the same short remedy, and one that applies."""

import contextlib
import json
import re

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, socket_in
from support.rigs.failovers import refused_start
from support.rigs.neighbours import outrider
from support.rigs.receipts import rows_sql, status_of
from support.rigs.recovering import PATIENCE_S
from support.rigs.sending import COMPLETE, REPORTING

pytestmark = pytest.mark.usefixtures("reporting")

REPAIR = '"outrider repair --apply -c '
MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"]}}}


def doctors_advice(r, number):
    (report,) = command(r.relay, "doctor")[1]
    return next(each["fix"]["note"] for each in report["checks"] if each["number"] == number)


@pytest.mark.parametrize("over", [REPORTING, MESSAGES], ids=["reporting", "refused"])
def test_a_lost_slot_has_one_short_remedy(sending, over):
    r = sending(over).lose()
    r.relay.config["log"] = {"format": "json"}
    log = refused_start(r.configure({}).relay)
    lines = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    hint = next(each["hint"] for each in lines if each["level"] == "error" and "hint" in each)
    status = outrider("status", "-c", r.relay.config_path, code=None).stdout
    assert len(hint) < 200
    for told in (hint, status, doctors_advice(r, 69)):
        assert REPAIR in told
        assert not any(word in told for word in ("on_missed_rows", "--since", "recreate")), told


def test_no_repair_is_offered_for_rows_that_are_gone(sending):
    def gap():
        return next(each for each in r.gaps() if each["kind"] == "missing")

    r = sending(REPORTING)
    r.hide(rows_sql(3))
    r.wait_missing(3)
    for told in (gap()["hint"], status_of(r.relay)["fault"]["remedy"], doctors_advice(r, 110)):
        assert REPAIR in told
    r.sql("DELETE FROM outbox WHERE payload LIKE 'hidden%'")
    wait_until(lambda: gap()["rows_may_be_gone"], PATIENCE_S, "the rows to be missed", 0.2)
    assert [step["purpose"] for step in gap()["steps"]] == ["Give the events up"]
    assert "repair" not in gap()["hint"] and "--missing" not in gap()["hint"]


def test_a_waiting_recovery_promises_nothing_that_it_cannot_tell(sending):
    r = sending()
    r.stop()
    r.write("missed")
    r.advance_slot()
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as writer:
        writer.cursor().execute(rows_sql(1))
        r.start(wait_ready=False).relay.wait_for_log("the recovery waits for", PATIENCE_S)
        message = status_of(r.relay)["message"]
    assert "the recovery waits for" in message and "no event is lost" not in message


def test_a_recovery_suggests_no_other_pipelines_slot(sending):
    r = sending().lose()
    other = f"{r.slot}_other"
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (other,))
    try:
        r.start().relay.wait_for_log(COMPLETE, PATIENCE_S)
    finally:
        r.sql("SELECT pg_drop_replication_slot(%s)", (other,))
    assert other not in r.relay.log_text()


def test_a_refused_recovery_blames_nobody_for_the_relays_own_slot(sending, victim_postgres):
    victim_postgres.set("max_slot_wal_keep_size", "1GB")
    r = sending().lose(f"{rows_sql(5)}; TRUNCATE outrider.receipts")
    assert "the lost slot is replaced" in refused_start(r.relay)
    r.assert_stops("nothing is sent from the table", "the relay has made a new one")
    assert "dropped and recreated" not in r.relay.log_text()


def test_a_standby_suggests_no_loss_during_a_recovery(sending):
    r = sending({"source": {"lock_timeout_ms": 600_000}}).lose()
    with (
        contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as writer,
        r.another_relay() as standby,
    ):
        writer.cursor().execute("INSERT INTO outbox (payload) VALUES ('open')")
        r.start(wait_ready=False)
        wait_until(r.slot_state, PATIENCE_S, "the slot's creation to begin")
        socket_in(standby)
        standby.start(wait_ready=False).wait_for_log("is still being created", PATIENCE_S)
        told = status_of(standby)["database_trouble"]
        writer.commit()
        assert r.read_all() == ["before", "missed", "open"]
        assert "a recovery then looks for unsent rows" in told
        assert not re.search("does not see|may be missing", told + standby.log_text())
