#include "core/route/trace_headers.h"

#include <cstddef>

#include "base/java_properties.h"
#include "base/json.h"

namespace outrider {
namespace {

// "00-<32>-<16>-<2>", all lower-case hexadecimal; a later version may go on after another "-".
constexpr std::size_t kParentBytes = 55;
constexpr std::size_t kTraceAt = 3;
constexpr std::size_t kTraceBytes = 32;
constexpr std::size_t kSpanAt = 36;
constexpr std::size_t kSpanBytes = 16;
constexpr std::size_t kFlagsAt = 53;

bool is_hex(std::string_view text) {
  return text.find_first_not_of("0123456789abcdef") == text.npos;
}

bool is_zero(std::string_view text) { return text.find_first_not_of('0') == text.npos; }

bool is_traceparent(std::string_view text) {
  if (text.size() < kParentBytes || text[kTraceAt - 1] != '-' || text[kSpanAt - 1] != '-' ||
      text[kFlagsAt - 1] != '-') {
    return false;
  }
  const std::string_view version = text.substr(0, 2);
  const std::string_view trace = text.substr(kTraceAt, kTraceBytes);
  const std::string_view span = text.substr(kSpanAt, kSpanBytes);
  const bool ends = text.size() == kParentBytes || (version != "00" && text[kParentBytes] == '-');
  return ends && is_hex(version) && version != "ff" && is_hex(trace) && !is_zero(trace) &&
         is_hex(span) && !is_zero(span) && is_hex(text.substr(kFlagsAt, 2));
}

}  // namespace

void TraceHeaders::read(std::string_view text) {
  parent.clear();
  state.clear();
  if (is_traceparent(text)) {
    parent = text;
    return;
  }
  if (const auto json = JsonDom::parse(text)) {
    const std::string found = (*json)["traceparent"].text();
    if (!is_traceparent(found)) return;
    parent = found;
    state = (*json)["tracestate"].text();
    return;
  }
  const auto entries = parse_java_properties(text);
  if (!entries) {
    return;
  }
  for (const auto& [key, value] : *entries) {
    if (key == "traceparent" && is_traceparent(value)) {
      parent = value;
    } else if (key == "tracestate") {
      state = value;
    }
  }
  if (parent.empty()) {
    state.clear();
  }
}

}  // namespace outrider
