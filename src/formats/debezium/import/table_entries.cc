#include "formats/debezium/import/table_entries.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"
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
    entries.exclude_tables.push_back(fmt::format("/(?!(?:{})$).*/", join(*other, "|")));
  }
  return entries;
}

}  // namespace outrider
