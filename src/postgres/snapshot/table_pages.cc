#include "postgres/snapshot/table_pages.h"

#include <algorithm>
#include <utility>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// With the table's name: ORDER BY takes a bare one for a name of the list of results first, and a
/// column called "size" or "c1" would order the page by something else.
std::string key_columns(const PagedTable& table, const char* suffix = "") {
  const std::string of_table = quote_always(table.name.table) + ".";
  std::vector<std::string> names;
  for (const std::size_t column : table.key) {
    names.push_back(of_table + quote_always(table.columns[column].name) + suffix);
  }
  return join(names, ", ");
}

std::string key_values(const SnapshotKey& key) {
  std::vector<std::string> values;
  for (const std::string& value : key) {
    values.push_back(quote_literal(value));
  }
  return "(" + join(values, ", ") + ")";
}

/// With its partitions and inheritance children.
std::string from(const PagedTable& table) { return " FROM " + quote_table_name(table.name); }

std::string where(const PagedTable& table, const PageRange& range) {
  std::vector<std::string> conditions;
  const std::string key = "(" + key_columns(table) + ")";
  if (!table.listed_children.empty()) {
    conditions.push_back("tableoid NOT IN (" + table.listed_children + ")");
  }
  if (!range.after.empty()) {
    conditions.push_back(key + " > " + key_values(range.after));
  }
  if (!range.until.empty()) {
    conditions.push_back(key + " <= " + key_values(range.until));
  }
  for (const std::string& condition : range.conditions) {
    conditions.push_back("(" + condition + "\n)");  // It may end with a comment.
  }
  return conditions.empty() ? "" : " WHERE " + join(conditions, " AND ");
}

tl::unexpected<Error> no_table(const QualifiedName& name) {
  return fail(ErrorKind::configuration,
              "outbox table " + quote_table_name(name) + " does not exist",
              "correct outbox.tables, or make the table");
}

Result<> check_readable(const QueryResult& rows, std::size_t row, const QualifiedName& name) {
  const std::string table = quote_table_name(name);
  if (rows.text(row, "readable") != "t") {
    return fail(ErrorKind::configuration, "the relay's role may not read " + table,
                "run GRANT SELECT ON " + table + " TO the role of source.dsn; what is older than " +
                    "the slot is read from the table");
  }
  return {};
}

}  // namespace

// The key: the primary one, else the first unique index that orders all rows. With search_path
// pg_catalog the operators of another schema's types would not be found, and their rows compared in
// another order than they are sorted.
std::string paged_tables_sql(const std::vector<QualifiedName>& tables) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    names.push_back("(" + std::to_string(i) + ", " + quote_literal(tables[i].schema) + ", " +
                    quote_literal(tables[i].table) + ")");
  }
  const std::string listed_children =
      "CASE WHEN c.relkind = 'r' AND c.relhassubclass THEN (SELECT pg_catalog.string_agg("
      "pg_catalog.array_to_string(" +
      table_tree_sql("x.oid") + ", ','), ',') FROM (VALUES " + join(names, ", ") +
      ") AS o(number, schema_name, table_name) "
      "JOIN pg_catalog.pg_namespace xn ON xn.nspname = o.schema_name "
      "JOIN pg_catalog.pg_class x ON x.relnamespace = xn.oid AND x.relname = o.table_name "
      "WHERE x.oid <> c.oid AND x.oid = ANY (" +
      table_tree_sql("c.oid") + ")) END";
  return "SELECT t.number, c.relkind = 'p' AS partitioned, " + listed_children +
         " AS listed_children, "
         "pg_catalog.has_table_privilege(c.oid, 'SELECT') AS readable, a.attname, a.atttypid, "
         "a.atttypmod, "
         "pg_catalog.array_position(k.columns, a.attnum) AS key_position "
         "FROM (VALUES " +
         join(names, ", ") +
         ") AS t(number, schema_name, table_name) "
         "JOIN pg_catalog.pg_namespace n ON n.nspname = t.schema_name "
         "JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.table_name "
         "AND c.relkind IN ('r', 'p') "
         "JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 "
         "AND NOT a.attisdropped "
         "LEFT JOIN LATERAL (SELECT (pg_catalog.string_to_array(i.indkey::text, ' ')::int2[])"
         "[1:i.indnkeyatts] AS columns FROM pg_catalog.pg_index i WHERE i.indrelid = c.oid "
         "AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL "
         "AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute ka "
         "JOIN pg_catalog.pg_type ty ON ty.oid = ka.atttypid "
         "LEFT JOIN pg_catalog.pg_type base ON base.oid = ty.typbasetype "
         "WHERE ka.attrelid = c.oid AND ka.attnum = ANY "
         "((pg_catalog.string_to_array(i.indkey::text, ' ')::int2[])[1:i.indnkeyatts]) "
         "AND NOT (ka.attnotnull AND (ty.typtype = 'e' OR base.typtype = 'e' OR "
         "coalesce(base.typnamespace, ty.typnamespace) = 'pg_catalog'::pg_catalog.regnamespace))) "
         "ORDER BY i.indisprimary DESC, i.indexrelid LIMIT 1) k ON true "
         "ORDER BY t.number, a.attnum";
}

Result<std::vector<PagedTable>> take_paged_tables(const QueryResult& rows,
                                                  const std::vector<QualifiedName>& tables) {
  std::vector<PagedTable> paged(tables.size());
  std::vector<std::vector<std::pair<std::int64_t, std::size_t>>> keys(tables.size());
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto number = static_cast<std::size_t>(rows.number(row, "number").value_or(0));
    OUTRIDER_TRY(check_readable(rows, row, tables[number]));
    PagedTable& table = paged[number];
    table.partitioned = rows.text(row, "partitioned") == "t";
    table.listed_children = rows.text(row, "listed_children");
    if (const std::optional<std::int64_t> at = rows.number(row, "key_position")) {
      keys[number].emplace_back(*at, table.columns.size());
    }
    table.columns.push_back(
        {rows.text(row, "attname"),
         static_cast<std::uint32_t>(rows.number(row, "atttypid").value_or(0)),
         static_cast<std::int32_t>(rows.number(row, "atttypmod").value_or(-1))});
  }
  for (std::size_t i = 0; i < tables.size(); ++i) {
    paged[i].name = tables[i];
    if (paged[i].columns.empty()) {
      return no_table(tables[i]);
    }
    std::sort(keys[i].begin(), keys[i].end());
    for (const auto& [position, column] : keys[i]) {
      paged[i].key.push_back(column);
    }
    if (paged[i].key.empty()) {
      return fail(ErrorKind::configuration,
                  "outbox table " + quote_table_name(tables[i]) +
                      " has no primary key whose order PostgreSQL itself knows",
                  "its rows are read in the order of the key: add a primary key of built-in types");
    }
  }
  return paged;
}

std::string page_sql(const PagedTable& table, const PageRange& range) {
  std::vector<std::string> inner;
  std::vector<std::string> outer;
  std::vector<std::string> sizes;
  std::vector<std::string> order;
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    const std::string name = quote_always(table.columns[i].name);
    const std::string alias = "c" + std::to_string(i);
    inner.push_back(name + " AS " + alias);
    outer.push_back(alias);
    sizes.push_back("coalesce(pg_catalog.pg_column_size(" + name + "), 0)::bigint");
  }
  for (const std::size_t column : table.key) {
    order.push_back("c" + std::to_string(column));
  }
  const std::string by = " ORDER BY " + join(order, ", ");
  return "SELECT " + join(outer, ", ") + " FROM (SELECT r.*, pg_catalog.sum(r.size) OVER (" +
         by.substr(1) +
         " ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before FROM (SELECT " +
         join(inner, ", ") + ", " + join(sizes, " + ") + " AS size" + from(table) +
         where(table, range) + " ORDER BY " + key_columns(table) + " LIMIT " +
         std::to_string(kPageRowsMax) + ") r) p WHERE coalesce(before, 0) < " +
         std::to_string(kPageBytesMax) + by;
}

std::string last_key_sql(const PagedTable& table) {
  std::vector<std::string> columns;
  for (std::size_t i = 0; i < table.key.size(); ++i) {
    columns.push_back(quote_always(table.columns[table.key[i]].name) + " AS k" + std::to_string(i));
  }
  return "SELECT " + join(columns, ", ") + from(table) + " ORDER BY " +
         key_columns(table, " DESC") + " LIMIT 1";
}

std::string count_sql(const PagedTable& table, const PageRange& range) {
  return "SELECT pg_catalog.count(*) AS count" + from(table) + where(table, range);
}

// Whoever closes a bracket that is not his own closes the wrong kind in one of the two.
std::vector<std::string> check_condition_sql(const PagedTable& table,
                                             const std::string& condition) {
  const std::string begin = "EXPLAIN SELECT" + from(table) + " WHERE (";
  return {begin + condition + "\n)", begin + "ARRAY[" + condition + "\n]::boolean[])[1]"};
}

SnapshotKey key_of(const PagedTable& table, const QueryResult& page, std::size_t row) {
  SnapshotKey key;
  for (const std::size_t column : table.key) {
    key.push_back(page.rows[row][column].value_or(""));
  }
  return key;
}

void values_of(const PagedTable& table, const QueryResult& page, std::size_t row,
               std::vector<ColumnValue>& values) {
  constexpr std::size_t kHexPrefix = 2;  // "\x"
  values.clear();
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    const std::optional<std::string>& text = page.rows[row][i];
    if (!text) {
      values.push_back({ColumnValue::State::null, {}});
      continue;
    }
    std::string_view view = *text;
    if (table.columns[i].type_oid == kByteaOid) {
      view.remove_prefix(std::min(view.size(), kHexPrefix));
    }
    values.push_back({ColumnValue::State::text, view});
  }
}

}  // namespace outrider
