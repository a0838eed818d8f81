// The messages of OTLP's trace service in Protobuf: a span, a request, and the answer to it.
//
// Names and values follow OpenTelemetry's conventions for messaging (docs/guides/spans.md). The
// numbers of the fields are those of opentelemetry-proto, version 1. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "service/spans/span.h"

namespace outrider {

/// Describes the process that makes the spans. Names and values are valid UTF-8.
using ResourceAttributes = std::map<std::string, std::string>;

/// Adds one span to the encoded spans of a request.
void append_otlp_span(std::string& spans, const SpanOrigin& origin, const Span& span);

/// Returns the body of a request with those spans.
std::string make_otlp_request(const ResourceAttributes& resource, std::string_view spans);

/// How many spans the answer to a successful request rejects all the same. Takes any bytes.
std::uint64_t rejected_otlp_spans(std::string_view answer);

}  // namespace outrider
