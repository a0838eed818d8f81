#include "core/route/trace_headers.h"

#include <algorithm>
#include <cstddef>
#include <span>

#include "base/java_properties.h"
#include "base/json.h"

namespace outrider {
namespace {

// "00-<32>-<16>-<2>", all lower-case hexadecimal; a later version may go on after another "-".
constexpr std::size_t kParentBytes = 55;
constexpr std::size_t kTraceAt = 3;
constexpr std::size_t kSpanAt = 36;
constexpr std::size_t kFlagsAt = 53;
constexpr unsigned kNotLowerHex = 16;

/// A table spares the branches that the digits and letters of random ids would mispredict.
constexpr auto kLowerHexValues = [] {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<std::uint8_t, 256> values{};
  values.fill(kNotLowerHex);
  for (std::size_t i = 0; i < kDigits.size(); ++i) {
    values[static_cast<unsigned char>(kDigits[i])] = static_cast<std::uint8_t>(i);
  }
  return values;
}();

/// Fills `bytes` from the start of `digits`. Returns false unless those are lower-case hexadecimal.
bool read_lower_hex(std::string_view digits, std::span<char> bytes) {
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const unsigned high = kLowerHexValues[static_cast<unsigned char>(digits[2 * i])];
    const unsigned low = kLowerHexValues[static_cast<unsigned char>(digits[2 * i + 1])];
    if (high == kNotLowerHex || low == kNotLowerHex) return false;
    bytes[i] = static_cast<char>(high << 4U | low);
  }
  return true;
}

bool is_zero(std::span<const char> bytes) {
  return std::ranges::all_of(bytes, [](char byte) { return byte == 0; });
}

bool is_traceparent(std::string_view text) { return TraceParent::parse(text).has_value(); }

void take_trace_entry(TraceHeaders& trace, std::string_view key, std::string_view value) {
  if (key == "traceparent" && is_traceparent(value)) {
    trace.parent = value;
  } else if (key == "tracestate") {
    trace.state = value;
  } else if (key == "baggage") {
    trace.baggage = value;
  }
}

/// Builds no tree, which would take many times the size of a text of short members.
class TraceMembers final : public JsonHandler {
 public:
  explicit TraceMembers(TraceHeaders& trace) : trace_(trace) {}

  bool value(std::string_view key, const JsonValue& value) override {
    if (!value.is_nested()) take_trace_entry(trace_, key, value.text);
    return true;
  }

 private:
  TraceHeaders& trace_;
};

}  // namespace

std::optional<TraceParent> TraceParent::parse(std::string_view text) {
  if (text.size() < kParentBytes || text[kTraceAt - 1] != '-' || text[kSpanAt - 1] != '-' ||
      text[kFlagsAt - 1] != '-') {
    return std::nullopt;
  }
  const bool ends =
      text.size() == kParentBytes || (!text.starts_with("00") && text[kParentBytes] == '-');
  TraceParent parent;
  std::array<char, 1> version{};
  std::array<char, 1> flags{};
  const bool valid = ends && read_lower_hex(text, version) && !text.starts_with("ff") &&
                     read_lower_hex(text.substr(kTraceAt), parent.trace_id) &&
                     read_lower_hex(text.substr(kSpanAt), parent.span_id) &&
                     read_lower_hex(text.substr(kFlagsAt), flags);
  if (!valid || is_zero(parent.trace_id) || is_zero(parent.span_id)) return std::nullopt;
  parent.flags = static_cast<std::uint8_t>(flags[0]);
  return parent;
}

void TraceHeaders::read(std::string_view text) {
  parent.clear();
  state.clear();
  baggage.clear();
  if (is_traceparent(text)) {
    parent = text;
    return;
  }
  std::string scratch;
  TraceMembers members(*this);
  if (read_json_object(text, scratch, members)) {
    *this = {};
    const bool is_valid = visit_java_properties(text, [this](const auto& key, const auto& value) {
      take_trace_entry(*this, key, value);
    });
    if (!is_valid) parent.clear();
  }
  if (parent.empty()) {
    state.clear();
    baggage.clear();
  }
}

}  // namespace outrider
