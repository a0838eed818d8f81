#include "postgres/polling/placeholder_marks.h"

#include <fmt/core.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/table/row_sample.h"

namespace outrider {
namespace {

constexpr int kFirstRowsSearched = 1'000'000;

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

std::string judged_marks_sql(const PolledTable& table) {
  return fmt::format("{} AS mark, {} AS is_placeholder", mark_column_sql(table),
                     has_placeholder_sql(table));
}

std::string first_placeholder_sql(const std::string& judged_rows) {
  return fmt::format("SELECT mark FROM {} judged WHERE is_placeholder LIMIT 1", judged_rows);
}

std::string placeholder_among_sql(const PolledTable& table, const std::string& clause) {
  return first_placeholder_sql(fmt::format("(SELECT {} FROM {} {})", judged_marks_sql(table),
                                           quote_table_name(table.table.name), clause));
}

}  // namespace

bool may_have_placeholders(const PolledTable& table) { return !has_placeholder_sql(table).empty(); }

std::string placeholder_at_ends_sql(const PolledTable& table) {
  return first_placeholder_sql(row_sample_sql(table.table.name, judged_marks_sql(table)));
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
