// RowOrder sorts the rows that are sent from a table, by TableDescription::order(). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "config/config.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

struct RowOrder {
  std::string named;  ///< delivery.order_by
  std::string time;
  std::string polled = {};  ///< source.polling.order_by, under polling.

  static RowOrder of(const PipelineConfig& pipeline);

  /// Nothing if the table has none. Errors: the named column is missing or cannot sort.
  Result<std::optional<std::size_t>> column_of(const PagedTable& table) const;

  /// Whether all rows of one transaction can have the same value.
  bool ties_transactions(const PagedTable& table) const;
  /// Whether the table's key has this order already.
  bool follows_key(const PagedTable& table) const;

  /// Sets PagedTable::sort and sorted_by. Without a column it is the writing transaction, since a
  /// random key would shuffle the events.
  Result<> apply_to(PagedTable& table) const;
};

/// A number that sorts like this value of an order column. Of a UUID or text only the beginning
/// counts, and of a decimal number the whole part.
std::uint64_t rank_of(const Column& column, std::string_view text);

}  // namespace outrider
