#include "core/route/table_rule.h"

#include <fmt/format.h>

#include <cstddef>
#include <optional>
#include <utility>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "core/route/portable_regex.h"
#include "core/route/topic_pattern.h"

namespace outrider {
namespace {

/// Table patterns reuse TopicPattern, which does regex replacement. A table name matches if the
/// replacement turns it into this text.
constexpr char kMatched[] = "";

struct TableEntry {
  std::string regex;
  /// The schema and table name of this outbox.tables entry. Either is empty if it is a pattern.
  QualifiedName scope;
  std::string schema_regex = ".*";

  bool is_name() const { return !scope.schema.empty() && !scope.table.empty(); }
};

bool is_regex_entry(std::string_view text) {
  return text.size() > 2 && text.starts_with('/') && text.ends_with('/');
}

/// Whether the text has `*` or `?` outside double quotes, and so cannot be a plain table name.
bool has_wildcard(std::string_view text) {
  bool in_quotes = false;
  for (const char c : text) {
    in_quotes = in_quotes != (c == '"');
    if (!in_quotes && (c == '*' || c == '?')) return true;
  }
  return false;
}

/// Parses a `schema.table` pattern as psql does: each name may mix quoted and unquoted text.
std::optional<TableEntry> parse_wildcards(std::string_view text) {
  struct Part {
    std::string regex;
    std::string literal;
    bool varies = false;
  };
  std::vector<Part> parts(1);
  bool in_quotes = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = in_quotes ? text[i] : to_lower(text[i]);
    const bool is_doubled_quote = in_quotes && text.substr(i, 2) == "\"\"";
    if (c == '"' && !is_doubled_quote) {
      in_quotes = !in_quotes;
    } else if (!in_quotes && c == '.') {
      parts.emplace_back();
    } else if (!in_quotes && (c == '*' || c == '?')) {
      parts.back().regex += c == '*' ? "[^.]*" : "[^.]";
      parts.back().varies = true;
    } else if (in_quotes ? c != '\0' : is_alnum(c) || c == '_' || c == '$' || (c & 0x80) != 0) {
      parts.back().regex += regex_literal({&c, 1});
      parts.back().literal += c;
      i += is_doubled_quote ? 1 : 0;
    } else {
      return std::nullopt;
    }
  }
  if (parts.size() == 1) parts.insert(parts.begin(), Part{"public", "public"});
  if (in_quotes || parts.size() != 2 || parts[0].regex.empty() || parts[1].regex.empty()) {
    return std::nullopt;
  }
  const auto fixed = [](const Part& part) { return part.varies ? std::string() : part.literal; };
  TableEntry entry{parts[0].regex + "\\." + parts[1].regex, {fixed(parts[0]), fixed(parts[1])}};
  // Use the pattern's schema part as a schema filter only if the pattern has no quoted dot. Such a
  // dot could match the separator in "schema.table", and so match a table of another schema.
  if ((parts[0].literal + parts[1].literal).find('.') == std::string::npos) {
    entry.schema_regex = parts[0].regex;
  }
  return entry;
}

Result<TableEntry> parse_table_entry(const std::string& text) {
  const std::string refusal = fmt::format("\"{}\" is not a valid table pattern", text);
  if (is_regex_entry(text)) {
    Result<std::string> regex = portable_regex(std::string_view(text).substr(1, text.size() - 2));
    if (!regex) {
      return fail(ErrorKind::configuration, refusal + ": " + regex.error().message,
                  regex.error().hint);
    }
    return TableEntry{"(?:" + *regex + ")", {}};
  }
  if (!has_wildcard(text)) {
    OUTRIDER_TRY(const QualifiedName name, parse_table_name(text));
    return TableEntry{regex_literal(name.schema + "." + name.table), name};
  }
  if (std::optional<TableEntry> entry = parse_wildcards(trim(text, " \t"))) {
    return *entry;
  }
  return fail(ErrorKind::configuration, refusal,
              "write schema.table with * for any characters and ? for one, such as "
              "tenant_*.outbox, with capitals and punctuation in double quotes, such as "
              "\"Tenant-\"*.outbox, or a regular expression between slashes");
}

}  // namespace

Result<TableRule> TableRule::create(const OutboxConfig& outbox) {
  TableRule rule;
  std::vector<std::string> included;
  std::vector<std::string> schemas;
  for (const std::string& text : outbox.tables) {
    OUTRIDER_TRY(TableEntry entry, parse_table_entry(text));
    if (!entry.is_name()) {
      included.push_back(std::move(entry.regex));
      schemas.push_back(std::move(entry.schema_regex));
      rule.scopes_.push_back(std::move(entry.scope));
    } else if (rule.listed_.insert(entry.scope).second) {
      rule.names_.push_back(std::move(entry.scope));
    } else {
      return fail(ErrorKind::configuration,
                  "outbox.tables names " + quote_table_name(entry.scope) + " twice",
                  "name each outbox table once");
    }
  }
  std::vector<std::string> excluded = {kReservedSchemas};
  for (const std::string& text : outbox.exclude_tables) {
    OUTRIDER_TRY(TableEntry entry, parse_table_entry(text));
    excluded.push_back(std::move(entry.regex));
  }
  if (included.empty()) return rule;
  rule.regex_ = fmt::format("(?s)^(?!(?:{})$)(?:{})$", join(excluded, "|"), join(included, "|"));
  rule.schema_regex_ = fmt::format("(?s)^(?:{})$", join(schemas, "|"));
  Result<TopicPattern> compiled = TopicPattern::create(rule.regex_, kMatched);
  if (!compiled) {
    return fail(ErrorKind::configuration,
                "the patterns of outbox.tables and outbox.exclude_tables cannot be compiled",
                "check their counts in braces, or write fewer and shorter patterns");
  }
  rule.compiled_ = std::make_shared<TopicPattern>(std::move(*compiled));
  return rule;
}

// If the regex engine fails, the table counts as a match, because skipping it could lose events.
bool TableRule::matches(const QualifiedName& table) const {
  if (lists(table) || compiled_ == nullptr) return lists(table);
  const std::string name = table.schema + "." + table.table;
  return compiled_->apply(name).value_or(kMatched) == kMatched;
}

bool is_table_pattern(const std::string& entry) {
  const Result<TableEntry> parsed = parse_table_entry(entry);
  return parsed && !parsed->is_name();
}

std::optional<std::string> table_entry_regex(const std::string& entry) {
  const Result<TableEntry> parsed = parse_table_entry(entry);
  return parsed ? std::optional(parsed->regex) : std::nullopt;
}

}  // namespace outrider
