#include "postgres/polling/placeholder_marks.h"

#include <fmt/core.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr int kFirstRowsSearched = 1'000'000;
constexpr int kPagesAtEachEnd = 4;
constexpr int kRowsOfPageMax = 291;

std::string mark_column_sql(const PolledTable& table) {
  return quote_identifier(table.book.decider()->name);
}

/// The SQL condition for such a row; empty if there can be none.
std::string has_placeholder_sql(const PolledTable& table) {
  const Bookkeeping& book = table.book;
  if (!book.marks.zero_waits || !book.decider()) return {};
  const ColumnTraits& column = *book.decider();
  const std::string mark = mark_column_sql(table);
  std::string sql;
  if (column.is_text()) {
    sql = fmt::format("{} = ''", mark);
    if (book.status) sql += " AND NOT " + book.is_event();
  } else if (column.is_time_or_date()) {
    sql = fmt::format("{} IS NOT NULL AND NOT ({})", mark, is_real_time_sql(mark));
  } else if (column.is_integer() && !book.status) {
    sql = mark + " < 0";
  }
  if (sql.empty() || table.filter.empty()) return sql;
  return fmt::format("{} AND {}", sql, filter_sql(table.filter, table.type_place, ""));
}

std::string placeholder_among_sql(const PolledTable& table, const std::string& clause) {
  return fmt::format(
      R"(SELECT mark
FROM (SELECT {mark} AS mark, {is_placeholder} AS is_placeholder FROM {table} {clause}) judged
WHERE is_placeholder
LIMIT 1)",
      fmt::arg("mark", mark_column_sql(table)),
      fmt::arg("is_placeholder", has_placeholder_sql(table)),
      fmt::arg("table", quote_table_name(table.table.name)), fmt::arg("clause", clause));
}

}  // namespace

bool may_have_placeholders(const PolledTable& table) { return !has_placeholder_sql(table).empty(); }

// The addresses are listed, since a server before PostgreSQL 14 scans the table for a range.
std::string placeholder_at_ends_sql(const PolledTable& table, std::int64_t pages) {
  const std::string addresses = fmt::format(
      R"(WHERE ctid = ANY (ARRAY(
  SELECT pg_catalog.format('(%s,%s)', page, item)::tid
  FROM pg_catalog.generate_series(0, {some} - 1) step,
    pg_catalog.unnest(ARRAY[step, greatest(0, {pages} - 1 - step)]) page,
    pg_catalog.generate_series(1, {items}) item)))",
      fmt::arg("some", kPagesAtEachEnd), fmt::arg("pages", pages),
      fmt::arg("items", kRowsOfPageMax));
  return "SET LOCAL enable_seqscan = off; " + placeholder_among_sql(table, addresses);
}

std::string placeholder_in_pages_sql(const PolledTable& table, std::int64_t first,
                                     std::int64_t end) {
  return placeholder_among_sql(
      table, fmt::format("WHERE ctid >= '({},0)' AND ctid < '({},0)'", first, end));
}

Result<> search_for_placeholder(SqlSession& session, const PolledTable& table) {
  if (!may_have_placeholders(table)) return {};
  const std::string sql = placeholder_among_sql(table, fmt::format("LIMIT {}", kFirstRowsSearched));
  return check_no_placeholder(table, brief_look(session, sql));
}

Result<> check_no_placeholder(const PolledTable& table, const QueryResult& rows) {
  if (rows.rows.empty()) return {};
  const Bookkeeping& book = table.book;
  const std::string name = quote_table_name(table.table.name);
  const std::string mark = mark_column_sql(table);
  const std::string found = quote_literal(rows.text(0, "mark"));
  const std::string waiting =
      book.status ? quote_literal(book.marks.waiting_values.front()) : book.waiting_value();
  return fail(ErrorKind::configuration,
              fmt::format("rows of {} whose {} is {} are neither waiting nor sent, so polling "
                          "would skip them; they are safe in the table",
                          name, mark, found),
              fmt::format("if they are not to be sent, set source.polling.zero_waits: false; if "
                          "they are, have the application write {2}, and run: UPDATE {0} SET {1} "
                          "= {2} WHERE {1} = {3}",
                          name, mark, waiting, found));
}

}  // namespace outrider
