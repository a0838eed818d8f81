#include "postgres/table/long_names.h"

#include <fmt/format.h>

#include <cstddef>

#include "base/check.h"
#include "base/identifier_limit.h"
#include "base/utf8.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// No release has cut a table's name of up to this length.
constexpr std::size_t kNeverCutBytes = 50;
/// EUC_JP has three bytes for some of UTF-8's two, and EUC_TW four for some of its three.
constexpr std::size_t kMostAddedBytesOfCharacter = 1;

/// Returns an upper bound for the size of a name in any encoding of a server.
std::size_t widest_size(std::string_view name) {
  std::size_t size = name.size();
  for (const char byte : name) {
    const bool begins_wide_character = static_cast<unsigned char>(byte) >= 0xC0U;
    if (begins_wide_character) size += kMostAddedBytesOfCharacter;
  }
  return size;
}

std::string known_names_sql(std::string_view base, std::string_view suffix) {
  constexpr std::string_view kQuote = "$derived_names$";
  const std::string_view script = sql_file_text("outbox_table");
  const std::size_t opening = script.find(kQuote);
  const std::size_t closing = script.rfind(kQuote);
  OUTRIDER_CHECK(opening < closing, "the script has the rule for derived names");
  return fmt::format("(SELECT {rule}\n  FROM (VALUES ({base}, {suffix})) AS given(base, suffix))",
                     fmt::arg("rule", script.substr(0, closing).substr(opening + kQuote.size())),
                     fmt::arg("base", base), fmt::arg("suffix", suffix));
}

}  // namespace

std::string derive_name_sql(std::string_view base, std::string_view suffix) {
  return known_names_sql(base, suffix) + "[1]";
}

// An ordinary name needs no rule, and a script is easier to read without it.
DerivedName::DerivedName(const QualifiedName& table, std::string_view suffix)
    : label(table.table + std::string(suffix)) {
  if (table.table.size() <= kNeverCutBytes && widest_size(label) <= kIdentifierBytesMax) {
    name = quote_literal(label);
    known_names = fmt::format("ARRAY[{}]::name[]", name);
    return;
  }
  name = derive_name_sql(quote_literal(table.table), quote_literal(suffix));
  // The cast lets ANY take it for an array, and not for a subquery.
  known_names = known_names_sql(quote_literal(table.table), quote_literal(suffix)) + "::name[]";
  label = fmt::format("*{}", suffix);
}

std::string numbered_name_sql(std::string_view name, std::string_view number) {
  return fmt::format(
      R"((SELECT CASE WHEN octet_length(plain || digits) <= {limit} THEN plain
    ELSE left(plain, -length(digits)) END || digits
  FROM (VALUES ({name}::text, concat({number}))) AS numbered(plain, digits)))",
      fmt::arg("limit", kIdentifierBytesMax), fmt::arg("name", name), fmt::arg("number", number));
}

bool may_be_cut(const QualifiedName& table) {
  return widest_size(table.schema) > kIdentifierBytesMax ||
         widest_size(table.table) > kIdentifierBytesMax;
}

std::string name_fits_sql(const QualifiedName& table) {
  return fmt::format("greatest(octet_length({schema}), octet_length({table})) <= {limit}",
                     fmt::arg("schema", quote_literal(table.schema)),
                     fmt::arg("table", quote_literal(table.table)),
                     fmt::arg("limit", kIdentifierBytesMax));
}

std::string cut_name_hint(const QualifiedName& table, std::string otherwise) {
  const QualifiedName stored{std::string(stored_identifier(table.schema)),
                             std::string(stored_identifier(table.table))};
  if (stored == table) return otherwise;
  return fmt::format(
      "PostgreSQL keeps only {} bytes of a name: list the table in outbox.tables as the database "
      "has it, which in UTF-8 is {}",
      kIdentifierBytesMax, quote_table_name(stored));
}

Error cut_name_error(const QualifiedName& table) {
  return {ErrorKind::configuration,
          fmt::format("the name {} is longer than PostgreSQL's limit of {} bytes",
                      quote_table_name(table), kIdentifierBytesMax),
          cut_name_hint(table, "choose a shorter name"),
          {}};
}

}  // namespace outrider
