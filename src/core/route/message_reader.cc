#include "core/route/message_reader.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <span>
#include <utility>

#include "base/utf8.h"
#include "core/route/json_members.h"
#include "core/route/role_names.h"

namespace outrider {
namespace {

void take(MessageReader::Member& member, std::span<const std::string_view> names,
          std::string_view key, std::optional<std::string_view> text) {
  const auto name = std::find(names.begin(), names.end(), key);
  const auto rank = static_cast<std::size_t>(name - names.begin());
  if (name != names.end() && (!member.present || rank <= member.rank)) {
    member = {text, true, rank};
  }
}

}  // namespace

Result<> MessageReader::read(std::string_view content) {
  std::vector<RecordHeader> headers = std::move(parts_.headers);
  headers.clear();
  parts_ = Parts{};
  parts_.headers = std::move(headers);
  in_headers_ = false;
  content_ = content;
  // PostgreSQL converts no logical message, so text arrives in the database's encoding.
  if (!is_utf8(content)) {
    return fail(ErrorKind::poison, "is not UTF-8",
                "pass convert_to(…, 'UTF8') to pg_logical_emit_message(), or use "
                "outrider.emit_message(), which outrider init --apply --only messages upgrades");
  }
  if (const auto error = read_json_object(content, scratch_, *this)) {
    return fail(
        ErrorKind::poison,
        "is not a valid JSON object, at byte " + std::to_string(error->at) + ": " + error->why,
        "send events with outrider.emit_message(), or the JSON that docs/reference/records.md "
        "describes");
  }
  if (parts_.annotates && (parts_.id.present || parts_.payload.present)) {
    return fail(ErrorKind::poison, "is an event and has a member \"annotate\"",
                "send annotations as a message of their own, by outrider.annotate()");
  }
  return {};
}

bool MessageReader::owns(std::string_view part) const {
  const std::less<> before;
  return !before(part.data(), scratch_.data()) &&
         before(part.data(), scratch_.data() + scratch_.size());
}

bool MessageReader::begin_headers(std::string_view key) {
  if (key != "headers" && key != "annotate") {
    return false;
  }
  parts_.annotates = parts_.annotates || key == "annotate";
  parts_.headers.clear();
  return true;
}

bool MessageReader::enter(std::string_view key, JsonKind kind) {
  if (in_headers_ || kind != JsonKind::object) {
    return false;
  }
  in_headers_ = begin_headers(key);
  return in_headers_;
}

bool MessageReader::leave(JsonKind /*kind*/, unsigned /*size*/) {
  in_headers_ = false;
  return true;
}

bool MessageReader::value(std::string_view key, const JsonValue& value) {
  const auto text = value.kind == JsonKind::null ? std::nullopt : std::optional(value.text);
  if (value.is_nested() && is_large(value.text)) {
    // It is a view of the message, so its parsed copy is not needed.
    const auto at = static_cast<std::size_t>(value.text.data() - content_.data());
    discard_if_large({scratch_.data() + at, value.text.size()});
  }
  if (in_headers_) {
    parts_.headers.push_back({key, text});
    return true;
  }
  if (begin_headers(key)) {
    const std::string_view map = text.value_or("");
    return map.empty() || map == "{}" || map == "null" || is_empty_map(map) ||
           refuse("an object is expected");
  }
  take(parts_.id, kIdNames, key, text);
  take(parts_.event_type, kEventTypeNames, key, text);
  take(parts_.aggregate_type, kAggregateTypeNames, key, text);
  take(parts_.aggregate_id, kAggregateIdNames, key, text);
  take(parts_.payload, kPayloadNames, key, text);
  if (key == route_by_) {
    parts_.routed = {text, true, 0};
  }
  return true;
}

}  // namespace outrider
