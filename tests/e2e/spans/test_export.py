"""How spans reach the collector, and that no fault of the collector reaches an event."""

import ssl
import subprocess

import pytest

from support.cleanup import TIME_SCALE, wait_until
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, binary, check_config, environment
from support.rigs.traced_rows import HEADERS, write_traced
from support.servers.certificates import Authority
from support.servers.login_endpoints import server_tls
from support.servers.span_collector import SpanCollector, messages, spans_in
from support.servers.webhook_receiver import Answer

AN_HOUR = "3600000"
MANY = """INSERT INTO outbox (payload, headers) SELECT i, jsonb_build_object('traceparent',
  concat_ws('-', '00', lpad(to_hex(i), 32, '0'), lpad(to_hex(i), 16, '0'), '01'))
  FROM generate_series(%s, %s) AS i"""


def counts(r):
    """The relay's count of spans for each fate that any has met."""
    found = {
        name.removeprefix("outbox_spans_").removesuffix("_total"): value
        for name, value in r.relay.metrics().items()
        if name.startswith("outbox_spans_") and value
    }
    return {name.split('"')[1] if "{" in name else name: value for name, value in found.items()}


def reach(r, **wanted):
    wait_until(lambda: counts(r) == wanted, 30, f"the counts of spans to be {wanted}")


@pytest.mark.alone  # A relay that stops gives the collector only one second.
def test_each_event_of_a_backlog_has_one_span_and_the_last_leave_at_the_stop(rig, collector):
    r = rig(HEADERS, **collector.relay_options(OTEL_BSP_SCHEDULE_DELAY=AN_HOUR)).start()
    r.sql(MANY, (1, 5_000))
    reach(r, exported=4_096, queued=904)
    assert r.relay.stop() == EXIT_OK
    spans = collector.spans(5_000)
    assert sorted(span.number for span in spans) == list(range(1, 5_001))
    assert len({span.message.span_id for span in spans}) == 5_000


@pytest.mark.parametrize("fault", ["hangs", "is_down"])
def test_a_failed_collector_delays_no_event_and_no_stop(rig, collector, fault):
    patient = {"OTEL_EXPORTER_OTLP_TIMEOUT": AN_HOUR, "OTEL_BSP_EXPORT_TIMEOUT": AN_HOUR}
    collector.script = lambda _request: Answer(fault="hang")
    if fault == "is_down":
        collector.stop()
    r = rig(HEADERS, **collector.relay_options(OTEL_BSP_MAX_QUEUE_SIZE="100", **patient)).start()
    # The relay would wait an hour for the collector, so all of this shows that it does not.
    for first in (1, 1_001):
        r.sql(MANY, (first, first + 999))
        r.expect(range(1, first + 1_000))
        r.wait_confirmed()
        reach(r, queued=100, queue_full=first + 899)
        wait_until(
            lambda: collector.requests or "takes no spans" in r.relay.log_text(), 30, "a try"
        )
    assert r.relay.ready() and "queue of spans is full" in r.relay.log_text()
    assert r.relay.stop(timeout_s=15) == EXIT_OK
    assert "spans=100" in r.relay.log_text()


def test_a_batch_is_given_up_in_time_and_later_spans_arrive(rig, collector):
    def hang_on_the_first_span(request):
        return Answer(fault="hang") if spans_in(request.body)[0].number == 1 else 200

    messages()  # The script must not wait for the reader's download.
    collector.script = hang_on_the_first_span
    # The later span has to arrive within this time too.
    limit_ms = str(round(3_000 * TIME_SCALE))
    limits = {"OTEL_BSP_EXPORT_TIMEOUT": limit_ms, "OTEL_EXPORTER_OTLP_TIMEOUT": AN_HOUR}
    r = rig(HEADERS, **collector.relay_options(**limits)).start()
    write_traced(r, 1)
    reach(r, unreachable=1)
    write_traced(r, 2)
    reach(r, unreachable=1, exported=1)
    assert collector.outcomes(1) == [(2, "child", None)]


def test_the_exporters_timeout_covers_all_attempts_together(rig, collector):
    collector.script = lambda _request: 503
    limits = {"OTEL_EXPORTER_OTLP_TIMEOUT": "2000", "OTEL_BSP_EXPORT_TIMEOUT": AN_HOUR}
    r = rig(HEADERS, **collector.relay_options(**limits)).start()
    write_traced(r, 1)
    reach(r, unreachable=1)


def test_a_request_timeout_of_the_collector_is_retried(rig, collector):
    answers = iter([408, 200])
    collector.script = lambda _request: next(answers)
    r = rig(HEADERS, **collector.relay_options()).start()
    write_traced(r, 1)
    reach(r, exported=1)


def test_spans_that_an_answer_in_json_rejects_are_counted(rig, collector):
    bodies = [
        b'{"partialSuccess": {"rejectedSpans": "1"}}',
        b'\n{"partial_success": {"rejected_spans": 1}}',
        b'{"partialSuccess": {}}',
    ]
    answers = iter(bodies)
    collector.script = lambda _request: Answer(200, next(answers))
    r = rig(HEADERS, **collector.relay_options(OTEL_BSP_MAX_EXPORT_BATCH_SIZE="1")).start()
    r.sql(MANY, (1, 3))
    reach(r, exported=1, rejected=2)


def test_the_sampler_always_off_turns_spans_off(rig, collector):
    r = rig(HEADERS, **collector.relay_options(OTEL_TRACES_SAMPLER="always_off")).start()
    write_traced(r, 1)
    r.wait_confirmed()
    assert r.relay.stop() == EXIT_OK
    assert not collector.requests and "OTEL_TRACES_SAMPLER" in r.relay.log_text()


def test_a_ratio_samples_by_the_trace_id(rig, collector):
    sampler = {"OTEL_TRACES_SAMPLER": "traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0.25"}
    r = rig(HEADERS, **collector.relay_options(**sampler)).start()
    threshold = 3 << 54
    for number in (1, threshold - 1, threshold):
        write_traced(r, number)
    assert [span.number for span in collector.spans(1)] == [threshold]


def test_check_config_finds_a_missing_certificate_file(rig, collector):
    r = rig(HEADERS, **collector.relay_options())
    checked = subprocess.run(
        [binary(), "check-config", "-c", r.relay.config_path],
        env=environment() | {"OTEL_EXPORTER_OTLP_CERTIFICATE": r.relay.directory + "/missing.pem"},
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )
    assert checked.returncode == EXIT_CONFIGURATION
    assert "OTEL_EXPORTER_OTLP_CERTIFICATE names a file that cannot be read" in checked.stderr


def test_only_what_otlp_calls_retryable_is_sent_again(rig, collector):
    partial = messages().ExportTraceServiceResponse()
    partial.partial_success.rejected_spans = 2
    answers = iter(
        [Answer(429, retry_after=2), Answer(fault="close"), 200, 400, 500]
        + [Answer(200, partial.SerializeToString())]
    )
    collector.script = lambda _request: next(answers)
    batches = {"OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "3", "OTEL_BSP_SCHEDULE_DELAY": AN_HOUR}
    batches["OTEL_EXPORTER_OTLP_TIMEOUT"] = AN_HOUR
    r = rig(HEADERS, **collector.relay_options(**batches)).start()
    r.sql(MANY, (1, 3))
    reach(r, exported=3)
    r.sql(MANY, (4, 12))
    reach(r, exported=4, rejected=8)
    first, second, third, *others = collector.requests
    assert first.body == second.body == third.body and second.arrived - first.arrived >= 1.9
    assert sorted(span.number for each in others for span in spans_in(each.body)) == [*range(4, 13)]


def test_headers_and_certificates_are_used_and_no_secret_is_logged(rig):
    authority = Authority()
    tls = server_tls(authority, "127.0.0.1")
    tls.load_verify_locations(authority.path)
    tls.verify_mode = ssl.CERT_REQUIRED
    certificate, key = authority.issue("relay")
    with SpanCollector(lambda request: Answer(401, repr(request.lines).encode()), tls) as collector:
        options = collector.relay_options(
            OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=f"{collector.url}/hush",
            OTEL_EXPORTER_OTLP_HEADERS="Authorization=Bearer%20hush",
            OTEL_EXPORTER_OTLP_CERTIFICATE=authority.path,
            OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE=certificate,
            OTEL_EXPORTER_OTLP_CLIENT_KEY=key,
        )
        r = rig(HEADERS, log_level="debug", **options).start()
        write_traced(r, 1)
        reach(r, rejected=1)
        (request,) = collector.requests
    assert (request.path, request.headers["authorization"]) == ("/hush", "Bearer hush")
    assert request.certificate is not None
    assert "OTEL_EXPORTER_OTLP_HEADERS" in r.relay.log_text() and "hush" not in r.relay.log_text()


def test_grpc_is_refused_unless_the_file_names_an_endpoint(rig, collector):
    r = rig(HEADERS, **collector.relay_options(OTEL_EXPORTER_OTLP_PROTOCOL="grpc"))
    assert r.start(wait_ready=False).relay.wait() == EXIT_CONFIGURATION
    assert "spans.endpoint" in r.relay.log_text()
    r.relay.config["spans"]["endpoint"] = "collector:4318"
    checked = check_config(r.relay.config)
    assert checked.returncode == EXIT_CONFIGURATION and "spans.endpoint" in checked.stderr
    r.relay.config["spans"]["endpoint"] = f"{collector.url}/own"
    r.relay.write_config()
    write_traced(r.start(), 1)
    collector.spans(1)
    assert collector.requests[0].path == "/own"
