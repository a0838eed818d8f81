#include "postgres/client/filter_sql.h"

#include <fmt/core.h>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string like_literal(const std::string& pattern) {
  std::string like;
  for (const char c : pattern) {
    if (c == '%' || c == '_' || c == '\\') like += '\\';
    like += c == '*' ? '%' : c;
  }
  return quote_literal(like);
}

}  // namespace

std::string filter_sql(const FilterConfig& filter, const TypePlace& place, std::string_view row) {
  std::string type = std::string(row) + quote_always(place.column);
  if (!place.members.empty()) {
    type = fmt::format("pg_catalog.jsonb_extract_path_text({}, {})", type,
                       join(place.members, ", ", quote_literal));
  }
  // Unlike a cast, concat() gives the text that the stream has: with the blanks of a char(n).
  const auto matches = [&type](const std::vector<std::string>& patterns) {
    return fmt::format("pg_catalog.concat({}) COLLATE \"C\" LIKE ANY (ARRAY[{}]::text[])", type,
                       join(patterns, ", ", like_literal));
  };
  return fmt::format("({} AND NOT {})", filter.include.empty() ? "true" : matches(filter.include),
                     matches(filter.exclude));
}

}  // namespace outrider
