#include "postgres/cleanup/polled_marks.h"

#include <fmt/format.h>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/table/column_traits.h"

namespace outrider {
namespace {

constexpr char kTypeCategorySql[] =
    "(SELECT typcategory FROM pg_catalog.pg_type WHERE oid = a.atttypid)";

std::string mark_column(const MarkConfig& marks) {
  if (!marks.is_named()) return "processed_at";
  return marks.status_column.empty() ? marks.sent_column : marks.status_column;
}

std::string starts_unsent_sql(const MarkConfig& marks) {
  const std::string value = column_default_sql("a");
  if (!marks.status_column.empty()) {
    // The default has to be a constant, and another one than the value for sent.
    return fmt::format("({0} ~ {1} AND {0} <> {2} AND pg_catalog.strpos({0}, {3}) <> 1)", value,
                       quote_literal("^(NULL|[0-9]+|'.*')($|::)"), quote_literal(marks.sent_value),
                       quote_literal(quote_doubling(marks.sent_value, '\'')));
  }
  std::string is_null = fmt::format("NOT a.attnotnull AND {} ~ '^[(]*NULL($|[:)])'", value);
  if (!marks.is_named()) return is_null;
  return fmt::format("({} OR {} IN ('B', 'N') AND {} ~ {})", is_null, kTypeCategorySql, value,
                     quote_literal("^[(]*(NULL|false|0|'0')($|[:)])"));
}

std::string has_column_sql(const std::string& name, const std::string& condition) {
  return fmt::format(
      R"(EXISTS (
  SELECT FROM pg_catalog.pg_attribute a
  WHERE attrelid = c.oid AND attname = {name} AND {condition}))",
      fmt::arg("name", quote_literal(name)), fmt::arg("condition", condition));
}

}  // namespace

std::string polled_marks_sql(const MarkConfig& marks, bool polls, std::size_t number) {
  const std::string column = mark_column(marks);
  const std::string is_sound = has_column_sql(column, starts_unsent_sql(marks));
  const std::string is_time = fmt::format("{} = 'D'", kTypeCategorySql);
  const std::string counts = has_column_sql(
      "attempts", fmt::format("atttypid IN ({}, {}, {})", kInt2Oid, kInt4Oid, kInt8Oid));
  if (marks.is_named()) {
    return fmt::format("{0} AS has_processed{2}, {1} AS has_sent_time{2}", is_sound,
                       has_column_sql(marks.sent_column, is_time), number);
  }
  // It has to be a time: polling also takes a flag, whose false is not NULL.
  if (polls) {
    return fmt::format("{} AND {} AS has_processed{}", is_sound, has_column_sql(column, is_time),
                       number);
  }
  // An application may have a processed_at of its own; beside the other two it is polling's.
  return fmt::format(
      "{} AND {} AND {} AND {} AS has_processed{}", is_sound,
      has_column_sql(column, fmt::format("atttypid IN ({}, {})", kTimestampOid, kTimestamptzOid)),
      has_column_sql("retry_after", "true"), counts, number);
}

std::optional<PolledMarks> take_polled_marks(const MarkConfig& marks, const QueryResult& rows,
                                             std::size_t row, std::size_t number) {
  if (!rows.is_true(row, fmt::format("has_processed{}", number))) return std::nullopt;
  const std::string value = "o." + quote_identifier(mark_column(marks));
  PolledMarks found{mark_column(marks), is_real_time_sql(value), starts_unsent_sql(marks), value};
  if (!marks.is_named()) return found;
  const bool has_time = rows.is_true(row, fmt::format("has_sent_time{}", number));
  found.sent_at = has_time ? "o." + quote_identifier(marks.sent_column) : "";
  if (!marks.status_column.empty()) {
    found.is_sent = fmt::format("({}::text = {}) IS TRUE", value, quote_literal(marks.sent_value));
  } else if (!has_time) {
    found.is_sent = fmt::format("({}::text ~ '^(true|[1-9])') IS TRUE", value);
  }
  return found;
}

Error untrusted_marks_error(const MarkConfig& marks, const std::string& table) {
  if (!marks.is_named()) {
    return {ErrorKind::configuration,
            table + " has no column processed_at that is NULL until a row is published",
            "add such a column of type timestamptz, or set cleanup.retention_ms: 0",
            {}};
  }
  return {ErrorKind::configuration,
          fmt::format("column \"{}\" of {} is missing, or its default may make a new row look sent",
                      mark_column(marks), table),
          "give it a constant default that means waiting, or set cleanup.retention_ms: 0",
          {}};
}

}  // namespace outrider
