// RowOrder chooses the column by which a table's rows are sent in place of their commit order.
//
// Writers that lock their aggregate draw its numbers in commit order. A time that is now() is that
// of the transaction's start, before the lock, and so is only the second choice. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/result.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

struct RowOrder {
  std::string named;  ///< delivery.order_by
  std::string time;

  /// Nothing if only the key is left. Errors: the named column is missing or cannot sort.
  Result<std::optional<std::size_t>> column_of(const PagedTable& table) const;

  bool is_by_time(const PagedTable& table) const;

  /// The value for PagedTable::sort; empty if only the key is left.
  Result<std::string> sort_sql(const PagedTable& table) const;
};

/// A number that sorts like this value of an order column. Of a UUID or text only the beginning
/// counts, and of a decimal number the whole part.
std::uint64_t rank_of(const Column& column, std::string_view text);

}  // namespace outrider
