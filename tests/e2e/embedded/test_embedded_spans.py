"""The embedded relay exports spans as the daemon does, by its service's variables."""

import json

from support.servers.span_collector import SpanCollector, traceparent

INSERT = """INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, headers)
  VALUES ('a', 'k', 'Placed', '1', %s)"""


def test_a_handlers_event_has_a_span_that_leaves_at_the_stop(make_site):
    with SpanCollector() as collector:
        site = make_site()
        options = collector.relay_options(
            OTEL_SERVICE_NAME="shop", OTEL_BSP_SCHEDULE_DELAY="3600000"
        )
        site.threads.update(options["env"])
        site.relay.config |= options["config"]
        site.start().sql(INSERT, json.dumps({"traceparent": traceparent(1)}))
        site.call_with(1)
        assert site.relay.stop() == 0
        (span,) = collector.spans(1)
    assert (span.number, span.lineage, span.error) == (1, "child", None)
    assert (span.attributes["messaging.system.name"], span.resource["service.name"]) == (
        "handler",
        "shop",
    )
