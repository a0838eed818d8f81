// Span is one event's way through the relay, as far as a trace may show it.
//
// It has no place for the event's key or payload. Its texts are valid UTF-8. Plain data.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "base/clock.h"
#include "core/model/dead_letter.h"
#include "core/ports/sink.h"
#include "core/route/trace_headers.h"

namespace outrider {

struct Span {
  /// The context that the event carries. The span always links to it.
  TraceParent context;
  std::string context_state;  ///< Its tracestate.
  /// Set for a late send, which begins a trace of its own. Otherwise the context is the parent.
  std::optional<std::array<char, 16>> own_trace_id;
  std::array<char, 8> id{};
  WallTime start{};
  WallTime end{};
  std::string event_id;
  std::string topic;  ///< Empty if the row could not be mapped.
  BrokerPlace place;
  std::optional<DeadLetterReason> failure;
};

/// What all spans of a pipeline share.
struct SpanOrigin {
  std::string pipeline;
  std::string messaging_system;
};

}  // namespace outrider
