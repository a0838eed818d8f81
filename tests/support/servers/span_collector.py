"""An OTLP endpoint on loopback, which reads spans with OpenTelemetry's own Protobuf classes.

It is a WebhookReceiver, so a test scripts its answers and faults in the same way.
"""

import dataclasses
import importlib
import sys

from support.cleanup import wait_until
from support.downloads.fetch import python_with
from support.servers.webhook_receiver import WebhookReceiver

_READER = "opentelemetry-proto==1.38.0\nprotobuf==6.33.0\n"
CLIENT_KIND, ERROR_STATUS = 3, 2


def fetch():
    """The folder that holds the reader."""
    (folder,) = python_with("otlp/reader", _READER).parent.parent.glob("lib/python*/site-packages")
    return str(folder)


def messages():
    """The module with the request and the response of OTLP's trace service."""
    if (folder := fetch()) not in sys.path:
        sys.path.insert(0, folder)
    return importlib.import_module("opentelemetry.proto.collector.trace.v1.trace_service_pb2")


def traceparent(number, flags="01"):
    """A context whose trace and span are both named after the number, which is at least 1."""
    return f"00-{number:032x}-{number:016x}-{flags}"


def _attributes(pairs):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in pairs}


@dataclasses.dataclass(frozen=True)
class Span:
    message: object  # As the reader gives it.
    attributes: dict
    resource: dict

    @property
    def number(self):
        """That of the traceparent() to which the span links."""
        (link,) = self.message.links
        assert int.from_bytes(link.trace_id) == int.from_bytes(link.span_id)
        return int.from_bytes(link.trace_id)

    @property
    def lineage(self):
        """ "child" of the event's context, or "root" of a trace of its own."""
        span, (link,) = self.message, self.message.links
        assert len(span.trace_id) == 16 and len(span.span_id) == 8 and span.span_id != link.span_id
        if span.trace_id == link.trace_id and span.parent_span_id == link.span_id:
            return "child"
        assert span.trace_id != link.trace_id and not span.parent_span_id
        return "root"

    @property
    def error(self):
        assert (self.message.status.code == ERROR_STATUS) == ("error.type" in self.attributes)
        return self.attributes.get("error.type")

    @property
    def times(self):
        return self.message.start_time_unix_nano / 1e9, self.message.end_time_unix_nano / 1e9


def spans_in(body):
    request = messages().ExportTraceServiceRequest.FromString(body)
    size = request.ByteSize()
    request.DiscardUnknownFields()
    assert request.ByteSize() == size == len(body), "the request has fields that OTLP lacks"
    return [
        Span(span, _attributes(span.attributes), _attributes(of_process.resource.attributes))
        for of_process in request.resource_spans
        for of_scope in of_process.scope_spans
        for span in of_scope.spans
    ]


class SpanCollector(WebhookReceiver):
    def relay_options(self, **variables):
        """The arguments of a Relay or a rig that send its spans here, without delay."""
        usual = {"OTEL_EXPORTER_OTLP_ENDPOINT": self.url, "OTEL_BSP_SCHEDULE_DELAY": "20"}
        return {"config": {"spans": {"enabled": True}}, "env": usual | variables}

    def spans(self, count=0):
        """The spans of the requests that it has accepted, once there are at least so many."""

        def accepted():
            bodies = [request.body for request in self.requests if request.answer.accepts]
            return [span for body in bodies for span in spans_in(body)]

        wait_until(lambda: len(accepted()) >= count, 60, f"{count} spans")
        return accepted()

    def outcomes(self, count):
        """(number, lineage, error) of each span, by the number and then by the time."""
        spans = sorted(self.spans(count), key=lambda span: (span.number, span.times[1]))
        return [(span.number, span.lineage, span.error) for span in spans]
