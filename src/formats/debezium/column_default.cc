#include "formats/debezium/column_default.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "base/text.h"
#include "formats/debezium/java/java_values.h"
#include "formats/debezium/postgres_text.h"

namespace outrider {
namespace {

using What = ColumnKind::What;

bool is_name_character(char c) { return is_alnum(c) || c == '_' || c == '.'; }

/// A call at the front, "now()" or "(now() + ...", or one of the words for the present.
bool is_function(std::string_view expression) {
  constexpr std::array<std::string_view, 5> kPresent = {
      "CURRENT_TIMESTAMP", "CURRENT_TIME", "CURRENT_DATE", "LOCALTIME", "LOCALTIMESTAMP"};
  if (std::ranges::find(kPresent, expression) != kPresent.end()) return true;
  std::size_t at = expression.starts_with('(') ? 1 : 0;
  const std::size_t name = at;
  while (at < expression.size() && is_name_character(expression[at])) ++at;
  if (at == name || at >= expression.size() || expression[at] != '(') return false;
  const std::size_t end = expression.find_first_of(")\n", at);
  return end != std::string_view::npos && expression[end] == ')';
}

/// The first quoted text, or all of an expression that has none.
std::optional<std::string> literal(std::string_view expression) {
  const std::size_t begin = expression.find('\'');
  if (begin == std::string_view::npos) {
    if (expression.starts_with("NULL::")) return std::nullopt;
    return std::string(expression);
  }
  std::string text;
  for (std::size_t at = begin + 1; at < expression.size(); ++at) {
    if (expression.substr(at).starts_with("''")) {
      ++at;
    } else if (expression[at] == '\'') {
      break;
    }
    text += expression[at];
  }
  return text;
}

/// An enum's value must be cast to its type, and keeps doubled quotes.
std::optional<std::string_view> enum_literal(std::string_view expression, std::string_view type) {
  const std::size_t cast = expression.rfind("::");
  if (cast == std::string_view::npos) return std::nullopt;
  std::string_view name = expression.substr(cast + 2);
  name.remove_prefix(std::min(name.rfind('.') + 1, name.size()));
  if (name.starts_with('"') && name.ends_with('"') && name.size() > 2) {
    name = name.substr(1, name.size() - 2);
  }
  const std::string_view value = expression.substr(0, cast);
  const bool quoted = value.size() > 1 && value.starts_with('\'') && value.ends_with('\'');
  return quoted && name == type ? std::optional(value.substr(1, value.size() - 2)) : std::nullopt;
}

/// An array's default counts only as a literal of one dimension, without quotes or NULLs.
std::optional<std::string_view> array_literal(std::string_view expression) {
  const std::size_t end = expression.find_first_of("'\"\\{}", 2);
  if (!expression.starts_with("'{") || end == std::string_view::npos ||
      !expression.substr(end).starts_with("}'::") || !expression.ends_with("[]")) {
    return std::nullopt;
  }
  const bool has_null = std::ranges::count(split_at(expression.substr(2, end - 2), ','),
                                           std::string_view("NULL")) > 0;
  return has_null ? std::nullopt : std::optional(expression.substr(1, end));
}

/// What a function's result is taken for.
std::string_view placeholder(const ColumnKind& kind, const TypeFacts& type) {
  if (type.name == "json" || type.name == "jsonb") return "{}";
  if (type.name == "uuid") return "00000000-0000-0000-0000-000000000000";
  if (kind.what == What::bits) return type.name == "varbit" ? "0" : "00";
  return kind.what == What::text ? "" : fallback_text(kind);
}

/// Java's parsers refuse "(1 + 2)", and so does this before the value's own conversion.
bool is_plain_value(const ColumnKind& kind, std::string_view text) {
  switch (kind.what) {
    case What::int16:
    case What::int32:
    case What::int64:
      return read_integer<std::int64_t>(text).has_value();
    case What::decimal:
    case What::decimal_text:
    case What::decimal_double:
      return read_decimal(text).has_value();
    case What::bits:
      return text.find_first_not_of("01") == std::string_view::npos;
    default:
      return true;
  }
}

}  // namespace

ConnectValue default_of(const ColumnKind& kind, const TypeFacts& type, std::string_view expression,
                        const ColumnSettings& settings) {
  if (!kind.has_default) {
    return {};
  }
  std::optional<std::string> text;
  if (kind.what == What::array) {
    text = array_literal(expression);
  } else if (type.kind == 'e') {
    text = enum_literal(expression, type.name);
  } else if (is_function(expression)) {
    text = placeholder(kind, type);
  } else {
    text = literal(expression);
  }
  if (!text || !is_plain_value(kind, *text)) {
    return {};
  }
  if (kind.what == What::boolean && type.name == "bool") {
    const bool is_true = *text == "true" || *text == "t";
    return ConnectValue{is_true};
  }
  return convert_text(kind, *text, settings);
}

}  // namespace outrider
