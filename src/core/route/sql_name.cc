// SQL names of tables: parsing and quoting (manual, "Identifiers and Key Words").
#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>

#include "base/identifier_limit.h"
#include "base/text.h"
#include "base/text_scanner.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

// Words that are neither a table's nor a column's name without quotes: "reserved" and "reserved
// (can be function or type)" in the manual's appendix "SQL Key Words", PostgreSQL 10 to 18. Sorted.
constexpr std::array<std::string_view, 101> kReserved{"all",
                                                      "analyse",
                                                      "analyze",
                                                      "and",
                                                      "any",
                                                      "array",
                                                      "as",
                                                      "asc",
                                                      "asymmetric",
                                                      "authorization",
                                                      "binary",
                                                      "both",
                                                      "case",
                                                      "cast",
                                                      "check",
                                                      "collate",
                                                      "collation",
                                                      "column",
                                                      "concurrently",
                                                      "constraint",
                                                      "create",
                                                      "cross",
                                                      "current_catalog",
                                                      "current_date",
                                                      "current_role",
                                                      "current_schema",
                                                      "current_time",
                                                      "current_timestamp",
                                                      "current_user",
                                                      "default",
                                                      "deferrable",
                                                      "desc",
                                                      "distinct",
                                                      "do",
                                                      "else",
                                                      "end",
                                                      "except",
                                                      "false",
                                                      "fetch",
                                                      "for",
                                                      "foreign",
                                                      "freeze",
                                                      "from",
                                                      "full",
                                                      "grant",
                                                      "group",
                                                      "having",
                                                      "ilike",
                                                      "in",
                                                      "initially",
                                                      "inner",
                                                      "intersect",
                                                      "into",
                                                      "is",
                                                      "isnull",
                                                      "join",
                                                      "lateral",
                                                      "leading",
                                                      "left",
                                                      "like",
                                                      "limit",
                                                      "localtime",
                                                      "localtimestamp",
                                                      "natural",
                                                      "not",
                                                      "notnull",
                                                      "null",
                                                      "offset",
                                                      "on",
                                                      "only",
                                                      "or",
                                                      "order",
                                                      "outer",
                                                      "overlaps",
                                                      "placing",
                                                      "primary",
                                                      "references",
                                                      "returning",
                                                      "right",
                                                      "select",
                                                      "session_user",
                                                      "similar",
                                                      "some",
                                                      "symmetric",
                                                      "system_user",
                                                      "table",
                                                      "tablesample",
                                                      "then",
                                                      "to",
                                                      "trailing",
                                                      "true",
                                                      "union",
                                                      "unique",
                                                      "user",
                                                      "using",
                                                      "variadic",
                                                      "verbose",
                                                      "when",
                                                      "where",
                                                      "window",
                                                      "with"};

constexpr bool may_begin(char c) {
  return is_letter(c) || c == '_' || static_cast<unsigned char>(c) >= 0x80;
}
constexpr bool may_follow(char c) { return may_begin(c) || is_digit(c) || c == '$'; }

class NameReader : public TextScanner {
 public:
  using TextScanner::TextScanner;

  /// Consumes an identifier and the spaces around it; nothing if there is none.
  std::optional<std::string> identifier() {
    while (is_space(peek())) next();
    const std::string name = take("\"") ? quoted() : unquoted();
    while (is_space(peek())) next();
    return name.empty() ? std::nullopt : std::optional(name);
  }

 private:
  std::string quoted() {
    std::string name;
    while (peek() != '\0') {
      if (take("\"") && peek() != '"') return name;
      name += next();
    }
    return {};
  }

  std::string unquoted() {
    std::string name;
    while (name.empty() ? may_begin(peek()) : may_follow(peek())) name += to_lower(next());
    return name;
  }
};

tl::unexpected<Error> refuse(const std::string& text, const std::string& reason) {
  return fail(ErrorKind::configuration, "\"" + text + "\" is not a valid table name: " + reason,
              "write schema.table as in SQL, with double quotes around a part that has upper case "
              "letters, dots or spaces");
}

/// Cuts a long name as the server does, if every encoding ends it at the same character.
std::string as_every_server_cuts(const std::string& name) {
  const std::string kept = name.substr(0, kIdentifierBytesMax);
  const auto is_one_byte = [](char c) { return static_cast<unsigned char>(c) < 0x80U; };
  return std::ranges::all_of(kept, is_one_byte) ? kept : name;
}

}  // namespace

Result<QualifiedName> parse_table_name(const std::string& text) {
  NameReader reader(text);
  std::optional<std::string> first = reader.identifier();
  if (!first) {
    return refuse(text, "it does not begin with an identifier");
  }
  if (reader.at_end()) {
    return QualifiedName{"public", as_every_server_cuts(*first)};
  }
  if (!reader.take(".")) {
    return refuse(text, "no dot follows the first part");
  }
  std::optional<std::string> second = reader.identifier();
  if (!second) {
    return refuse(text, "no identifier follows the dot");
  }
  if (!reader.at_end()) {
    return refuse(text, "something follows the table, as if a comma were missing in a list");
  }
  return QualifiedName{as_every_server_cuts(*first), as_every_server_cuts(*second)};
}

Result<std::vector<QualifiedName>> parse_table_names(const std::vector<std::string>& texts) {
  std::vector<QualifiedName> names;
  for (const std::string& text : texts) {
    OUTRIDER_TRY(names.emplace_back(), parse_table_name(text));
  }
  return names;
}

std::string quote_identifier(const std::string& name) {
  bool plain = !name.empty() && !is_digit(name[0]) &&
               std::all_of(name.begin(), name.end(),
                           [](char c) { return is_lower(c) || is_digit(c) || c == '_'; });
  if (plain && !std::binary_search(kReserved.begin(), kReserved.end(), name)) {
    return name;
  }
  return quote_doubling(name, '"');
}

std::string quote_table_name(const QualifiedName& name) {
  return quote_identifier(name.schema) + "." + quote_identifier(name.table);
}

}  // namespace outrider
