"""`outbox.baggage` passes baggage on with its trace context, and displaces no header."""

import json

import pytest

from support.rigs.published import plain
from support.rigs.shipped_sql import run_file
from support.rigs.traced_rows import HEADERS, write_traced
from support.servers.span_collector import traceparent
from support.servers.webhook_receiver import WebhookDestination

TABLE = f"{plain()}; ALTER TABLE outbox ADD headers jsonb, ADD trace text"
INSERT = "INSERT INTO outbox (payload, trace, headers) VALUES ('p', %s, %s)"


def context(baggage):
    return json.dumps({"traceparent": traceparent(1), "baggage": baggage})


def test_the_contexts_baggage_yields_to_any_other_and_to_the_size_limit(init_rig):
    outbox = {
        "columns": {"headers": "headers", "trace_context": "trace"},
        "messages": {"prefixes": ["outrider"]},
    }
    r = init_rig(TABLE, over={"outbox": outbox}).init().start()
    run_file(r.cluster, r.dbname, "messages.sql")
    r.sql(INSERT, (context("unasked=1"), None))
    r.stop()
    r.configure({"outbox": {"baggage": True}}).start()
    r.sql(INSERT, (context("json=1"), None))
    r.sql(INSERT, (f"traceparent={traceparent(1)}\nbaggage=properties\\=1\n", None))
    r.sql(INSERT, ('{"baggage": "without_a_trace=1"}', None))
    r.sql(INSERT, (context("json=1"), '{"baggage": "own=1"}'))
    annotate = """SELECT outrider.annotate('{"baggage": "noted=1"}');"""
    r.sql(annotate + INSERT, (context("json=1"), None))
    r.sql(INSERT, (context("x" * 2_000_000), None))
    sent = [[value for name, value in each.headers if name == "baggage"] for each in r.records(7)]
    assert sent == [[], [b"json=1"], [b"properties=1"], [], [b"own=1"], [b"noted=1"], []]


@pytest.mark.parametrize(
    ("asked", "configured", "expected"),
    [(False, {}, []), (True, {}, ["a=1,b=%20"]), (True, {"Baggage": "fixed=1"}, ["fixed=1"])],
)
def test_a_webhook_gets_the_w3c_header(sink_rig, webhook, asked, configured, expected):
    over = {"outbox": {**HEADERS["outbox"], "baggage": asked}}
    r = sink_rig(WebhookDestination(webhook, headers=configured), over=over).start()
    write_traced(r, 1, headers={"baggage": "a=1,b=%20"})
    (event,) = r.records(1)
    lines = webhook.requests[-1].lines
    assert [value for name, value in lines if name.lower() == "baggage"] == expected
    assert event.headers["baggage"] == "a=1,b=%20"
