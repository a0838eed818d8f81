"""Which events get a span, and what it says, for each source and each end of an event."""

import contextlib
import json
import time

import pytest

from support.rigs import polled_by_init
from support.rigs.control import command, obeyed, socket_in
from support.rigs.published import plain
from support.rigs.receipts import INDEX
from support.rigs.rig import merged
from support.rigs.sending import COMPLETE, SendingRig
from support.rigs.traced_rows import HEADERS, write_traced
from support.servers.elasticmq import SqsDestination
from support.servers.span_collector import CLIENT_KIND, traceparent
from support.servers.webhook_receiver import Answer, WebhookDestination

TABLE = f"{plain()}; ALTER TABLE outbox ADD headers jsonb"
KEY, PAYLOAD = "a-private-key", "a-private-payload"
LARGE = "x" * 2_000_000
REMOTE_PARENT = 0x300


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_a_span_runs_from_the_commit_to_kafkas_acknowledgement(init_rig, collector, guarantee):
    options = collector.relay_options(OTEL_RESOURCE_ATTRIBUTES="zone=eu%2C1")
    over = merged(HEADERS, {"delivery": {"guarantee": guarantee}})
    r = init_rig(TABLE, over=over, **options).init()
    r.insert("without a context")
    write_traced(r, 1, headers={"traceparent": traceparent(1, "02")})
    write_traced(r, 2, headers={"traceparent": "no context"})
    context = {"traceparent": traceparent(3, "03"), "tracestate": "a=1", "baggage": PAYLOAD}
    before = time.time()
    write_traced(r, 3, PAYLOAD, headers=context, aggregate_id=KEY)
    committed = time.time()
    r.start()
    record = r.records(4)[-1]
    collector.spans(1)
    assert r.relay.stop() == 0

    (span,) = collector.spans()
    assert (span.number, span.lineage, span.error) == (3, "child", None)
    assert (span.message.name, span.message.kind) == (f"send {r.topic}", CLIENT_KIND)
    assert (span.message.trace_state, span.message.flags) == ("a=1", REMOTE_PARENT | 3)
    assert before - 0.01 <= span.times[0] <= committed + 0.01
    assert committed < span.times[1] < time.time()
    assert span.attributes == {
        "messaging.system.name": "kafka",
        "messaging.operation.name": "send",
        "messaging.operation.type": "send",
        "messaging.destination.name": r.topic,
        "messaging.destination.partition.id": str(record.partition),
        "kafka.offset": record.offset,
        "messaging.message.id": record.header("id").decode(),
        "outrider.pipeline": "test",
    }
    assert (span.resource["service.name"], span.resource["zone"]) == ("outrider", "eu,1")
    (request,) = collector.requests
    assert (request.path, request.headers["content-type"]) == (
        "/v1/traces",
        "application/x-protobuf",
    )
    assert b"private" not in request.body


def test_spans_are_off_by_default_and_change_no_record(init_rig, collector):
    r = init_rig(TABLE, over=HEADERS, env=collector.relay_options()["env"]).init()
    for enabled in (False, True):
        assert collector.connections == 0
        r.relay.config["spans"] = {"enabled": enabled}
        r.configure({}).start()
        write_traced(r, 1, id="11111111-1111-4111-8111-111111111111", part=int(enabled))
        r.stop()
    without, with_spans = ((each.key, each.value, each.headers) for each in r.records(2))
    assert without == with_spans and collector.outcomes(1) == [(1, "child", None)]


@pytest.mark.parametrize("place", ["table", "topic"])
@pytest.mark.usefixtures("overtaking")
def test_a_dead_letter_ends_its_span_with_the_reason(init_rig, collector, place):
    over = merged(HEADERS, {"route": {"topic": "", "replacement": "spans.${routedByValue}"}})
    r = init_rig(TABLE, over=over, **collector.relay_options())
    r.configure({"dead_letters": {"topic": f"{r.topic}.dead"}} if place == "topic" else {})
    r.init().start()
    write_traced(r, 1)
    write_traced(r, 2, event_type=None)
    # A row whose headers cannot be read must not be taken for the row before it.
    r.sql("INSERT INTO outbox (payload, headers) VALUES ('3', '[1]')")
    expected = [(1, "child", None), (2, "child", "unroutable")]
    if place == "table":  # The topic would not take this letter either.
        write_traced(r, 4, LARGE)
        expected.append((4, "child", "too_large"))
    r.stop()
    assert collector.outcomes(len(expected)) == expected
    assert not any(span.error and "kafka.offset" in span.attributes for span in collector.spans())


def test_retries_of_a_webhooks_dead_letter_only_link(sink_rig, webhook, collector):
    over = merged(HEADERS, {"dead_letters": {"automatic_retry": "off"}})
    destination = WebhookDestination(webhook, dead_letter_statuses=["422"])
    r = sink_rig(destination, over=over, **collector.relay_options())
    socket_in(r.relay)
    webhook.script = lambda request: Answer(422, request.body)
    r.start()
    write_traced(r, 1, PAYLOAD)
    r.wait_confirmed()
    command(r.relay, "dead-letters", "retry", "--all")
    collector.spans(2)
    webhook.script = destination.answer
    retried = time.time()
    obeyed(r.relay, "dead-letters", "retry", "--all")
    assert collector.outcomes(3) == [
        (1, "child", "refused"),
        (1, "root", "refused"),
        (1, "root", None),
    ]
    assert collector.spans()[-1].times[0] >= retried
    assert {span.attributes["messaging.system.name"] for span in collector.spans()} == {"webhook"}
    assert not any(b"private" in request.body for request in collector.requests)


def test_sqs_has_the_name_that_the_conventions_give_it(sink_rig, elasticmq, collector):
    r = sink_rig(SqsDestination(elasticmq), over=HEADERS, **collector.relay_options()).start()
    write_traced(r, 1)
    (span,) = collector.spans(1)
    assert (span.lineage, span.attributes["messaging.system.name"]) == ("child", "aws.sqs")
    assert "kafka.offset" not in span.attributes


def test_rows_of_a_snapshot_or_a_republish_only_link(init_rig, collector):
    outbox = {"outbox": {"messages": {"prefixes": ["outrider"]}}}
    over = merged(HEADERS, {"source": {"snapshot": "initial"}, **outbox})
    r = init_rig(TABLE, over=over, **collector.relay_options())
    write_traced(r, 1)
    r.init().start().records(1)
    write_traced(r, 2)
    message = {"id": "3", "aggregate_id": "k", "event_type": "made", "payload": "3"}
    message["headers"] = {"traceparent": traceparent(3)}
    r.sql("SELECT pg_logical_emit_message(true, 'outrider', %s::text)", (json.dumps(message),))
    r.records(3)
    obeyed(r.relay, "republish", "--where", "payload = '2'")
    lineages = [(number, lineage) for number, lineage, _error in collector.outcomes(4)]
    assert lineages == [(1, "root"), (2, "child"), (2, "root"), (3, "child")]


def test_a_polled_row_only_links_if_it_was_scheduled_or_has_failed_before(
    victim_postgres, victim_kafka, collector
):
    table = f"{polled_by_init.NUMBERED}; ALTER TABLE outbox ADD headers jsonb, ADD due timestamptz"
    over = merged(HEADERS, {"source": {"polling": {"due_column": "due"}}})
    rig = polled_by_init.InitRig(
        victim_postgres, victim_kafka, table, over=over, **collector.relay_options()
    )
    with contextlib.closing(rig) as r:
        write_traced(r, 1)
        write_traced(r, 2, due="now")
        write_traced(r, 3, due="now", created_at="2020-01-01")
        write_traced(r, 4, LARGE, aggregate_id="other")
        r.start()
        assert collector.outcomes(5) == [
            (1, "child", None),
            (2, "child", None),
            (3, "root", None),
            (4, "child", "too_large"),
            (4, "root", "too_large"),
        ]


def test_a_restarted_pipeline_goes_on_making_spans(init_rig, collector):
    r = init_rig(TABLE, over=HEADERS, **collector.relay_options()).init().start()
    obeyed(r.relay, "reload", "--restart", "test")
    write_traced(r, 1)
    assert collector.outcomes(1) == [(1, "child", None)]


def test_recovered_rows_only_link(victim_postgres, victim_kafka, collector):
    rig = SendingRig(
        victim_postgres,
        victim_kafka,
        HEADERS,
        sql=f"{TABLE}; {INDEX}",
        **collector.relay_options(),
    )
    with contextlib.closing(rig) as r:
        r.begin().lose()
        write_traced(r, 1)
        r.start().relay.wait_for_log(COMPLETE, 60)
        write_traced(r, 2)
        assert collector.outcomes(2) == [(1, "root", None), (2, "child", None)]
