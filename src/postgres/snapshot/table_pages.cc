#include "postgres/snapshot/table_pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/snapshot/row_identity.h"
#include "postgres/table/long_names.h"
#include "postgres/table/row_key.h"

namespace outrider {
namespace {

/// With its partitions and inheritance children.
std::string from(const PagedTable& table) { return " FROM " + quote_table_name(table.name); }

std::string where(const PagedTable& table, const PageRange& range) {
  std::vector<std::string> conditions;
  if (!table.listed_children.empty()) {
    conditions.push_back("tableoid NOT IN (" + table.listed_children + ")");
  }
  if (!range.after.empty()) {
    conditions.push_back(behind_sql(table, range.after));
  }
  if (!range.until.empty()) {
    conditions.push_back(up_to_identity_sql(table, range.until));
  }
  for (const std::string& condition : range.conditions) {
    conditions.push_back("(" + condition + "\n)");  // It may end with a comment.
  }
  return conditions.empty() ? "" : " WHERE " + join(conditions, " AND ");
}

tl::unexpected<Error> no_table(const QualifiedName& name) {
  return fail(ErrorKind::configuration,
              "outbox table " + quote_table_name(name) + " does not exist",
              cut_name_hint(name, "correct outbox.tables, or make the table"));
}

Result<> check_readable(const QueryResult& rows, std::size_t row, const QualifiedName& name) {
  const std::string table = quote_table_name(name);
  if (rows.text(row, "readable") != "t") {
    const std::string role = quote_identifier(rows.text(row, "role"));
    return fail(ErrorKind::configuration, fmt::format("role {} may not read {}", role, table),
                grant_hint("SELECT", name, rows.text(row, "role")));
  }
  return {};
}

/// A listed table's schema and row security show when it is read, and stop everything then.
Result<> check_readable_match(const QueryResult& rows, std::size_t row, const QualifiedName& name) {
  const std::string table = quote_table_name(name);
  const std::string role = quote_identifier(rows.text(row, "role"));
  if (rows.text(row, "readable") != "t" || rows.text(row, "may_use") != "t") {
    return fail(ErrorKind::configuration, fmt::format("role {} may not read {}", role, table),
                grant_hint("SELECT", name, rows.text(row, "role")));
  }
  if (rows.text(row, "has_policies") == "t") {
    return fail(ErrorKind::configuration,
                fmt::format("row-level security may hide rows of {} from role {}", table, role),
                "disable it on that table, or " + Advice::run("ALTER ROLE " + role + " BYPASSRLS"));
  }
  return {};
}

/// From its rows `first` to before `end`.
Result<PagedTable> take_paged_table(const QueryResult& rows, std::size_t first, std::size_t end,
                                    const QualifiedName& name, bool is_match) {
  if (first == end) return no_table(name);
  OUTRIDER_TRY(is_match ? check_readable_match(rows, first, name)
                        : check_readable(rows, first, name));
  PagedTable table;
  table.name = name;
  table.partitioned = rows.text(first, "partitioned") == "t";
  table.listed_children = rows.text(first, "listed_children");
  std::vector<std::pair<std::int64_t, std::size_t>> key;
  for (std::size_t row = first; row < end; ++row) {
    if (rows.text(row, "attname") == "tableoid") {
      table.shared_keys = true;
      continue;
    }
    if (const std::optional<std::int64_t> at = rows.number(row, "key_position")) {
      key.emplace_back(*at, table.columns.size());
    }
    table.columns.push_back(
        {rows.text(row, "attname"),
         static_cast<std::uint32_t>(rows.number(row, "atttypid").value_or(0)),
         static_cast<std::int32_t>(rows.number(row, "atttypmod").value_or(-1))});
    table.description.columns.push_back({.name = table.columns.back().name,
                                         .type = table.columns.back().type_oid,
                                         .sequence_cache = rows.number(row, "cache").value_or(0)});
  }
  std::sort(key.begin(), key.end());
  for (const auto& [position, column] : key) {
    table.key.push_back(column);
  }
  if (table.key.empty()) {
    return fail(ErrorKind::configuration,
                "outbox table " + quote_table_name(name) +
                    " has no primary key of built-in, sortable types",
                "its rows are read in the order of the key: add a primary key of built-in types");
  }
  return table;
}

}  // namespace

std::string paged_tables_sql(const std::vector<QualifiedName>& tables) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    names.push_back("(" + std::to_string(i) + ", " + quote_literal(tables[i].schema) + ", " +
                    quote_literal(tables[i].table) + ")");
  }
  const std::string listed_children =
      "CASE WHEN c.relkind = 'r' AND c.relhassubclass THEN (SELECT pg_catalog.string_agg("
      "pg_catalog.array_to_string(" +
      table_tree_sql("x.oid") +
      ", ','), ',') FROM pg_catalog.pg_class x "
      "JOIN pg_catalog.pg_namespace xn ON xn.oid = x.relnamespace "
      "WHERE x.oid <> c.oid AND x.oid = ANY (" +
      table_tree_sql("c.oid") +
      ") AND ((xn.nspname, x.relname) IN (SELECT schema_name::pg_catalog.name, "
      "table_name::pg_catalog.name FROM (VALUES " +
      join(names, ", ") + ") AS o(number, schema_name, table_name))) IS TRUE) END";
  return "SELECT o.number, c.relkind = 'p' AS partitioned, " + listed_children +
         " AS listed_children, "
         "pg_catalog.has_table_privilege(c.oid, 'SELECT') AS readable, current_user AS role, "
         "pg_catalog.has_schema_privilege(c.relnamespace, 'USAGE') AS may_use, "
         "pg_catalog.row_security_active(c.oid) AS has_policies, a.attname, a.atttypid, "
         "a.atttypmod, " +
         sequence_cache_sql("a") +
         " AS cache, "
         "pg_catalog.array_position(k.columns, a.attname) AS key_position "
         "FROM (VALUES " +
         join(names, ", ") + ") AS o(number, schema_name, table_name) JOIN " +
         kClassOfOutboxTableSql +
         " c ON c.relkind IN ('r', 'p') "
         "LEFT JOIN LATERAL (" +
         row_key_sql() +
         ") k ON true "
         "JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND NOT a.attisdropped "
         "AND (a.attnum > 0 OR (a.attname = 'tableoid' AND NOT k.covers_all)) ORDER BY o.number, "
         "a.attnum";
}

Result<std::vector<PagedTable>> take_paged_tables(const QueryResult& rows,
                                                  const std::vector<QualifiedName>& tables) {
  std::vector<PagedTable> paged;
  for (auto& table : take_paged_matches(rows, tables, tables.size())) {
    OUTRIDER_TRY(paged.emplace_back(), std::move(*table));
  }
  return paged;
}

std::vector<std::optional<Result<PagedTable>>> take_paged_matches(
    const QueryResult& rows, const std::vector<QualifiedName>& tables, std::size_t listed) {
  std::vector<std::optional<Result<PagedTable>>> paged(tables.size());
  std::size_t end = 0;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const std::size_t first = end;
    while (end < rows.rows.size() && rows.number(end, "number") == static_cast<std::int64_t>(i)) {
      ++end;
    }
    // A snapshot still shows a dropped table in the catalog, but no privilege is known of it.
    if (i < listed || (first < end && rows.value(first, "readable"))) {
      paged[i] = take_paged_table(rows, first, end, tables[i], i >= listed);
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
    const bool computed = table.computed.contains(i);
    inner.push_back((computed ? table.computed.at(i) : name) + " AS " + alias);
    outer.push_back(alias);
    if (computed) continue;
    sizes.push_back("coalesce(pg_catalog.pg_column_size(" + name + "), 0)::bigint");
  }
  for (const std::size_t column : table.key) {
    order.push_back("c" + std::to_string(column));
  }
  std::string beside;
  std::string wanted = fmt::format("coalesce(before, 0) < {}", kPageBytesMax);
  std::uint32_t limit = kPageRowsMax;
  if (table.shared_keys) {
    // One more row is read, and the last twin that is wanted is picked only afterwards, so that
    // each row knows whether a twin follows it.
    inner.emplace_back("tableoid AS member, ctid AS place");
    outer.emplace_back(
        "member, CASE WHEN twinned THEN place END, member::pg_catalog.regclass AS name");
    order.emplace_back("member");
    const auto next = [](const std::string& column) {
      return fmt::format("pg_catalog.lead({0}) OVER w = {0}", column);
    };
    beside = fmt::format(", {} AS twinned, pg_catalog.row_number() OVER w AS number",
                         join(order, " AND ", next));
    order.emplace_back("place");
    wanted += fmt::format(" AND number <= {}", limit++);
    if (is_among_twins(table, range.until)) {
      wanted += fmt::format(" AND ({}) <= ({})", join(order, ", "),
                            join(range.until, ", ", quote_literal));
    }
  }
  std::vector<std::string> sorted_by = order_columns(table);
  if (!table.sort.empty()) {
    inner.push_back((table.label.empty() ? "NULL" : table.label) + " AS label");
    inner.push_back(table.sort + " AS sort");
    outer.emplace_back("label, sort");
    const bool is_arranged = !table.arrangement.empty();
    if (is_arranged) inner.push_back(table.arrangement + " AS arranged");
    order.insert(order.begin(), is_arranged ? "arranged" : "sort");
    sorted_by.insert(sorted_by.begin(), is_arranged ? table.arrangement : table.sort);
  }
  return fmt::format(
      "SELECT {0} FROM (SELECT r.*, pg_catalog.sum(r.size) OVER w AS before{1} FROM (SELECT {2}, "
      "{3} AS size{4}{5} ORDER BY {6} LIMIT {7}) r WINDOW w AS (ORDER BY {8} ROWS BETWEEN "
      "UNBOUNDED PRECEDING AND 1 PRECEDING)) p WHERE {9} ORDER BY {8}",
      join(outer, ", "), beside, join(inner, ", "), join(sizes, " + "), from(table),
      where(table, range), join(sorted_by, ", "), limit, join(order, ", "), wanted);
}

std::string last_key_sql(const PagedTable& table) {
  const std::vector<std::string> identity = identity_columns(table);
  std::vector<std::string> columns;
  for (std::size_t i = 0; i < identity.size(); ++i) {
    columns.push_back(fmt::format("{} AS k{}", identity[i], i));
  }
  const std::string select = "SELECT " + join(columns, ", ") + from(table);
  std::string last = fmt::format("{}{} ORDER BY {} DESC LIMIT 1", select, where(table, {}),
                                 join(identity, " DESC, "));
  if (!table.shared_keys) return last;
  // A member need not have the NOT NULL of the table whose key it is.
  const std::vector<std::string> key(identity.begin(), identity.end() - 1);
  const PageRange keyless{{}, {}, {join(key, " IS NULL OR ") + " IS NULL"}};
  return fmt::format("({}{} LIMIT 1) UNION ALL ({})", select, where(table, keyless), last);
}

std::string count_sql(const PagedTable& table, const PageRange& range) {
  return "SELECT pg_catalog.count(*) AS count" + rows_sql(table, range);
}

std::string rows_sql(const PagedTable& table, const PageRange& range) {
  return from(table) + where(table, range);
}

// Whoever closes a bracket that is not his own closes the wrong kind in one of the two.
std::vector<std::string> check_condition_sql(const PagedTable& table,
                                             const std::string& condition) {
  const std::string begin = "EXPLAIN SELECT" + from(table) + " WHERE (";
  return {begin + condition + "\n)", begin + "ARRAY[" + condition + "\n]::boolean[])[1]"};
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
