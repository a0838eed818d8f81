#include "debezium/import/import_tables.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "debezium/import/import_transforms.h"
#include "debezium/pattern_list.h"
#include "outrider/route/outbox_layout.h"

namespace outrider {
namespace {

/// "public\.outbox" and "public.outbox" are a name. Capitals are not: they match any case.
std::optional<std::string> plain_name(std::string_view pattern) {
  std::string name;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern.substr(i).starts_with("\\.")) {
      ++i;
    }
    const char c = pattern[i];
    if (c != '.' && c != '_' && !(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9')) {
      return std::nullopt;
    }
    name += c;
  }
  return std::count(name.begin(), name.end(), '.') == 1 ? std::optional(name) : std::nullopt;
}

/// Empty if one of them is a pattern.
std::vector<FoundTable> plain_names(const std::vector<std::string>& patterns) {
  std::vector<FoundTable> tables;
  for (const std::string& pattern : patterns) {
    const std::optional<std::string> name = plain_name(pattern);
    if (!name) return {};
    const std::size_t dot = name->find('.');
    tables.push_back({{name->substr(0, dot), name->substr(dot + 1)}, {}});
  }
  return tables;
}

/// Debezium's lists, and the predicate of its router. Patterns are Java's.
struct Captured {
  PatternList include;
  PatternList exclude;
  PatternList include_schemas;
  PatternList exclude_schemas;
  std::optional<TopicMatch> topics;
  std::string topic_prefix;

  static Result<Captured> create(const ImportDraft& draft) {
    const auto list = [&draft](const char* key) {
      return PatternList::create(key, draft.value_of(key));
    };
    Captured made;
    OUTRIDER_TRY(made.include, list("table.include.list"));
    OUTRIDER_TRY(made.exclude, list("table.exclude.list"));
    OUTRIDER_TRY(made.include_schemas, list("schema.include.list"));
    OUTRIDER_TRY(made.exclude_schemas, list("schema.exclude.list"));
    OUTRIDER_TRY(made.topics, router_topics(draft));
    made.topic_prefix = topic_prefix_of(draft);
    return made;
  }

  bool takes(const QualifiedName& name) {
    const std::string text = name.schema + "." + name.table;
    return (include.empty() || include.matches(text)) && !exclude.matches(text) &&
           (include_schemas.empty() || include_schemas.matches(name.schema)) &&
           !exclude_schemas.matches(name.schema) &&
           (!topics || topics->applies(topic_prefix + "." + text));
  }
};

/// The columns without which Debezium's router fails on a row.
std::vector<std::string> needed_columns(const ImportDraft& draft) {
  const std::string prefix = "transforms." + draft.router + ".";
  return {draft.value_of(prefix + "table.field.event.id", "id"),
          draft.value_of(prefix + "table.field.event.key", "aggregateid"),
          draft.value_of(prefix + "table.field.event.payload", "payload"),
          draft.value_of(prefix + "route.by.field", "aggregatetype")};
}

}  // namespace

Result<std::vector<std::string>> import_tables(const ImportDraft& draft,
                                               const ImportRequest& request,
                                               const SecretText& dsn) {
  if (!request.tables.empty()) {
    return request.tables;
  }
  OUTRIDER_TRY(Captured captured, Captured::create(draft));
  const char* hint = "name the outbox tables with --table SCHEMA.TABLE";
  std::vector<FoundTable> all = plain_names(list_items(draft.value_of("table.include.list")));
  if (all.empty() && !request.find_tables) {
    return fail(
        ErrorKind::configuration,
        "which tables the connector captures is said by patterns, and no database was asked", hint);
  }
  if (all.empty()) {
    OUTRIDER_TRY(all, request.find_tables({dsn, needed_columns(draft)}));
  }
  std::vector<std::string> found;
  for (const FoundTable& table : all) {
    // A partition is a part of its table where that is captured too.
    const bool has_root =
        std::any_of(table.ancestors.begin(), table.ancestors.end(),
                    [&captured](const QualifiedName& name) { return captured.takes(name); });
    if (captured.takes(table.name) && !has_root) {
      found.push_back(quote_table_name(table.name));
    }
  }
  if (found.empty()) {
    return fail(ErrorKind::configuration,
                "no table of the database is captured by the connector and has the columns that "
                "its router needs",
                hint);
  }
  return found;
}

}  // namespace outrider
