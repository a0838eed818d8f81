"""One trace from `emit` through the relay to the inbox, and what the real Collector makes of it."""

import contextlib
import json
import shutil

import pytest

from support.cleanup import wait_until
from support.clients.inbox import EFFECTS, InboxConsumer, service_driver
from support.rigs.starter import Starter
from support.servers.real_collector import RealCollector
from support.servers.span_collector import traceparent

CONTEXT = {"traceparent": traceparent(7), "tracestate": "shop=1"}
EMIT = "SELECT outrider.emit_bytes(%s, 'k', %s, %s)::text"


@pytest.fixture
def start_shop(postgres, database, kafka, topic):
    """start_shop(url) gives a relay that has only what `init` writes, and `spans.enabled`."""
    with contextlib.ExitStack() as stack:

        def start(url):
            starter = Starter(postgres, database, kafka, topic.replace("-", "_"))
            stack.callback(starter.close)
            kafka.create_topics(starter.name, partitions=1)
            starter.init("--with", "emit,inbox", "--payload-type", "bytea")
            with starter.file.open("a") as file:
                file.write("spans: {enabled: true}\n")
            starter.start(OTEL_EXPORTER_OTLP_ENDPOINT=url, OTEL_BSP_SCHEDULE_DELAY="20")
            return starter

        yield start


def test_one_trace_leads_from_emit_through_the_relay_to_the_inboxs_handler(
    start_shop, collector, consumer
):
    shop = start_shop(collector.url)
    shop.sql(EFFECTS)
    dsn, brokers = shop.cluster.dsn(shop.database), shop.kafka.bootstrap_servers
    # For this payload, the handler emits an answer with the context that it was given.
    ((placed,),) = shop.as_app(EMIT, "Placed", b"emit", json.dumps(CONTEXT))
    with InboxConsumer(dsn, brokers, shop.name, driver=service_driver(), library="libpq"):
        answer = consumer.read_until(shop.name, 2, 120)[1]
    assert answer.header("outrider.event_type") == b"Answered"
    assert {name: answer.header(name).decode() for name in CONTEXT} == CONTEXT
    assert collector.outcomes(2) == [(7, "child", None)] * 2
    ids = [span.attributes["messaging.message.id"] for span in collector.spans()]
    assert ids == [placed, answer.header("id").decode()]


@pytest.mark.full
@pytest.mark.skipif(not shutil.which("go"), reason="go is not installed")
def test_the_collectors_own_receiver_accepts_every_kind_of_span(start_shop):
    with contextlib.closing(RealCollector()) as collector:
        shop = start_shop(collector.url)
        many = f"{EMIT} FROM generate_series(1, 5000)"
        ids = [row[0] for row in shop.as_app(many, "Placed", b"p", json.dumps(CONTEXT))]
        ((refused,),) = shop.as_app(EMIT, "Placed", bytes(2_000_000), json.dumps(CONTEXT))
        wait_until(lambda: len(collector.spans()) >= 5_001, 120, "the spans", 0.5)
        shop.command("republish", "--id", ids[0])
        wait_until(lambda: len(collector.spans()) >= 5_002, 60, "the late span", 0.5)
        *direct, late = collector.spans()

    def attribute(span, name):
        (value,) = [pair["value"] for pair in span["attributes"] if pair["key"] == name]
        return value["stringValue"]

    _version, trace, parent, _flags = CONTEXT["traceparent"].split("-")
    assert sorted(attribute(span, "messaging.message.id") for span in direct) == sorted(
        [*ids, refused]
    )
    assert {(span["traceId"], span["parentSpanId"], span["traceState"]) for span in direct} == {
        (trace, parent, "shop=1")
    }
    (failed,) = [span for span in direct if span["status"].get("code") == 2]
    assert attribute(failed, "error.type") == "too_large"
    assert late["traceId"] != trace and late["links"][0]["traceId"] == trace
