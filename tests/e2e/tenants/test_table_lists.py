"""A table list that can match nothing is refused, and one that matches nothing yet is loud."""

import json

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, socket_in
from support.rigs.footprint import COLUMNS, NO_MATCH_YET, Installed
from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.rig import merged
from support.rigs.tenants import Tenants

OUTBOX = f"CREATE TABLE outbox {COLUMNS}"
NEVER = "can never match a table"
NO_SCHEMA = "has no schema part"


def problems(r, index=0):
    status = json.loads(r.relay.get("/status", 10)[1])["pipelines"][index]
    return [one["message"] for one in status["table_problems"]["first"]]


def said(r, *words, code=0):
    r.relay.write_config()
    admin = ["--dsn", r.cluster.dsn(r.dbname), "--role", r.role] if words[0] == "init" else []
    done = outrider(*words, "-c", r.relay.config_path, *admin, code=code)
    return " ".join((done.stdout + done.stderr).split())


def test_every_command_refuses_a_list_that_cannot_match(make):
    r = make(Installed, OUTBOX, ["outbox"])
    socket_in(r.relay)
    r.start()
    r.pipeline["outbox"] |= {"tables": ["/outbox/", "t_*.outbox"], "exclude_tables": ["t_*.*"]}
    for words in (["check-config"], ["init", "--apply"], ["run"], ["doctor"]):
        text = said(r, *words, code=1 if words == ["doctor"] else EXIT_CONFIGURATION)
        assert NO_SCHEMA in text and "left out by outbox.exclude_tables" in text, text
    code, lines, errors = command(r.relay, "reload")
    assert code != 0 and NO_SCHEMA in errors + json.dumps(lines)
    r.insert(1)
    r.expect([1])


def test_one_impossible_entry_among_others_is_a_warning(make):
    r = make(Installed, OUTBOX, ["outbox", "/events/"])
    for words in ("check-config", "init", "doctor"):
        assert f"/events/ of outbox.tables {NEVER}" in said(r, words)
    r.start().insert(1)
    r.expect([1])
    assert NEVER in problems(r)[0] and NEVER in r.complaints()[0]
    assert r.relay.metric("outbox_table_problems") == 0


def test_a_pipeline_of_messages_needs_no_table(make):
    r = make(Installed, "SELECT", ["/none/"], over={"outbox": {"messages": {"prefixes": ["m"]}}})
    assert NEVER in said(r, "check-config")
    event = {"id": "1", "aggregate_type": "a", "aggregate_id": "k", "event_type": "e", "payload": 1}
    r.start().sql("SELECT pg_logical_emit_message(true, 'm', %s)", (json.dumps(event),))
    r.expect([1])
    assert r.relay.metric("outbox_table_problems") == 0


def test_a_file_whose_other_pipeline_delivers_still_runs(make):
    r = make(Installed, OUTBOX, ["outbox"])
    idle = {"name": "idle", "outbox": {"tables": ["/events/"]}}
    second = merged(r.pipeline, idle)
    second["source"] = {"dsn": r.pipeline["source"]["dsn"], "slot": "unused", "mode": "polling"}
    r.relay.config["pipelines"].append(second)
    assert NO_SCHEMA in said(r, "check-config", code=EXIT_CONFIGURATION)
    r.start().insert(1)
    r.expect([1])
    assert NO_SCHEMA in wait_until(lambda: problems(r, 1), 30, "the status to say why")[0]


@pytest.mark.parametrize("mode", ["wal", "polling"])
def test_a_pattern_is_loud_until_its_first_match(make, mode):
    r = make(Tenants, over={"source": {"watch_interval_ms": 100, "mode": mode}})
    r.start()
    wait_until(lambda: NO_MATCH_YET in str(problems(r)), 30, "the status to name the pattern")
    logged = [json.loads(line) for line in r.relay.log_text().splitlines() if NO_MATCH_YET in line]
    assert [line["level"] for line in logged] == ["warn"]
    wait_until(lambda: r.relay.metric("outbox_table_problems") == 1, 30, "the metric")
    assert r.relay.ready()

    marks = ", number bigserial, processed_at timestamptz, attempts int DEFAULT 0, PRIMARY"
    r.sql(r.creation("a", COLUMNS.replace(", PRIMARY", marks)))
    wait_until(lambda: NO_MATCH_YET not in str(problems(r)), 30, "the warning to end")
    assert "a table matches the pattern now" in r.relay.log_text()
