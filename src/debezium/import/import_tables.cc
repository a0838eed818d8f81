#include "debezium/import/import_tables.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "debezium/import/import_transforms.h"
#include "debezium/pattern_list.h"
#include "outrider/base/text.h"
#include "outrider/route/outbox_layout.h"

namespace outrider {
namespace {

/// "public\.outbox" and "public.outbox" are a name. With capitals only the database knows it.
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
std::vector<QualifiedName> plain_names(const std::vector<std::string>& patterns) {
  std::vector<QualifiedName> tables;
  for (const std::string& pattern : patterns) {
    const std::optional<std::string> name = plain_name(pattern);
    if (!name) return {};
    const std::size_t dot = name->find('.');
    tables.push_back({name->substr(0, dot), name->substr(dot + 1)});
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

  bool lists(const QualifiedName& name) {
    const std::string text = name.schema + "." + name.table;
    return (include.empty() || include.matches(text)) && !exclude.matches(text) &&
           (include_schemas.empty() || include_schemas.matches(name.schema)) &&
           !exclude_schemas.matches(name.schema);
  }

  bool routes(const QualifiedName& name) {
    return lists(name) &&
           (!topics || topics->applies(topic_prefix + "." + name.schema + "." + name.table));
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

QualifiedName in_lower_case(const QualifiedName& name) {
  return {to_lower(name.schema), to_lower(name.table)};
}

void tell_of_other_tables(ImportDraft& draft, const std::vector<QualifiedName>& others) {
  if (others.empty()) return;
  draft.notices.push_back(
      "changes of these captured tables are no longer published, since they are no outbox: " +
      join(others, ", ", quote_table_name) +
      "; if anybody reads them, keep Debezium running for them on a slot of its own");
}

/// The database's tables in the order of the plain names, with those of the names that it lacks.
std::vector<FoundTable> with_named_tables(ImportDraft& draft, std::vector<FoundTable> tables,
                                          const std::vector<QualifiedName>& named,
                                          bool may_be_missing) {
  const auto folded = [](const FoundTable& table) { return in_lower_case(table.name); };
  for (const QualifiedName& name : named) {
    if (std::ranges::find(tables, name, folded) != tables.end()) continue;
    if (may_be_missing) {
      draft.notices.push_back("table.include.list names " + quote_table_name(name) +
                              ", which does not exist; restart the relay if it is made later");
    } else {
      tables.push_back({name, {}});
    }
  }
  std::ranges::stable_sort(tables, {}, [&](const FoundTable& table) {
    return std::ranges::find(named, folded(table)) - named.begin();
  });
  return tables;
}

/// A plain name also matches tables that differ from it in case. One that the publication lacks
/// has never reached the connector, and is no reason to refuse the table that is meant.
void drop_unpublished_twins(ImportDraft& draft, std::vector<FoundTable>& tables,
                            const std::vector<QualifiedName>& named) {
  for (const QualifiedName& name : named) {
    if (std::ranges::find(tables, name, &FoundTable::name) == tables.end()) continue;
    const auto is_twin = [&name](const FoundTable& table) {
      return table.is_unpublished && table.name != name && in_lower_case(table.name) == name;
    };
    for (const FoundTable& table : tables) {
      if (!is_twin(table)) continue;
      draft.notices.push_back("table.include.list also matches " + quote_table_name(table.name) +
                              ", which the publication lacks: its rows are not published");
    }
    std::erase_if(tables, is_twin);
  }
}

struct SortedTables {
  std::vector<QualifiedName> outboxes;
  std::vector<QualifiedName> unfit;  ///< The router sees them, and they lack its columns.
  std::vector<QualifiedName> others;
};

SortedTables sort_tables(const std::vector<FoundTable>& tables, Captured& captured) {
  SortedTables sorted;
  for (const FoundTable& table : tables) {
    if (!captured.lists(table.name)) continue;
    const bool is_routed = captured.routes(table.name);
    // A partition is a part of its table where that is captured too.
    const bool has_root = std::ranges::any_of(table.ancestors, [&](const QualifiedName& name) {
      return is_routed ? captured.routes(name) : captured.lists(name);
    });
    if (has_root) continue;
    auto& group = !is_routed ? sorted.others : table.has_columns ? sorted.outboxes : sorted.unfit;
    group.push_back(table.name);
  }
  return sorted;
}

}  // namespace

Result<std::vector<QualifiedName>> import_tables(ImportDraft& draft, const ImportRequest& request,
                                                 const SecretText& dsn) {
  std::vector<QualifiedName> named = plain_names(list_items(draft.value_of("table.include.list")));
  if (!request.tables.empty()) {
    OUTRIDER_TRY(std::vector<QualifiedName> given, parse_table_names(request.tables));
    std::erase_if(named, [&given](const QualifiedName& name) {
      return std::ranges::find(given, name, in_lower_case) != given.end();
    });
    tell_of_other_tables(draft, named);
    return given;
  }
  OUTRIDER_TRY(Captured captured, Captured::create(draft));
  const char* hint = "name the outbox tables with --table SCHEMA.TABLE";
  Result<std::vector<FoundTable>> all = fail(
      ErrorKind::configuration,
      "which tables the connector captures is said by patterns, and no database was asked", hint);
  const NameAdjustment names =
      read_name_adjustment(draft.values, kFieldNamesKey).value_or(NameAdjustment::none);
  if (request.find_tables) {
    all = request.find_tables({dsn, needed_columns(draft), names,
                               draft.value_of("slot.name", "debezium"),
                               draft.value_of("publication.name", "dbz_publication")});
  }
  if (!all && named.empty()) return fail(std::move(all).error());
  std::vector<FoundTable> found = all.value_or(std::vector<FoundTable>());
  drop_unpublished_twins(draft, found, named);
  // Debezium passes over a name that matches nothing: a signal table that was never made or, where
  // the events are messages, a made-up name. That is a mistake only if it leaves no events at all.
  const bool has_outbox = !sort_tables(found, captured).outboxes.empty();
  const bool has_messages = decodes_messages(draft.values);
  const bool may_be_missing = all && (has_messages || has_outbox) && !request.makes_tables;
  SortedTables sorted =
      sort_tables(with_named_tables(draft, std::move(found), named, may_be_missing), captured);
  // The start then says which column is missing.
  if (sorted.outboxes.empty() && !named.empty()) std::swap(sorted.outboxes, sorted.unfit);
  if (sorted.outboxes.empty() && !has_messages) {
    return fail(ErrorKind::configuration,
                "no table of the database is captured by the connector and has the columns that "
                "its router needs (" +
                    join(needed_columns(draft), ", ") + ")",
                hint);
  }
  sorted.others.insert(sorted.others.end(), sorted.unfit.begin(), sorted.unfit.end());
  tell_of_other_tables(draft, sorted.others);
  return std::move(sorted.outboxes);
}

}  // namespace outrider
