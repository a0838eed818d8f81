#include "formats/debezium/trace_context.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "base/java_properties.h"
#include "formats/debezium/connect/json_document.h"

namespace outrider {
namespace {

/// "00-TRACE-SPAN-FLAGS" in lower-case hex digits (W3C Trace Context, section 3.2).
bool is_traceparent(std::string_view text) {
  constexpr std::string_view kForm = "00-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  return std::equal(text.begin(), text.end(), kForm.begin(), kForm.end(), [](char c, char form) {
    return form == 'x' ? (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') : c == form;
  });
}

std::vector<std::pair<std::string, std::string>> json_strings(std::string_view text) {
  const JsonNode document = read_json_document(text).value_or(JsonNode());
  std::vector<std::pair<std::string, std::string>> strings;
  for (const auto& [name, value] : document.members) {
    if (value.kind == JsonNode::Kind::string) strings.emplace_back(name, value.text);
  }
  return strings;
}

}  // namespace

void TraceContext::put_headers(std::string_view text, bool is_json,
                               std::vector<ConnectHeader>& headers) {
  static const auto kText = std::make_shared<const ConnectSchema>();
  constexpr std::array<std::string_view, 3> kNames = {"traceparent", "tracestate", "baggage"};
  const auto properties = is_json ? json_strings(text) : parse_java_properties(text);
  if (!properties) return;
  for (std::size_t i = 0; i < kNames.size(); ++i) {
    const auto found = std::find_if(properties->rbegin(), properties->rend(),
                                    [&](const auto& each) { return each.first == kNames[i]; });
    if (found == properties->rend()) {
      if (i == 0) return;
      continue;
    }
    if (i == 0 && !is_traceparent(found->second)) return;
    values_[i].data = found->second;
    headers.push_back({kNames[i], {kText, &values_[i]}});
  }
}

}  // namespace outrider
