// TableDescription says which columns of an outbox table give its rows a time and an order.
//
// Columns are judged by their types and sequences. `named` is cleanup.time_column. A lookup gives
// null if the table has no such column. Pure. The key is in row_key.h, and the indexes are in
// usable_index.h.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "postgres/table/column_traits.h"

namespace outrider {

struct TableDescription {
  std::vector<ColumnTraits> columns;

  const ColumnTraits* find(std::string_view name) const { return find_traits(columns, name); }

  /// The timestamp by which receipts, recoveries and the clean-up find a row.
  const ColumnTraits* time(std::string_view named) const;
  /// The name of the column that says when a row was written. A table may be cleaned up by another
  /// time than its created_at, so that comes first.
  std::string insertion_time(const std::string& named) const;

  /// The first number whose sequence counts up by 1 without a cache.
  const ColumnTraits* counter() const;
  /// The counter, or else a serial number that writers may take in blocks.
  const ColumnTraits* serial() const;
  /// What stands in for commit order: the `preferred` column, the counter or the time. Writers that
  /// lock their aggregate draw a counter's numbers in commit order, but now() precedes the lock.
  const ColumnTraits* order(std::string_view preferred, std::string_view time_name) const;
};

/// TableDescription::time() in SQL: gives its `attnum` in the pg_class row `c`, or no row.
std::string time_attribute_sql(const std::string& named);
/// Returns the SQL condition that pg_class row `c` is partitioned by ranges of that time.
std::string ranged_by_time_sql(const std::string& named);
/// The error of a table that lacks TableDescription::time().
Error no_time_column(const std::string& table, const std::string& named);

}  // namespace outrider
