#include "formats/debezium/trace_context.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/java_properties.h"
#include "base/json_prefix.h"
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

constexpr std::array<std::string_view, 3> kTraceNames = {"traceparent", "tracestate", "baggage"};

/// Keeps the last text of each of those names and nothing else, so that a column of many short
/// entries takes no more memory than its own size.
class TraceEntries final : public JsonHandler {
 public:
  bool read(std::string_view text, bool is_json) {
    if (is_json) return !read_json_prefix(text, static_cast<int>(kJsonNestingMax), *this);
    return visit_java_properties(text, [this](const auto& key, const auto& entry) {
      value(key, {JsonKind::string, entry});
    });
  }

  bool enter(std::string_view /*key*/, JsonKind /*kind*/) override {
    return !std::exchange(has_root_, true);
  }

  bool value(std::string_view key, const JsonValue& value) override {
    for (std::size_t i = 0; i < kTraceNames.size(); ++i) {
      if (key != kTraceNames[i]) continue;
      texts[i].reset();
      if (value.kind == JsonKind::string) texts[i].emplace(value.text);
    }
    return true;
  }

  std::array<std::optional<std::string>, kTraceNames.size()> texts;

 private:
  bool has_root_ = false;
};

}  // namespace

void TraceContext::put_headers(std::string_view text, bool is_json,
                               std::vector<ConnectHeader>& headers) {
  static const auto kText = std::make_shared<const ConnectSchema>();
  TraceEntries entries;
  if (!entries.read(text, is_json) || !is_traceparent(entries.texts.front().value_or(""))) return;
  for (std::size_t i = 0; i < kTraceNames.size(); ++i) {
    if (!entries.texts[i]) continue;
    values_[i].data = std::move(*entries.texts[i]);
    headers.push_back({kTraceNames[i], {kText, &values_[i]}});
  }
}

}  // namespace outrider
