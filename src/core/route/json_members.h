// JsonMembers extends a row with the JSON members that the outbox configuration refers to.
//
// To the mapper a member is then one more column: text if it is a string, NULL if it is null or
// absent, else json as it was written. Owns the wider row and the unescaped text, valid until the
// next read(). Pure. Errors: `poison` with the byte position and never any content. Limit:
// kJsonDepthMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "core/route/field_bytes.h"
#include "core/route/outbox_layout.h"

namespace outrider {

/// Whether `text` is what some encoder writes for a map without entries, other than `{}`.
bool is_empty_map(std::string_view text);

/// Reusable buffers for parsing one JSON column.
struct JsonScratch {
  std::string decoded;  ///< The decoded bytes of a bytea column.
  std::string parsed;

  /// Parses `field` as a JSON object, passes its members to `handler` and returns the JSON text.
  /// Returns nullopt for SQL NULL, blank text or JSON null, and `{}` if is_empty_map().
  Result<std::optional<std::string_view>> read(const Field& field, JsonHandler& handler);
  void release();
};

class JsonMembers final : private JsonHandler {
 public:
  /// Extracts the configured JSON members from the row. If one column fails to parse, row() still
  /// has the members of the other columns, so that the event's key can be logged.
  Result<> read(const OutboxLayout& layout, const Insert& insert, const std::string& table);
  Insert row() const { return {&relation_, nullptr, values_}; }
  void release();

 private:
  void widen(const OutboxLayout& layout, const Relation& relation);
  Result<> read_source(const std::string& table);
  bool value(std::string_view key, const JsonValue& value) override;
  void set(const std::optional<std::string_view>& name, const JsonValue& value);

  std::optional<std::uint64_t> layout_id_;
  Relation relation_;
  std::vector<ColumnValue> values_;
  /// The indexes of the JSON columns to parse. They ascend, so that `a` is parsed before the column
  /// `a->b` that is extracted from it.
  std::vector<std::size_t> sources_;
  std::vector<JsonScratch> scratch_;      ///< The parse buffers, indexed by column.
  const OutboxLayout* layout_ = nullptr;  ///< The outbox's column layout; valid only during read().
  std::size_t source_ = 0;                ///< The column that read() is parsing.
};

}  // namespace outrider
