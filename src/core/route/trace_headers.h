// TraceHeaders: the W3C trace context that an application left with its event.
//
// Either a traceparent itself, or entries `traceparent` and `tracestate` in a JSON object or in the
// properties text of Debezium's outbox libraries. What is no valid traceparent is no trace:
// an event is never refused for it. Owns the text it found. Source: W3C Trace Context, 3.2 and 3.3.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

struct TraceHeaders {
  std::string parent;  ///< Empty: there is none.
  std::string state;   ///< Empty: there is none; never without a parent.

  void read(std::string_view text);
};

}  // namespace outrider
