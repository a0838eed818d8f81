#include "postgres/client/query_result.h"

#include <algorithm>

#include "base/check.h"
#include "base/parse_number.h"

namespace outrider {

std::size_t QueryResult::column(std::string_view name) const {
  auto found = std::find(columns.begin(), columns.end(), name);
  OUTRIDER_CHECK(found != columns.end(), "the statement is ours and names this column");
  return static_cast<std::size_t>(found - columns.begin());
}

const std::optional<std::string>& QueryResult::value(std::size_t row, std::string_view name) const {
  OUTRIDER_CHECK(row < rows.size(), "the caller has counted the rows");
  return rows[row][column(name)];
}

std::string QueryResult::text(std::size_t row, std::string_view name) const {
  return value(row, name).value_or(std::string());
}

bool QueryResult::is_true(std::size_t row, std::string_view name) const {
  return value(row, name) == "t";
}

bool QueryResult::is_false(std::size_t row, std::string_view name) const {
  return value(row, name) == "f";
}

char QueryResult::letter(std::size_t row, std::string_view name) const {
  const std::string code = text(row, name);
  return code.empty() ? '\0' : code.front();
}

std::optional<std::int64_t> QueryResult::number(std::size_t row, std::string_view name) const {
  return parse_number(text(row, name));
}

}  // namespace outrider
