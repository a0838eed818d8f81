#include "core/route/json_members.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/large_buffers.h"
#include "base/text.h"

namespace outrider {

bool is_empty_map(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  // Maps that were encoded twice, PHP's serialize(), and the YAML of Rails' serialize.
  constexpr std::array<std::string_view, 8> kSpellings = {
      R"("")", R"("{}")", R"("[]")", R"("null")", "a:0:{}", "N;", "--- {}", "--- []"};
  text = trim(text, kSpace);
  // PHP and Lua have one type for lists and maps, and encode an empty one as a list.
  if (text.starts_with('[')) return trim(text.substr(1), kSpace) == "]";
  return std::ranges::count(kSpellings, text) > 0;
}

Result<std::optional<std::string_view>> JsonScratch::read(const Field& field,
                                                          JsonHandler& handler) {
  OUTRIDER_TRY(const std::optional<std::string_view> bytes, field_bytes(field, decoded));
  const std::string_view text = trim(bytes.value_or(""), " \t\r\n");
  if (text.empty() || text == "null") {
    return std::optional<std::string_view>();
  }
  if (is_empty_map(text)) {
    return std::optional<std::string_view>("{}");
  }
  if (const std::optional<JsonError> error = read_json_object(*bytes, parsed, handler)) {
    return refuse_field(
        field,
        "is not a valid JSON object, at byte " + std::to_string(error->at) + ": " + error->why,
        "write a JSON object or NULL into the column");
  }
  return bytes;
}

void JsonScratch::release() {
  release_if_large(decoded);
  release_if_large(parsed);
}

void JsonMembers::widen(const OutboxLayout& layout, const Relation& relation) {
  layout_id_ = relation.layout_id;
  relation_.columns = relation.columns;
  sources_.clear();
  for (const JsonMember& member : layout.members) {
    relation_.columns.push_back({member.label, kTextOid});
    sources_.push_back(member.source);
  }
  std::ranges::sort(sources_);
  sources_.erase(std::unique(sources_.begin(), sources_.end()), sources_.end());
  scratch_.resize(relation_.columns.size());
}

Result<> JsonMembers::read(const OutboxLayout& layout, const Insert& insert,
                           const std::string& table) {
  if (layout_id_ != insert.relation->layout_id) {
    widen(layout, *insert.relation);
  }
  layout_ = &layout;
  values_.assign(insert.values.begin(), insert.values.end());
  values_.resize(relation_.columns.size());
  Result<> first;
  for (const std::size_t source : sources_) {
    source_ = source;
    if (Result<> done = read_source(table); !done && first) {
      first = std::move(done);
    }
  }
  return first;
}

Result<> JsonMembers::read_source(const std::string& table) {
  const Field field{relation_.columns[source_], values_[source_], table};
  // As with PostgreSQL's `->`, looking up a member of a nested non-object gives NULL, not an error.
  if (source_ >= layout_->column_count &&
      (field.column.type_oid != kJsonOid || !field.value.text.starts_with('{'))) {
    return {};
  }
  OUTRIDER_TRY(const std::optional<std::string_view> whole, scratch_[source_].read(field, *this));
  if (whole) {
    set(std::nullopt, {JsonKind::object, *whole});
  }
  return {};
}

bool JsonMembers::value(std::string_view key, const JsonValue& value) {
  set(key, value);
  return true;
}

void JsonMembers::set(const std::optional<std::string_view>& name, const JsonValue& value) {
  std::size_t column = layout_->column_count;
  for (const JsonMember& member : layout_->members) {
    if (member.source == source_ && member.name == name) {
      const bool is_null = value.kind == JsonKind::null;
      values_[column] = {is_null ? ColumnValue::State::null : ColumnValue::State::text, value.text};
      relation_.columns[column].type_oid = value.kind == JsonKind::string ? kTextOid : kJsonOid;
    }
    ++column;
  }
}

void JsonMembers::release() {
  for (const std::size_t source : sources_) {
    scratch_[source].release();
  }
}

}  // namespace outrider
