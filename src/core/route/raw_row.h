// A row or logical message as text, for a dead letter that could not be mapped, and back again.
//
// One line says which table, then each column has a line "column OID STATE LENGTH-OF-NAME
// LENGTH-OF-VALUE", its name and its value, so that any bytes survive and people can read it. A
// message has its prefix and content instead. Headers by which its transaction was annotated
// follow. Pure. Errors: `poison` for text that was not written by this code.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "core/model/change.h"
#include "core/model/kafka_record.h"

namespace outrider {

std::string encode_raw_row(const Insert& insert, std::span<const RecordHeader> annotations = {});
std::string encode_raw_row(const LogicalMessage& message,
                           std::span<const RecordHeader> annotations = {});

/// Owns what an Insert or a message points to. Not copied or moved: insert() holds addresses.
class RawRow {
 public:
  static Result<std::unique_ptr<RawRow>> decode(std::string text);

  RawRow(const RawRow&) = delete;
  RawRow& operator=(const RawRow&) = delete;

  /// `layout_id` must be one that names the same columns each time (RecordMapper's cache).
  /// Nothing: it is a row.
  const std::optional<LogicalMessage>& message() const { return message_; }
  Insert insert(std::uint64_t layout_id);
  const Relation& relation() const { return relation_; }
  std::span<const RecordHeader> annotations() const { return annotations_; }

 private:
  RawRow() = default;
  Result<> parse();

  std::string text_;
  Relation relation_;
  std::optional<QualifiedName> root_;
  std::vector<ColumnValue> values_;
  std::optional<LogicalMessage> message_;
  std::vector<RecordHeader> annotations_;
};

}  // namespace outrider
