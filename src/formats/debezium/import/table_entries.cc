#include "formats/debezium/import/table_entries.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "core/route/impossible_entries.h"
#include "core/route/portable_regex.h"
#include "formats/debezium/import/import_transforms.h"
#include "formats/debezium/import/regex_rest.h"
#include "formats/debezium/pattern_list.h"

namespace outrider {
namespace {

using Regexes = std::vector<std::string>;

std::string_view without_case_flag(std::string_view regex) {
  return regex.substr(regex.starts_with("(?i)") ? 4 : 0);
}

std::string as_entry(std::string_view regex) {
  return fmt::format("/{}/", without_case_flag(regex));
}

/// Converts the setting `key`, such as schema.include.list, to regexes that match "schema.table"
/// for every table in the listed schemas.
Result<Regexes> tables_in_schemas(const ImportDraft& draft, const char* key) {
  Regexes regexes;
  for (const std::string& item : pattern_list_items(draft.value_of(key))) {
    for (std::string_view schema : regex_alternatives(without_case_flag(item))) {
      schema.remove_suffix(schema.ends_with('$') && !schema.ends_with("\\$") ? 1 : 0);
      if (replace_all(schema, "\\$", "").find('$') != std::string::npos) {
        return fail(ErrorKind::configuration, fmt::format("{} has a $ inside \"{}\"", key, item));
      }
      regexes.push_back(fmt::format("{}\\.[^.]*", schema));
    }
  }
  return regexes;
}

Result<Regexes> tables_of_topics(const ImportDraft& draft, const TopicMatch& topics) {
  std::optional<Regexes> rests = regex_rest(topics.text, topic_prefix_of(draft) + ".");
  if (!rests) {
    return fail(ErrorKind::configuration,
                fmt::format("the topic prefix cannot be taken off the router's predicate \"{}\"",
                            topics.text));
  }
  std::erase(*rests, "");
  return std::move(*rests);
}

std::string entry_for_all_but(const Regexes& regexes) {
  return fmt::format("/(?!(?:{})$).*/", join(regexes, "|"));
}

TableExclusion exclusion_of(std::string words, const Regexes& regexes) {
  TableExclusion exclusion{std::move(words), {}};
  for (const std::string& regex : regexes) exclusion.entries.push_back(as_entry(regex));
  return exclusion;
}

/// A list that cannot be converted leaves nothing out here.
std::vector<TableExclusion> list_exclusions(const ImportDraft& draft) {
  const auto schemas = [&draft](const char* key) {
    return tables_in_schemas(draft, key).value_or(Regexes());
  };
  std::vector<TableExclusion> exclusions = {
      exclusion_of("table.exclude.list", pattern_list_items(draft.value_of("table.exclude.list"))),
      exclusion_of("schema.exclude.list", schemas("schema.exclude.list"))};
  if (const Regexes included = schemas("schema.include.list"); !included.empty()) {
    exclusions.push_back({"schema.include.list", {entry_for_all_but(included)}});
  }
  return exclusions;
}

Result<TableExclusion> predicate_exclusion(const ImportDraft& draft) {
  OUTRIDER_TRY(const std::optional<TopicMatch> topics, router_topics(draft));
  if (!topics) return TableExclusion{};
  OUTRIDER_TRY(const Regexes routed, tables_of_topics(draft, *topics));
  const std::string words =
      fmt::format(R"(the router's predicate "{}", which is compared with "{}.schema.table")",
                  topics->text, topic_prefix_of(draft));
  return topics->negate ? exclusion_of(words, routed)
                        : TableExclusion{words, {entry_for_all_but(routed)}};
}

}  // namespace

Result<TableEntries> table_entries(const ImportDraft& draft, const Regexes& included) {
  // A table is included only if it matches a regex from each of these lists.
  std::vector<Regexes> conditions;
  if (!included.empty()) conditions.push_back(included);
  Regexes excluded = pattern_list_items(draft.value_of("table.exclude.list"));
  OUTRIDER_TRY(const std::optional<TopicMatch> topics, router_topics(draft));
  if (topics) {
    OUTRIDER_TRY(const Regexes routed, tables_of_topics(draft, *topics));
    Regexes& list = topics->negate ? excluded : conditions.emplace_back();
    list.insert(list.end(), routed.begin(), routed.end());
  }
  OUTRIDER_TRY(Regexes schemas, tables_in_schemas(draft, "schema.include.list"));
  if (!schemas.empty()) conditions.push_back(std::move(schemas));
  OUTRIDER_TRY(schemas, tables_in_schemas(draft, "schema.exclude.list"));
  excluded.insert(excluded.end(), schemas.begin(), schemas.end());
  if (conditions.empty()) conditions.push_back({".*"});

  TableEntries entries;
  if (std::ranges::count(excluded, ".*") > 0 || std::ranges::any_of(conditions, &Regexes::empty)) {
    return entries;
  }
  for (const std::string& regex : conditions.front()) entries.tables.push_back(as_entry(regex));
  for (const std::string& regex : excluded) entries.exclude_tables.push_back(as_entry(regex));
  for (auto other = conditions.begin() + 1; other != conditions.end(); ++other) {
    entries.exclude_tables.push_back(entry_for_all_but(*other));
  }
  return entries;
}

ImpossibleItems find_impossible_items(const ImportDraft& draft) {
  const std::vector<TableExclusion> lists = list_exclusions(draft);
  std::vector<TableExclusion> with_predicate = lists;
  with_predicate.push_back(predicate_exclusion(draft).value_or(TableExclusion{}));
  const Regexes written = pattern_list_items(draft.value_of("table.include.list"));
  const Regexes items = written.empty() ? Regexes{".*"} : written;
  ImpossibleItems found;
  std::vector<Error> causes;
  for (const std::string& item : items) {
    const std::string words = written.empty()
                                  ? "the default of table.include.list"
                                  : fmt::format("the entry \"{}\" of table.include.list", item);
    std::optional<Error> cause = why_entry_cannot_match(as_entry(item), words, lists);
    // A table may be captured for another purpose, so the predicate alone causes no warning.
    if (cause) {
      found.uncaptured.push_back(*cause);
    } else if (!with_predicate.back().entries.empty()) {
      cause = why_entry_cannot_match(as_entry(item), words, with_predicate);
    }
    if (cause) causes.push_back(std::move(*cause));
  }
  if (causes.size() == items.size()) found.refusal = no_table_can_match(causes);
  return found;
}

}  // namespace outrider
