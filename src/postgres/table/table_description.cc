#include "postgres/table/table_description.h"

#include <fmt/core.h>

#include <algorithm>

#include "postgres/client/sql_text.h"

namespace outrider {

const ColumnTraits* TableDescription::time(std::string_view named) const {
  const ColumnTraits* column = find(named);
  return column != nullptr && column->is_time() ? column : nullptr;
}

std::string TableDescription::insertion_time(const std::string& named) const {
  return find("created_at") != nullptr ? "created_at" : named;
}

const ColumnTraits* TableDescription::counter() const {
  const auto found = std::ranges::find_if(columns, [](const ColumnTraits& column) {
    return column.counts() && (column.is_integer() || column.type == kNumericOid);
  });
  return found == columns.end() ? nullptr : &*found;
}

const ColumnTraits* TableDescription::serial() const {
  if (const ColumnTraits* column = counter()) return column;
  const auto found = std::ranges::find_if(
      columns, [](const ColumnTraits& column) { return column.is_serial && column.is_integer(); });
  return found == columns.end() ? nullptr : &*found;
}

const ColumnTraits* TableDescription::order(std::string_view preferred,
                                            std::string_view time_name) const {
  if (const ColumnTraits* column = find(preferred)) return column;
  if (const ColumnTraits* column = counter()) return column;
  return find(time_name);
}

std::string time_attribute_sql(const std::string& named) {
  return fmt::format(
      "SELECT attnum "
      "FROM pg_catalog.pg_attribute "
      "WHERE attrelid = c.oid "
      "AND attname = {name} "
      "AND atttypid IN ({timestamp}, {timestamptz})",
      fmt::arg("name", quote_literal(named)), fmt::arg("timestamp", kTimestampOid),
      fmt::arg("timestamptz", kTimestamptzOid));
}

std::string ranged_by_time_sql(const std::string& named) {
  return fmt::format(
      "EXISTS ("
      "SELECT FROM pg_catalog.pg_partitioned_table p "
      "WHERE p.partrelid = c.oid "
      "AND p.partstrat = 'r' "
      "AND p.partnatts = 1 "
      "AND p.partattrs[0] = ({time_attribute}))",
      fmt::arg("time_attribute", time_attribute_sql(named)));
}

Error no_time_column(const std::string& table, const std::string& named) {
  return {ErrorKind::configuration,
          fmt::format("{} has no column \"{}\" of type timestamptz or timestamp", table, named),
          "set cleanup.time_column to the column with the time of the event, or add one",
          {}};
}

}  // namespace outrider
