#include "service/spans/otlp_messages.h"

#include <array>
#include <chrono>
#include <cstddef>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/version.h"
#include "service/spans/protobuf_wire.h"

namespace outrider {
namespace {

// Each struct is a message of opentelemetry-proto, with the fields that are used here.
struct OtlpRequest {
  static constexpr unsigned kResourceSpans = 1;
};
struct OtlpAnswer {
  static constexpr unsigned kPartialSuccess = 1;
};
struct OtlpPartialSuccess {
  static constexpr unsigned kRejectedSpans = 1;
};
struct OtlpResourceSpans {
  static constexpr unsigned kResource = 1, kScopeSpans = 2;
};
struct OtlpResource {
  static constexpr unsigned kAttributes = 1;
};
struct OtlpScopeSpans {
  static constexpr unsigned kScope = 1, kSpans = 2;
};
struct OtlpScope {
  static constexpr unsigned kName = 1, kVersion = 2;
};
struct OtlpSpan {
  static constexpr unsigned kTraceId = 1, kSpanId = 2, kTraceState = 3, kParentSpanId = 4,
                            kName = 5, kKind = 6, kStart = 7, kEnd = 8, kAttributes = 9,
                            kLinks = 13, kStatus = 15, kFlags = 16;
};
struct OtlpLink {
  static constexpr unsigned kTraceId = 1, kSpanId = 2, kTraceState = 3, kFlags = 6;
};
struct OtlpStatus {
  static constexpr unsigned kCode = 3;
};
struct OtlpKeyValue {
  static constexpr unsigned kKey = 1, kValue = 2;
};
struct OtlpValue {
  static constexpr unsigned kString = 1, kInteger = 3;
};

/// A send is no PRODUCER, because the record keeps the context that the application gave it.
constexpr std::uint64_t kClientKind = 3;
constexpr std::uint64_t kErrorStatus = 2;
// Above W3C's flags, these tell whether a span's parent, or a link's target, is in another process.
constexpr std::uint32_t kNotRemote = 0x100;
constexpr std::uint32_t kRemote = 0x300;
/// A request's bytes beside its spans, if the resource is small.
constexpr std::size_t kEnvelopeBytes = 1'024;

template <std::size_t kSize>
std::string_view bytes_of(const std::array<char, kSize>& id) {
  return {id.data(), id.size()};
}

std::uint64_t nanoseconds_of(WallTime time) {
  return static_cast<std::uint64_t>(std::chrono::nanoseconds(time.time_since_epoch()).count());
}

void put_attribute(ProtobufWriter& out, unsigned field, std::string_view name,
                   std::string_view text) {
  out.message(field, [&] {
    out.bytes(OtlpKeyValue::kKey, name);
    out.message(OtlpKeyValue::kValue, [&] { out.bytes(OtlpValue::kString, text); });
  });
}

void put_attribute(ProtobufWriter& out, unsigned field, std::string_view name,
                   std::uint64_t number) {
  out.message(field, [&] {
    out.bytes(OtlpKeyValue::kKey, name);
    out.message(OtlpKeyValue::kValue, [&] { out.varint(OtlpValue::kInteger, number); });
  });
}

void put_span_attributes(ProtobufWriter& out, const SpanOrigin& origin, const Span& span) {
  const auto put = [&out](std::string_view name, const auto& value) {
    put_attribute(out, OtlpSpan::kAttributes, name, value);
  };
  put("messaging.system.name", origin.messaging_system);
  put("messaging.operation.name", "send");
  put("messaging.operation.type", "send");
  if (!span.topic.empty()) put("messaging.destination.name", span.topic);
  if (!span.event_id.empty()) put("messaging.message.id", span.event_id);
  if (span.failure) {
    put("error.type", to_string(*span.failure));
  } else if (span.place.partition >= 0 && span.place.offset >= 0) {
    put("messaging.destination.partition.id", std::to_string(span.place.partition));
    put("kafka.offset", static_cast<std::uint64_t>(span.place.offset));
  }
  put("outrider.pipeline", origin.pipeline);
}

void put_lineage(ProtobufWriter& out, const Span& span) {
  const TraceParent& context = span.context;
  out.bytes(OtlpSpan::kTraceId, bytes_of(span.own_trace_id.value_or(context.trace_id)));
  out.bytes(OtlpSpan::kSpanId, bytes_of(span.id));
  if (span.own_trace_id) {
    out.fixed32(OtlpSpan::kFlags, TraceParent::kSampledFlag | kNotRemote);
  } else {
    out.bytes(OtlpSpan::kParentSpanId, bytes_of(context.span_id));
    if (!span.context_state.empty()) out.bytes(OtlpSpan::kTraceState, span.context_state);
    out.fixed32(OtlpSpan::kFlags, context.flags | kRemote);
  }
  out.message(OtlpSpan::kLinks, [&] {
    out.bytes(OtlpLink::kTraceId, bytes_of(context.trace_id));
    out.bytes(OtlpLink::kSpanId, bytes_of(context.span_id));
    if (!span.context_state.empty()) out.bytes(OtlpLink::kTraceState, span.context_state);
    out.fixed32(OtlpLink::kFlags, context.flags | kRemote);
  });
}

}  // namespace

void append_otlp_span(std::string& spans, const SpanOrigin& origin, const Span& span) {
  ProtobufWriter out(spans);
  out.message(OtlpScopeSpans::kSpans, [&] {
    put_lineage(out, span);
    out.bytes(OtlpSpan::kName, span.topic.empty() ? "send" : "send " + span.topic);
    out.varint(OtlpSpan::kKind, kClientKind);
    out.fixed64(OtlpSpan::kStart, nanoseconds_of(span.start));
    out.fixed64(OtlpSpan::kEnd, nanoseconds_of(span.end));
    put_span_attributes(out, origin, span);
    // The status has no text, because a receiver's error may quote the payload.
    if (span.failure) {
      out.message(OtlpSpan::kStatus, [&] { out.varint(OtlpStatus::kCode, kErrorStatus); });
    }
  });
}

std::string make_otlp_request(const ResourceAttributes& resource, std::string_view spans) {
  std::string body;
  body.reserve(spans.size() + kEnvelopeBytes);
  ProtobufWriter out(body);
  out.message(OtlpRequest::kResourceSpans, [&] {
    out.message(OtlpResourceSpans::kResource, [&] {
      for (const auto& attribute : resource) {
        put_attribute(out, OtlpResource::kAttributes, attribute.first, attribute.second);
      }
    });
    out.message(OtlpResourceSpans::kScopeSpans, [&] {
      out.message(OtlpScopeSpans::kScope, [&] {
        out.bytes(OtlpScope::kName, "outrider");
        out.bytes(OtlpScope::kVersion, kVersion);
      });
      body += spans;
    });
  });
  return body;
}

std::uint64_t rejected_otlp_spans(std::string_view answer) {
  // Some collectors answer in JSON, which has a 64-bit number as a string, under either spelling.
  if (const std::optional<JsonDom> json = JsonDom::parse(answer)) {
    const JsonDom part =
        (*json)[json->has("partialSuccess") ? "partialSuccess" : "partial_success"];
    const JsonDom count = part[part.has("rejectedSpans") ? "rejectedSpans" : "rejected_spans"];
    return parse_number<std::uint64_t>(count.text()).value_or(0);
  }
  const auto partial = find_protobuf_bytes(answer, OtlpAnswer::kPartialSuccess);
  return find_protobuf_varint(partial.value_or(""), OtlpPartialSuccess::kRejectedSpans).value_or(0);
}

}  // namespace outrider
