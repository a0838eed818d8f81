#include "postgres/table/column_traits.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/identifier_limit.h"
#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {

std::string column_default_sql(std::string_view attribute) {
  return fmt::format(
      "CASE "
      "WHEN {attribute}.attgenerated <> '' THEN 'GENERATED' "
      "ELSE coalesce("
      "(SELECT pg_catalog.pg_get_expr(adbin, 0) "
      "FROM pg_catalog.pg_attrdef "
      "WHERE adrelid = {attribute}.attrelid AND adnum = {attribute}.attnum), "
      "(SELECT typdefault FROM pg_catalog.pg_type WHERE oid = {attribute}.atttypid), "
      "'NULL') "
      "END",
      fmt::arg("attribute", attribute));
}

// A column may own its sequence, or only name it in its default, as a copy of a table does. The
// cache of such a sequence causes only a warning, since tables are polled by such columns. A larger
// step means that writers take ids in blocks, unless they cannot write the column.
std::string sequence_cache_sql(std::string_view attribute) {
  return fmt::format(
      R"(CASE
  WHEN {attribute}.attidentity <> '' OR {attribute}.atthasdef
    THEN (
      SELECT pg_catalog.max((
        SELECT seqcache
        FROM pg_catalog.pg_sequence
        WHERE seqrelid = used.oid
          AND (used.is_owned OR seqcache = 1)
          AND (seqincrement = 1 OR seqincrement > 0 AND {attribute}.attidentity = 'a')))
      FROM (
        SELECT objid, true
        FROM pg_catalog.pg_depend
        WHERE refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass
          AND classid = refclassid
          AND refobjid = {attribute}.attrelid
          AND refobjsubid = {attribute}.attnum
        UNION ALL
        SELECT refobjid, false
        FROM pg_catalog.pg_depend
        WHERE classid = 'pg_catalog.pg_attrdef'::pg_catalog.regclass
          AND {default} LIKE 'nextval(%'
          AND objid = (
            SELECT oid
            FROM pg_catalog.pg_attrdef
            WHERE adrelid = {attribute}.attrelid
              AND adnum = {attribute}.attnum)) used(oid, is_owned))
END)",
      fmt::arg("attribute", attribute), fmt::arg("default", column_default_sql(attribute)));
}

std::optional<std::string> ColumnTraits::constant_default() const {
  if (parse_number(default_value)) return default_value;
  const std::size_t end = default_value.rfind("'::");
  if (!default_value.starts_with("'") || end == std::string::npos) return std::nullopt;
  return replace_all(default_value.substr(1, end - 1), "''", "'");
}

bool ColumnTraits::defaults_to_clock() const {
  const std::string text = to_lower(default_value);
  const auto occurs = [&text](const char* call) { return text.find(call) != std::string::npos; };
  return std::ranges::any_of(
      std::array{"now()", "_timestamp()", "current_timestamp", "localtimestamp"}, occurs);
}

// The server prints AT TIME ZONE as it was written, or as the function behind it.
std::string ColumnTraits::zone_of_default() const {
  for (const std::string_view opening : {"AT TIME ZONE '", "timezone('"}) {
    const std::size_t at = default_value.find(opening);
    if (at == std::string::npos) continue;
    const std::string rest = default_value.substr(at + opening.size());
    return rest.substr(0, rest.find('\''));
  }
  return {};
}

std::string is_real_time_sql(const std::string& time) {
  return fmt::format("(pg_catalog.date_part('epoch', {}) BETWEEN 86400 AND 2e11) IS TRUE", time);
}

const ColumnTraits* find_traits(std::span<const ColumnTraits> columns, std::string_view name) {
  const auto found = std::ranges::find_if(
      columns, [name](const ColumnTraits& column) { return is_stored_as(name, column.name); });
  return found == columns.end() ? nullptr : &*found;
}

}  // namespace outrider
