// Any bytes as each of OpenTelemetry's variables, as an event's headers and as a collector's
// answer.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/hex.h"
#include "base/text.h"
#include "base/utf8.h"
#include "service/spans/export_settings.h"
#include "service/spans/otlp_messages.h"
#include "service/spans/protobuf_wire.h"
#include "service/spans/span_tracer.h"

namespace outrider {
namespace {

void read_as_variable(const std::string& name, const std::string& value) {
  const auto read = [&](const std::string& asked) { return asked == name ? value : ""; };
  const Result<ExportChoice> choice = choose_export({.enabled = true, .endpoint = {}}, read);
  if (!choice || !choice->settings) return;
  const ExportSettings& settings = *choice->settings;
  const std::vector<std::string_view> lines = split_at(settings.headers, '\n');
  OUTRIDER_CHECK(std::ranges::all_of(lines, is_header_text), "a header is one line of ASCII");
  OUTRIDER_CHECK(lines.size() <= split_at(value, ',').size() + 3, "an entry gives one header");
  OUTRIDER_CHECK(settings.origin.find('@') == std::string::npos, "the origin has no password");
  OUTRIDER_CHECK(settings.batch_spans_max >= 1 && settings.batch_timeout.count() >= 1,
                 "limits are positive");
  for (const auto& attribute : settings.resource) {
    OUTRIDER_CHECK(is_utf8(attribute.first) && is_utf8(attribute.second), "attributes are UTF-8");
  }
}

void check_span(const SpanOrigin& origin, const Span& span) {
  OUTRIDER_CHECK(is_utf8(span.event_id) && is_utf8(span.topic) && is_utf8(span.context_state),
                 "a span's texts are UTF-8");
  std::string encoded;
  append_otlp_span(encoded, origin, span);
  constexpr unsigned kSpans = 2;
  constexpr unsigned kName = 5;
  const auto name = find_protobuf_bytes(find_protobuf_bytes(encoded, kSpans).value_or(""), kName);
  OUTRIDER_CHECK(name && name->ends_with(span.topic), "a span can be read back");
}

void read_as_event(const std::string& text) {
  if (const auto parent = TraceParent::parse(text)) {
    OUTRIDER_CHECK(to_hex({parent->trace_id.data(), parent->trace_id.size()}) == text.substr(3, 32),
                   "a trace id is read as it is written");
  }
  SpanTracer tracer(PipelineConfig{}, check_span);
  const std::vector<RecordHeader> headers = {
      {"traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
      {"tracestate", text}};
  tracer.taken(1, {text, text, headers, WallTime{}}, WallTime{});
  tracer.settled(1, {}, WallTime{});
}

}  // namespace
}  // namespace outrider

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  for (const char* name :
       {"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TIMEOUT",
        "OTEL_BSP_MAX_QUEUE_SIZE", "OTEL_RESOURCE_ATTRIBUTES", "OTEL_SERVICE_NAME",
        "OTEL_TRACES_EXPORTER", "OTEL_TRACES_SAMPLER"}) {
    outrider::read_as_variable(name, text);
  }
  outrider::read_as_event(text);
  static_cast<void>(outrider::rejected_otlp_spans(text));
  return 0;
}
