#include "core/route/impossible_entries.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/text.h"
#include "core/route/name_search.h"
#include "core/route/table_rule.h"

namespace outrider {
namespace {

constexpr char kAnyTableName[] = R"(.+\..+)";
constexpr std::ptrdiff_t kNameCharactersMax = 63;

Error impossible_entry(std::string_view words, std::string_view cause, std::string hint) {
  return {ErrorKind::configuration, fmt::format("{} can never match a table: {}", words, cause),
          std::move(hint), "TABLE_LIST"};
}

/// An invalid entry leaves nothing out here. It is reported where the rule is made.
void add_excluded_regexes(const TableExclusion& exclusion, std::vector<std::string>& regexes) {
  for (const std::string& entry : exclusion.entries) {
    if (std::optional<std::string> regex = table_entry_regex(entry)) {
      regexes.push_back(std::move(*regex));
    }
  }
}

/// Names the one exclusion that covers `regex`, or else all of them.
std::string covering_exclusions(const std::string& regex,
                                std::span<const TableExclusion> exclusions) {
  std::vector<std::string> partial;
  for (const TableExclusion& exclusion : exclusions) {
    std::vector<std::string> excluded;
    add_excluded_regexes(exclusion, excluded);
    if (!some_name_may_match({regex, kAnyTableName}, excluded)) return exclusion.words;
    if (!excluded.empty()) partial.push_back(exclusion.words);
  }
  return join(partial, " or ");
}

// Characters are counted, since the database's encoding may need only one byte for each.
bool is_too_long_for_postgres(const std::string& name) {
  return std::ranges::count_if(name, [](char c) { return (c & 0xC0) != 0x80; }) >
         kNameCharactersMax;
}

}  // namespace

std::optional<Error> why_entry_cannot_match(const std::string& entry, std::string_view words,
                                            std::span<const TableExclusion> exclusions) {
  const std::optional<std::string> regex = table_entry_regex(entry);
  if (!regex) return std::nullopt;
  if (!some_name_may_match({*regex, kAnyTableName}, {})) {
    const bool lacks_schema = some_name_may_match({*regex, "[^.]+"}, {});
    return impossible_entry(
        words,
        lacks_schema ? "it has no schema part, and is compared with the whole of \"schema.table\""
                     : "it fits no name of the form \"schema.table\"",
        R"(let it match the schema, a dot and the table, as public\.outbox and .*\.outbox do)");
  }
  std::vector<std::string> excluded;
  for (const TableExclusion& exclusion : exclusions) add_excluded_regexes(exclusion, excluded);
  if (excluded.empty() || some_name_may_match({*regex, kAnyTableName}, excluded)) {
    return std::nullopt;
  }
  return impossible_entry(
      words, "all that it matches is left out by " + covering_exclusions(*regex, exclusions),
      "correct the entry, or what leaves its tables out");
}

std::optional<Error> why_entry_cannot_match(const std::string& entry, const OutboxConfig& outbox) {
  OutboxConfig alone;
  alone.tables = {entry};
  const Result<TableRule> rule = TableRule::create(alone);
  if (!rule || !rule->has_patterns()) return std::nullopt;
  const std::string words = fmt::format("the entry {} of outbox.tables", entry);
  const QualifiedName& fixed = rule->scopes().front();
  if (is_too_long_for_postgres(fixed.schema) || is_too_long_for_postgres(fixed.table)) {
    return impossible_entry(words, "PostgreSQL cuts a name after 63 bytes",
                            "write the name as the database has it");
  }
  const TableExclusion exclusions[] = {
      {"outbox.exclude_tables", outbox.exclude_tables},
      {"the rule that patterns skip the schemas pg_*, information_schema, outrider and "
       "outrider_ddl, whose tables must be listed by name",
       {fmt::format("/{}/", kReservedSchemas)}}};
  return why_entry_cannot_match(entry, words, exclusions);
}

Error no_table_can_match(const std::vector<Error>& causes) {
  Error refusal = causes.front();
  refusal.message = "every event would be skipped, because " + join(causes, "; ", &Error::message);
  return refusal;
}

}  // namespace outrider
