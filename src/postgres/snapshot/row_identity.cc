#include "postgres/snapshot/row_identity.h"

#include <fmt/format.h>

#include <algorithm>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

// If a table's key is not unique across its partitions or children, a result row has three extra
// columns (table OID, ctid, table name). These are their offsets after the table's own columns.
constexpr std::size_t kMemberOffset = 0;
constexpr std::size_t kPlaceOffset = 1;
constexpr std::size_t kMemberNameOffset = 2;

/// Returns the first `count` sort columns. Their names are table-qualified, since ORDER BY resolves
/// a bare name to an output column.
std::vector<std::string> first_columns(const PagedTable& table, std::size_t count) {
  std::vector<std::string> names;
  for (const std::size_t column : table.key) {
    names.push_back(quote_always(table.columns[column].name));
  }
  names.insert(names.end(), {"tableoid", "ctid"});
  names.resize(std::min(count, names.size()));
  for (std::string& name : names) name.insert(0, quote_always(table.name.table) + ".");
  return names;
}

std::string compared_sql(const PagedTable& table, const char* comparison,
                         const SnapshotKey& cursor) {
  return fmt::format("({}) {} ({})", join(first_columns(table, cursor.size()), ", "), comparison,
                     join(cursor, ", ", quote_literal));
}

}  // namespace

std::vector<std::string> identity_columns(const PagedTable& table) {
  return first_columns(table, table.key.size() + (table.shared_keys ? 1 : 0));
}

std::vector<std::string> order_columns(const PagedTable& table) {
  return first_columns(table, table.key.size() + (table.shared_keys ? 2 : 0));
}

SnapshotKey key_of(const PagedTable& table, const QueryResult& page, std::size_t row) {
  SnapshotKey key;
  for (const std::size_t column : table.key) {
    key.push_back(page.rows[row][column].value_or(""));
  }
  return key;
}

SnapshotKey identity_of(const PagedTable& table, const QueryResult& page, std::size_t row) {
  SnapshotKey identity = key_of(table, page, row);
  if (table.shared_keys) {
    identity.push_back(page.rows[row][table.columns.size() + kMemberOffset].value_or(""));
  }
  return identity;
}

SnapshotKey cursor_of(const PagedTable& table, const QueryResult& page, std::size_t row) {
  SnapshotKey cursor = identity_of(table, page, row);
  if (table.shared_keys) {
    if (const auto& place = page.rows[row][table.columns.size() + kPlaceOffset]) {
      cursor.push_back(*place);
    }
  }
  return cursor;
}

std::string member_name_of(const PagedTable& table, const QueryResult& page, std::size_t row) {
  return page.rows[row][table.columns.size() + kMemberNameOffset].value_or("");
}

std::string behind_sql(const PagedTable& table, const SnapshotKey& cursor) {
  if (!table.shared_keys || cursor.size() > table.key.size()) {
    return compared_sql(table, ">", cursor);
  }
  // A pagination cursor saved by an older Outrider version has the key but no table OID. If several
  // rows share that key, reread them all, since it is unknown which were published.
  return fmt::format("{} AND ({} OR (SELECT pg_catalog.count(*) FROM {} WHERE {}) > 1)",
                     compared_sql(table, ">=", cursor), compared_sql(table, ">", cursor),
                     quote_table_name(table.name), compared_sql(table, "=", cursor));
}

std::string up_to_identity_sql(const PagedTable& table, const SnapshotKey& cursor) {
  SnapshotKey identity = cursor;
  if (is_among_twins(table, cursor)) identity.pop_back();
  return compared_sql(table, "<=", identity);
}

bool is_among_twins(const PagedTable& table, const SnapshotKey& cursor) {
  return cursor.size() == table.key.size() + 2;
}

SnapshotKey cursor_for_new_snapshot(const PagedTable& table, SnapshotKey cursor) {
  if (is_among_twins(table, cursor)) cursor.back() = "(0,0)";
  return cursor;
}

}  // namespace outrider
