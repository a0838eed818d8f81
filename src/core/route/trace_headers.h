// TraceHeaders: the W3C trace context that an application left with its event.
//
// Either a traceparent itself, or entries `traceparent`, `tracestate` and `baggage` in a JSON
// object or in the properties text of Debezium's outbox libraries. What is no valid traceparent is
// no trace: an event is never refused for it. Owns the text it found. Source: W3C Trace Context,
// 3.2 and 3.3.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// The fields of a valid traceparent.
struct TraceParent {
  static constexpr std::uint8_t kSampledFlag = 1;

  static std::optional<TraceParent> parse(std::string_view text);
  bool is_sampled() const { return (flags & kSampledFlag) != 0; }

  std::array<char, 16> trace_id{};
  std::array<char, 8> span_id{};
  std::uint8_t flags = 0;
};

struct TraceHeaders {
  std::string parent;  ///< Empty: there is none.
  std::string state;   ///< Empty: there is none; never without a parent.
  std::string baggage;  ///< The same.

  void read(std::string_view text);
};

}  // namespace outrider
