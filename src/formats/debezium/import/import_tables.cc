#include "formats/debezium/import/import_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "core/route/portable_regex.h"
#include "core/route/table_rule.h"
#include "formats/debezium/import/import_transforms.h"
#include "formats/debezium/pattern_list.h"

namespace outrider {
namespace {

/// Each one lengthens the expression that PostgreSQL matches against every table.
constexpr std::size_t kExcludedNamesMax = 200;
/// Groups multiply; an item with more combinations stays a pattern.
constexpr std::size_t kSpellingStepsMax = 200;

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

/// The plain names that an item spells out, as "public\.(a|b)" does. Empty if it matches others.
std::set<std::string> spelled_names(const std::string& item) {
  std::set<std::string> names;
  std::vector<std::string> open = {replace_all(item, "(?:", "(")};
  for (std::size_t steps = 0; !open.empty(); ++steps) {
    if (steps == kSpellingStepsMax) return {};
    const std::string text = std::move(open.back());
    open.pop_back();
    const std::size_t end = text.find(')');
    const std::size_t begin = text.rfind('(', end);
    if (end != std::string::npos && begin != std::string::npos) {
      const std::string inner = text.substr(begin + 1, end - begin - 1);
      for (const std::string_view choice : regex_alternatives(inner)) {
        open.push_back(fmt::format("{}{}{}", text.substr(0, begin), choice, text.substr(end + 1)));
      }
      continue;
    }
    for (const std::string_view choice : regex_alternatives(text)) {
      const std::optional<std::string> name = plain_name(choice);
      if (!name) return {};
      names.insert(*name);
    }
  }
  return names;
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
      "changes of these captured tables are no longer published, since they are not outboxes: " +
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
                              ", which does not exist");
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

/// Takes those out of `sorted.unfit` that are meant as outboxes. Skipping one would lose its
/// events.
std::vector<QualifiedName> take_damaged_outboxes(SortedTables& sorted,
                                                 const std::vector<FoundTable>& found,
                                                 const TableRule& rule) {
  std::set<std::string> usual_names = {"outbox"};
  for (const QualifiedName& name : sorted.outboxes) usual_names.insert(to_lower(name.table));
  const std::set<QualifiedName> unfit(sorted.unfit.begin(), sorted.unfit.end());
  std::set<QualifiedName> damaged;
  for (const FoundTable& table : found) {
    const bool is_alike =
        table.lacks_one_column || usual_names.contains(to_lower(table.name.table));
    if (is_alike && unfit.contains(table.name) && rule.matches(table.name)) {
      damaged.insert(table.name);
    }
  }
  std::erase_if(sorted.unfit, [&](const QualifiedName& name) { return damaged.contains(name); });
  return {damaged.begin(), damaged.end()};
}

/// Entries for the present matches that are no outbox. A name that occurs in several schemas is
/// excluded in all, because the next tenant will have that table too.
std::vector<std::string> exclusions(const std::vector<FoundTable>& found, const TableRule& rule,
                                    const std::set<QualifiedName>& outboxes) {
  const auto is_outbox = [&](const QualifiedName& name) { return outboxes.contains(name); };
  std::map<std::string, std::vector<QualifiedName>> by_name;
  std::set<std::string> outbox_names;
  for (const FoundTable& table : found) {
    if (is_outbox(table.name) || std::ranges::any_of(table.ancestors, is_outbox)) {
      outbox_names.insert(table.name.table);
    } else if (rule.matches(table.name)) {
      by_name[table.name.table].push_back(table.name);
    }
  }
  std::vector<std::string> entries;
  for (const auto& [name, tables] : by_name) {
    if (tables.size() > 1 && !outbox_names.contains(name)) {
      entries.push_back("*." + quote_identifier(name));
    } else {
      std::ranges::transform(tables, std::back_inserter(entries), quote_table_name);
    }
  }
  return entries;
}

/// An entry for every table whose name neither contains "outbox" nor is that of one of these. Lists
/// that capture other tables now will capture the next migration's, which must not stop the relay.
std::string unlike_outboxes(const std::vector<QualifiedName>& outboxes) {
  std::set<std::string> names = {"[^.]*outbox[^.]*"};
  for (const QualifiedName& outbox : outboxes) {
    if (to_lower(outbox.table).find("outbox") == std::string::npos) {
      names.insert(regex_literal(outbox.table));
    }
  }
  return fmt::format("/(?!.*\\.(?:{})$).*/", join(names, "|"));
}

Result<TableRule> rule_of(const TableEntries& entries) {
  OutboxConfig outbox;
  outbox.tables = entries.tables;
  outbox.exclude_tables = entries.exclude_tables;
  return TableRule::create(outbox);
}

/// table.include.list, as far as it reaches beyond the tables that are known by name.
struct OpenItems {
  std::vector<std::string> regexes;
  std::set<std::string> names;  ///< Its plain names, in lower case.
  bool has_patterns = false;    ///< Also true without a list, which captures every table.
};

OpenItems open_items(const ImportDraft& draft, const std::vector<FoundTable>& found) {
  const auto folded = [](const FoundTable& table) {
    return to_lower(table.name.schema + "." + table.name.table);
  };
  const std::vector<std::string> items = pattern_list_items(draft.value_of("table.include.list"));
  const std::string signals = to_lower(draft.value_of("signal.data.collection"));
  OpenItems open{.regexes = {}, .names = {}, .has_patterns = items.empty()};
  for (const std::string& item : items) {
    const std::set<std::string> names = spelled_names(to_lower(item));
    if (names.empty()) {
      open.regexes.push_back(item);
      open.has_patterns = true;
    }
    for (const std::string& name : names) {
      const bool is_new = open.names.insert(name).second;
      if (is_new && name != signals && std::ranges::find(found, name, folded) == found.end()) {
        open.regexes.push_back(replace_all(name, ".", "\\."));
      }
    }
  }
  return open;
}

/// Names for the outboxes that the file names or that no pattern can select, and then patterns.
/// Moves the damaged outboxes from `sorted.unfit` to `sorted.outboxes`.
Result<TableEntries> with_patterns(ImportDraft& draft, const OpenItems& open,
                                   const std::vector<FoundTable>& found, SortedTables& sorted) {
  TableEntries patterns;
  if (open.has_patterns || !open.regexes.empty()) {
    OUTRIDER_TRY(patterns, table_entries(draft, open.regexes));
  }
  OUTRIDER_TRY(const TableRule rule, rule_of(patterns));
  std::set<QualifiedName> partitions;  // The start refuses them, and says what to name instead.
  for (const FoundTable& table : found) {
    if (!table.ancestors.empty()) partitions.insert(table.name);
  }
  TableEntries entries{{}, patterns.exclude_tables};
  for (const QualifiedName& name : sorted.outboxes) {
    if (open.names.contains(to_lower(name.schema + "." + name.table)) || !rule.matches(name) ||
        partitions.contains(name)) {
      entries.tables.push_back(quote_table_name(name));
    }
  }
  entries.tables.insert(entries.tables.end(), patterns.tables.begin(), patterns.tables.end());

  SortedTables after = sorted;
  const std::vector<QualifiedName> damaged = take_damaged_outboxes(after, found, rule);
  after.outboxes.insert(after.outboxes.end(), damaged.begin(), damaged.end());
  const std::vector<std::string> others =
      exclusions(found, rule, {after.outboxes.begin(), after.outboxes.end()});
  if (others.size() > kExcludedNamesMax) {
    return fail(ErrorKind::configuration,
                fmt::format("the lists capture {} tables that are not outboxes", others.size()));
  }
  entries.exclude_tables.insert(entries.exclude_tables.end(), others.begin(), others.end());
  if (!others.empty() && open.has_patterns) {
    entries.exclude_tables.push_back(unlike_outboxes(after.outboxes));
  }
  OUTRIDER_TRY(rule_of(entries));
  if (!others.empty() && open.has_patterns) {
    draft.notices.emplace_back(
        "the table lists also capture tables that are not outboxes, so a table that is created "
        "later is relayed only if its name contains \"outbox\" or is that of a present outbox; for "
        "any other, run outrider init and outrider reload before its first event");
  }
  if (!damaged.empty()) {
    draft.notices.push_back(
        fmt::format("{}{} lacks a column that the router needs ({}): until that is fixed, "
                    "dead_letters.on_poison applies to its rows",
                    quote_table_name(damaged.front()),
                    damaged.size() > 1 ? fmt::format(", like {} more,", damaged.size() - 1) : "",
                    join(needed_columns(draft), ", ")));
  }
  sorted = std::move(after);
  return entries;
}

TableEntries without_patterns(ImportDraft& draft, const SortedTables& sorted, const Error& why) {
  draft.notices.push_back(fmt::format(
      "the connector's table lists are matched only now, so the events of a table that matches "
      "later are skipped: {}; simplify the lists, or give a pattern with --table",
      why.message));
  TableEntries entries;
  std::ranges::transform(sorted.outboxes, std::back_inserter(entries.tables), quote_table_name);
  return entries;
}

/// --table replaces the file's lists.
Result<ImportedTables> given_tables(ImportDraft& draft, const std::vector<std::string>& given,
                                    std::vector<QualifiedName> named) {
  ImportedTables tables;
  for (const std::string& entry : given) {
    if (is_table_pattern(entry)) {
      tables.entries.tables.push_back(entry);
      continue;
    }
    OUTRIDER_TRY(tables.present.emplace_back(), parse_table_name(entry));
    tables.entries.tables.push_back(quote_table_name(tables.present.back()));
  }
  OUTRIDER_TRY(const TableRule rule, rule_of(tables.entries));
  std::erase_if(named, [&](const QualifiedName& name) {
    return rule.matches(name) ||
           std::ranges::find(tables.present, name, in_lower_case) != tables.present.end();
  });
  tell_of_other_tables(draft, named);
  return tables;
}

}  // namespace

Result<ImportedTables> import_tables(ImportDraft& draft, const ImportRequest& request,
                                     const SecretText& dsn) {
  std::vector<QualifiedName> named = plain_names(list_items(draft.value_of("table.include.list")));
  if (!request.tables.empty()) return given_tables(draft, request.tables, std::move(named));
  OUTRIDER_TRY(Captured captured, Captured::create(draft));
  const char* hint = "name the outbox tables with --table SCHEMA.TABLE";
  Result<std::vector<FoundTable>> all = fail(
      ErrorKind::configuration,
      "the connector selects tables by patterns, which need the database to be resolved", hint);
  const NameAdjustment names =
      read_name_adjustment(draft.values, kFieldNamesKey).value_or(NameAdjustment::none);
  if (request.find_tables) {
    all = request.find_tables({dsn, needed_columns(draft), names,
                               draft.value_of("slot.name", "debezium"),
                               draft.value_of("publication.name", "dbz_publication")});
  }
  const bool has_messages = decodes_messages(draft.values);
  const ImpossibleItems impossible = find_impossible_items(draft);
  const std::optional<Error> refusal = has_messages ? std::nullopt : impossible.refusal;
  if (!all && named.empty()) return fail(refusal.value_or(all.error()));
  std::vector<FoundTable> found = all.value_or(std::vector<FoundTable>());
  drop_unpublished_twins(draft, found, named);
  // Debezium passes over a name that matches nothing: a signal table that was never made or, where
  // the events are messages, a made-up name. That is a mistake only if it leaves no events at all.
  const bool has_outbox = !sort_tables(found, captured).outboxes.empty();
  const bool may_be_missing = all && (has_messages || has_outbox) && !request.makes_tables;
  found = with_named_tables(draft, std::move(found), named, may_be_missing);
  SortedTables sorted = sort_tables(found, captured);
  // The start then says which column is missing.
  if (sorted.outboxes.empty() && !named.empty()) std::swap(sorted.outboxes, sorted.unfit);
  if (refusal && sorted.outboxes.empty()) return fail(*refusal);
  for (const Error& cause : impossible.uncaptured) {
    draft.notices.push_back(cause.message + "; " + cause.hint);
  }
  const OpenItems open = open_items(draft, found);
  const Result<TableEntries> entries = with_patterns(draft, open, found, sorted);
  // A pattern may wait for its first match, unless all that it matches so far speaks against it.
  const bool waits =
      open.has_patterns && entries && !entries->tables.empty() && sorted.unfit.empty();
  if (sorted.outboxes.empty() && !has_messages && !waits) {
    return fail(ErrorKind::configuration,
                "no table of the database is captured by the connector and has the columns that "
                "its router needs (" +
                    join(needed_columns(draft), ", ") + ")",
                hint);
  }
  sorted.others.insert(sorted.others.end(), sorted.unfit.begin(), sorted.unfit.end());
  tell_of_other_tables(draft, sorted.others);
  return ImportedTables{entries ? *entries : without_patterns(draft, sorted, entries.error()),
                        sorted.outboxes};
}

}  // namespace outrider
