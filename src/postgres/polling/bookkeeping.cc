#include "postgres/polling/bookkeeping.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <limits>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr std::uint32_t kTimeOfDayOid = 1083;
constexpr std::uint32_t kZonedTimeOfDayOid = 1266;
/// PostgreSQL adds this offset (VARHDRSZ) to the length or precision stored in a typmod.
constexpr std::int32_t kTypmodOffset = 4;

bool holds_json(const ColumnTraits& column) {
  return column.type == kJsonOid || column.type == kJsonbOid;
}

bool holds_count(const ColumnTraits& column) {
  return column.is_integer() || column.type == kNumericOid || column.type == kFloat4Oid ||
         column.type == kFloat8Oid;
}

std::string cut_to_length(const ColumnTraits& column, const std::string& text) {
  return column.typmod < kTypmodOffset
             ? text
             : fmt::format("pg_catalog.left({}, {})", text, column.typmod - kTypmodOffset);
}

/// A time without a zone is written in UTC, whatever the session's zone is.
std::string as_time_of(const ColumnTraits& column, const std::string& time) {
  return column.type == kTimestampOid ? fmt::format("(({}) AT TIME ZONE 'UTC')", time) : time;
}

bool is_named_like_time(const std::string& name) {
  const auto ends_it = [&name](const char* end) { return name.ends_with(end); };
  return std::ranges::any_of(std::array{"_at", "At", "_on", "On", "time", "Time"}, ends_it);
}

std::string processed_value(const ColumnTraits& column) {
  const std::string now = "pg_catalog.clock_timestamp()";
  if (column.type == kBoolOid) return "true";
  if (column.is_text()) return cut_to_length(column, now + "::text");
  if (!column.is_integer()) return as_time_of(column, now);
  if (column.type == kInt2Oid || !is_named_like_time(column.name)) return "1";
  return fmt::format("pg_catalog.date_part('epoch', {}) * {}", now,
                     column.type == kInt8Oid ? 1000 : 1);
}

}  // namespace

Bookkeeping Bookkeeping::of(std::span<const ColumnTraits> columns, const MarkConfig& marks) {
  const auto fitting = [columns](std::string_view name, auto fits) {
    const ColumnTraits* column = find_traits(columns, name);
    return column != nullptr && fits(*column) ? std::optional(*column) : std::nullopt;
  };
  const auto any = [](const ColumnTraits&) { return true; };
  Bookkeeping book;
  book.marks = marks;
  book.status = fitting(marks.status_column, any);
  book.processed = fitting(marks.is_named() ? marks.sent_column : "processed_at", any);
  if (!book.processed && !marks.is_named()) {
    book.processed = fitting("processed", [](const ColumnTraits& column) {
      return column.type == kBoolOid || column.is_integer() || column.is_time();
    });
  }
  book.sent_time = fitting(marks.sent_time_column, any);
  book.attempts = fitting("attempts", holds_count);
  book.retry_after =
      fitting("retry_after", [](const ColumnTraits& column) { return column.is_time(); });
  book.last_error = fitting("last_error", [](const ColumnTraits& column) {
    return column.is_text() || holds_json(column);
  });
  return book;
}

bool Bookkeeping::has_flag() const {
  if (!processed) return false;
  const bool takes_zero = processed->not_null || processed->has_default || marks.zero_waits;
  return processed->type == kBoolOid || (processed->is_integer() && takes_zero);
}

bool Bookkeeping::can_mark() const {
  if (!processed) return false;
  const ColumnTraits& column = *processed;
  const bool takes_mark = column.is_integer() || column.is_time() || column.is_text() ||
                          column.type == kDateOid || column.type == kTimeOfDayOid ||
                          column.type == kZonedTimeOfDayOid;
  return has_flag() || (takes_mark && (status || !column.not_null));
}

// PostgreSQL prints a constant default with parentheses and casts, such as ('0'::int8)::flag, so
// they are stripped before comparing.
bool Bookkeeping::new_rows_wait() const {
  if (!processed || status) return true;
  std::string value = processed->default_value.substr(0, processed->default_value.find("::"));
  std::erase_if(value, [](char c) { return c == '(' || c == ')'; });
  return value == "NULL" || (has_flag() && (value == waiting_value() || value == "'0'"));
}

const char* Bookkeeping::waiting_value() const {
  if (!processed || !has_flag()) return "NULL";
  return processed->type == kBoolOid ? "false" : "0";
}

bool Bookkeeping::marks_with_time() const {
  return processed && (marks.is_named() || processed->name == "processed_at") &&
         (processed->is_time() || processed->type == kDateOid);
}

// Each "not processed" condition is spelled as a partial index usually spells it (`NOT processed`),
// since the planner uses such an index only if it can prove that the query implies its predicate.
std::string Bookkeeping::waits(std::string_view row) const {
  if (status) {
    return fmt::format("{}{} IN ({})", row, quote_identifier(status->name),
                       join(marks.waiting_values, ", ", quote_literal));
  }
  if (!processed) return "true";
  const std::string column = fmt::format("{}{}", row, quote_identifier(processed->name));
  if (!has_flag()) return column + " IS NULL";
  if (processed->type == kBoolOid) {
    return processed->not_null ? "NOT " + column : column + " IS NOT TRUE";
  }
  return processed->not_null ? column + " = 0" : fmt::format("coalesce({}, 0) = 0", column);
}

std::string Bookkeeping::is_event(std::string_view row) const {
  if (!status) return "true";
  return fmt::format("({} OR {}{} = {})", waits(row), row, quote_identifier(status->name),
                     quote_literal(marks.sent_value));
}

bool Bookkeeping::waits_with(const ColumnValue& value) const {
  // A char(n) is padded with blanks.
  if (status) return value.text.substr(0, value.text.find_last_not_of(' ') + 1) != marks.sent_value;
  if (!processed || value.state == ColumnValue::State::null) return true;
  return has_flag() && (value.text == "f" || value.text == "0");
}

std::vector<Bookkeeping::Assignment> Bookkeeping::mark_assignments() const {
  std::vector<Assignment> assignments;
  if (status) assignments.push_back({status->name, quote_literal(marks.sent_value)});
  if (processed) assignments.push_back({processed->name, processed_value(*processed)});
  if (sent_time) assignments.push_back({sent_time->name, processed_value(*sent_time)});
  return assignments;
}

std::string Bookkeeping::mark() const {
  return join(mark_assignments(), ", ", [](const Assignment& each) {
    return fmt::format("{} = {}", quote_identifier(each.column), each.value);
  });
}

bool Bookkeeping::writes(const std::string& column) const {
  return (processed && processed->name == column) || (sent_time && sent_time->name == column) ||
         (notes_refusals() && retry_after->name == column);
}

std::string Bookkeeping::as_retry_time(const std::string& time) const {
  return attempts && retry_after ? as_time_of(*retry_after, time) : time;
}

std::int64_t Bookkeeping::attempts_limit() const {
  constexpr std::int64_t kMost = std::numeric_limits<std::int32_t>::max();
  if (!attempts) return kMost;
  if (attempts->type == kInt2Oid) return std::numeric_limits<std::int16_t>::max();
  if (attempts->type != kNumericOid || attempts->typmod < kTypmodOffset) return kMost;
  const auto modifier = static_cast<std::uint32_t>(attempts->typmod - kTypmodOffset);
  std::int64_t limit = 0;
  // A numeric typmod holds the precision in its upper 16 bits and the scale in its lower 16.
  for (auto digit = modifier & 0xFFFFU; digit < modifier >> 16U && limit < kMost; ++digit) {
    limit = 10 * limit + 9;
  }
  return std::min(limit, kMost);
}

std::string Bookkeeping::error_value(const std::string& text) const {
  std::string literal = quote_literal(text);
  if (!last_error) return literal;
  return holds_json(*last_error) ? fmt::format("pg_catalog.to_jsonb({}::text)", literal)
                                 : cut_to_length(*last_error, literal);
}

std::string Bookkeeping::error_text(std::string_view row) const {
  if (!last_error) return "''";
  return fmt::format("({}last_error{})", row, holds_json(*last_error) ? " #>> '{}'" : "::text");
}

}  // namespace outrider
