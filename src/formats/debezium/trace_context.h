// TraceContext: the context of a trace that the application left in a column of its row.
//
// Debezium sends it on as headers when OpenTelemetry runs in its Java process, with a span of its
// own in between. Outrider makes no spans: the consumer's becomes the child of the application's.
// Owns the headers' values, until the next row. Thread: loop. Errors: none; what is no context of
// the W3C's form is not sent.
#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "formats/debezium/connect/connect_header.h"

namespace outrider {

class TraceContext {
 public:
  /// `text` is a JSON object, or else has lines as Java's properties: traceparent=00-…-01.
  void put_headers(std::string_view text, bool is_json, std::vector<ConnectHeader>& headers);

 private:
  std::array<ConnectValue, 3> values_;
};

}  // namespace outrider
