#include "postgres/preflight/preflight_judge.h"

#include <algorithm>

#include "base/text.h"
#include "postgres/client/advice.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/event_warnings.h"

namespace outrider {

namespace {

bool is_partitioned(const OutboxTable& table) { return table.facts->kind == 'p'; }

bool lists(const std::string& setting, const char* library) {
  const std::vector<std::string> names = split_setting_list(setting);
  return std::find(names.begin(), names.end(), library) != names.end();
}

Result<> check_allowed(const Case& known, Plugin plugin) {
  const auto& libraries = known.facts.output_plugin_libraries;
  if (!libraries || lists(*libraries, to_string(plugin))) {
    return {};
  }
  const Plugin other = plugin == Plugin::wal2json ? Plugin::pgoutput : Plugin::wal2json;
  Advice hint = Advice::run(allow_plugin_sql(libraries, to_string(plugin)));
  if (!known.facts.slot) {
    hint = hint + ", or set source.plugin: " + to_string(other);
  }
  return fail(ErrorKind::configuration,
              std::string("output plugin \"") + to_string(plugin) +
                  "\" is not allowed by output_plugin_libraries (" + *libraries + ")",
              hint, "42501");
}

/// Why a new pgoutput slot would not bring every table's rows, given the publication as it is or
/// as the relay may create it.
std::optional<Error> publication_obstacle(const Case& known,
                                          const std::vector<OutboxTable>& tables) {
  StartPlan unused;
  if (Result<> fits = check_publication(known, tables, unused); !fits) return fits.error();
  for (const OutboxTable& table : tables) {
    if (auto obstacle = match_obstacle(known, table, Plugin::pgoutput)) return obstacle;
  }
  return std::nullopt;
}

std::optional<Error> unusable(const Case& known, const std::vector<OutboxTable>& tables,
                              Plugin plugin) {
  if (Result<> allowed = check_allowed(known, plugin); !allowed) return allowed.error();
  return plugin_obstacle(known, tables, plugin);
}

/// A new slot under `automatic` gets pgoutput, unless only wal2json can serve. If neither can,
/// pgoutput's fault is the one to report.
void choose_automatically(const Case& known, const std::vector<OutboxTable>& tables,
                          StartPlan& plan) {
  plan.plugin = Plugin::pgoutput;
  plan.plugin_reason = "source.plugin is auto";
  if (unusable(known, tables, Plugin::wal2json)) return;
  std::optional<Error> obstacle = unusable(known, tables, Plugin::pgoutput);
  // For a partitioned outbox wal2json sends every table, so the publication is better mended.
  if (!obstacle && std::ranges::none_of(tables, is_partitioned)) {
    obstacle = publication_obstacle(known, tables);
  }
  if (!obstacle) return;
  plan.plugin = Plugin::wal2json;
  plan.plugin_reason = obstacle->message;
  if (!unusable(known, listed_tables(known, tables), Plugin::pgoutput)) {
    plan.fallback_plugin = Plugin::pgoutput;
  }
}

/// An empty part of a name stands for any, as in TableRule::scopes().
std::string wal2json_tables(const std::vector<QualifiedName>& names) {
  const auto part = [](const std::string& text) {
    return text.empty() ? "*" : wal2json_name(text);
  };
  return join(names, ",", [&part](const QualifiedName& name) {
    return part(name.schema) + "." + part(name.table);
  });
}

/// Tables the server need not send although it sends all others.
Result<std::vector<QualifiedName>> foreign_tables(const Case& known) {
  OUTRIDER_TRY(std::vector<QualifiedName> names, parse_table_names(known.source.foreign_tables));
  // What a tenant creates must not stop the relay, so a pattern simply wins over this list.
  std::map<QualifiedName, bool> of_listed;
  for (const OutboxFacts& table : known.facts.tables) {
    for (const PartitionFacts& partition : table.partitions) {
      of_listed[partition.name] |= known.facts.rule.lists(table.name);
    }
  }
  for (const QualifiedName& name : names) {
    const bool is_outbox = known.facts.rule.lists(name);
    if (const auto member = of_listed.find(name);
        is_outbox || (member != of_listed.end() && member->second)) {
      return fail(ErrorKind::configuration,
                  "source.foreign_tables lists " + quote_table_name(name) + ", which is " +
                      (is_outbox ? "an outbox table" : "a partition of an outbox table"),
                  "take it out of source.foreign_tables, its rows would be skipped");
    }
  }
  std::erase_if(names, [&](const QualifiedName& name) {
    return known.facts.rule.matches(name) || of_listed.contains(name);
  });
  return names;
}

/// Behind any filter, each batch of events waits for a probe of the catalog. Without the event
/// trigger that reads an entry for every table and partition, so it pays only while they are few.
bool can_afford_filter(const ServerFacts& facts) {
  constexpr std::size_t kProbedTablesMax = 200;
  std::size_t probed = 0;
  for (const OutboxFacts& table : facts.tables) probed += 1 + table.partitions.size();
  return (facts.has_event_trigger && !facts.in_recovery) || probed <= kProbedTablesMax;
}

Error all_tables_cost(std::string_view cause) {
  return {ErrorKind::configuration,
          std::string(cause) +
              " wal2json sends the inserts of other tables too, so that no partition is missed; "
              "one large row there can cost the relay four times its size in memory",
          "list the tables that get large rows in source.foreign_tables; or, to use pgoutput, "
          "which sends only the outbox, " +
              std::string(kChangePluginHint),
          {}};
}

// wal2json's lists are fixed at the start and hold names. A leaf that is attached later, or was
// dropped with rows that still have to come, may have any name in any schema; with a list its rows
// would be left out and the position would pass them. So the list names what is not to be sent.
Result<> plan_partitions(const Case& known, StartPlan& plan, const Error& cost) {
  plan.follows_all_tables = true;
  plan.leaves_out_unrelated = can_afford_filter(known.facts);
  OUTRIDER_TRY(const std::vector<QualifiedName> foreign, foreign_tables(known));
  if (!foreign.empty()) {
    plan.plugin_options.emplace_back("filter-tables", wal2json_tables(foreign));
  }
  plan.warnings.push_back(cost.message + "; " + cost.hint);
  return {};
}

/// wal2json sends all messages unless it is given a list, so "none" is a prefix that nobody uses.
constexpr const char* kNoPrefix = "outrider/none";

Result<> plan_wal2json(const Case& known, const std::vector<OutboxTable>& tables, StartPlan& plan) {
  const TableRule& rule = known.facts.rule;
  plan.plugin_options = {
      {"format-version", "2"},       {"include-lsn", "true"},
      {"include-timestamp", "true"}, {"include-types", "false"},
      {"include-type-oids", "true"}, {"actions", rule.empty() ? "" : "insert"},
      {"include-xids", "true"},
  };
  if (const WantedMessages wanted = wanted_messages(known.outbox, known.route); !wanted.any) {
    plan.plugin_options.emplace_back("add-msg-prefixes", kNoPrefix);
  } else if (!wanted.prefixes.empty()) {
    plan.plugin_options.emplace_back("add-msg-prefixes", join(wanted.prefixes, ","));
  }
  if (rule.empty()) {
    return {};
  }
  for (const OutboxTable& table : tables) {
    for (const PartitionFacts& partition : table.facts->partitions) {
      plan.partition_roots[partition.name] = table.facts->name;
    }
  }
  if (const std::optional<Error> cost = wal2json_sends_other_tables(known)) {
    return plan_partitions(known, plan, *cost);
  }
  if (rule.has_patterns() && !known.facts.log_knows_matches) {
    return plan_partitions(known, plan,
                           all_tables_cost("the event trigger's log does not cover the slot's "
                                           "backlog, so until the next reconnect"));
  }
  std::vector<QualifiedName> sent = rule.names();
  sent.insert(sent.end(), rule.scopes().begin(), rule.scopes().end());
  plan.plugin_options.emplace_back("add-tables", wal2json_tables(sent));
  return {};
}

}  // namespace

std::optional<Error> wal2json_sends_other_tables(const Case& known) {
  const auto has_members = [](const OutboxFacts& table) {
    return table.kind == 'p' || !table.partitions.empty();
  };
  const ServerFacts& facts = known.facts;
  if (facts.rule.empty()) return std::nullopt;
  if (std::ranges::any_of(facts.tables, has_members) || !known.source.former_partitions.empty()) {
    return all_tables_cost("with a partitioned outbox");
  }
  // Only the trigger's log knows the partitions of a match that was dropped with pending rows.
  if (facts.rule.has_patterns() && (!facts.has_event_trigger || facts.in_recovery)) {
    return all_tables_cost("with a table pattern and without the event trigger");
  }
  return std::nullopt;
}

std::string wal2json_name(const std::string& name) {
  std::string escaped;
  for (const char c : name) {
    const bool plain = is_alnum(c) || c == '_' || static_cast<unsigned char>(c) >= 0x80;
    if (!plain) {
      escaped += '\\';
    }
    escaped += c;
  }
  return escaped;
}

std::string allow_plugin_sql(const std::optional<std::string>& output_plugin_libraries,
                             const std::string& library) {
  std::vector<std::string> names = {"pgoutput", "test_decoding"};
  if (output_plugin_libraries) {
    names = split_setting_list(*output_plugin_libraries);
  }
  if (std::find(names.begin(), names.end(), library) == names.end()) {
    names.push_back(library);
  }
  return "ALTER SYSTEM SET output_plugin_libraries = " + join(names, ", ", quote_literal) +
         "; SELECT pg_reload_conf()";
}

std::vector<OutboxTable> usable_tables(const Case& known) {
  std::vector<OutboxTable> tables;
  for (const QualifiedName& name : known.facts.wanted) {
    if (Result<OutboxTable> checked = check_table(known, name)) {
      tables.push_back(std::move(*checked));
    }
  }
  return tables;
}

Result<> choose_plugin(const Case& known, const std::vector<OutboxTable>& tables,
                       std::optional<Plugin> instead, StartPlan& plan) {
  if (known.facts.slot) {
    plan.plugin = known.facts.slot->plugin == "wal2json" ? Plugin::wal2json : Plugin::pgoutput;
    plan.plugin_reason = "the slot was made with it";
  } else if (instead) {
    plan.plugin = *instead;
    plan.plugin_reason = "the other one cannot be used here";
  } else if (known.source.plugin != PluginChoice::automatic) {
    plan.plugin =
        known.source.plugin == PluginChoice::wal2json ? Plugin::wal2json : Plugin::pgoutput;
    plan.plugin_reason = "source.plugin says so";
  } else {
    choose_automatically(known, tables, plan);
  }
  if (auto obstacle = plugin_obstacle(known, listed_tables(known, tables), plan.plugin)) {
    return fail(std::move(*obstacle));
  }
  return check_allowed(known, plan.plugin);
}

std::optional<Error> match_obstacle(const Case& known, const OutboxTable& table, Plugin plugin) {
  if (auto obstacle = plugin_obstacle(known, {table}, plugin)) return obstacle;
  if (plugin != Plugin::pgoutput || !known.facts.publication) return std::nullopt;
  Result<> published = check_match_published(known, table);
  return published ? std::nullopt : std::optional(std::move(published).error());
}

Result<> plan_stream(const Case& known, const std::vector<OutboxTable>& tables, StartPlan& plan) {
  for (const OutboxTable& table : tables) {
    plan.event_columns[table.facts->name] = table.event_columns;
    if (plan.plugin == Plugin::pgoutput && !known.facts.rule.lists(table.facts->name)) {
      for (const Column& column : table.used_columns) plan.used_columns.insert(column.name);
    }
  }
  const bool knows_origins = plan.plugin == Plugin::pgoutput && known.facts.version_num >= 160'000;
  if (known.outbox.skip_replicated && !knows_origins) {
    plan.warnings.emplace_back(kReplicatedRowsSent);
  }
  if (plan.plugin == Plugin::wal2json) {
    return plan_wal2json(known, tables, plan);
  }
  plan.plugin_options = {
      {"proto_version", "1"},
      {"publication_names", quote_always(known.source.publication)},
      {"messages", wanted_messages(known.outbox, known.route).any ? "true" : "false"},
  };
  if (known.outbox.skip_replicated && knows_origins) {
    plan.plugin_options.emplace_back("origin", "none");
  }
  return {};
}

Result<StartPlan> judge_case(const Case& known, std::optional<Plugin> instead) {
  StartPlan plan;
  plan.server_version_num = known.facts.version_num;
  plan.output_plugin_libraries = known.facts.output_plugin_libraries;
  OUTRIDER_TRY(check_server(known));
  OUTRIDER_TRY(check_synchronous(known));
  OUTRIDER_TRY(check_slot(known));
  OUTRIDER_TRY(std::vector<OutboxTable> tables, check_tables(known));
  OUTRIDER_TRY(choose_plugin(known, tables, instead, plan));
  if (plan.plugin == Plugin::pgoutput) {
    OUTRIDER_TRY(check_publication(known, tables, plan));
  }
  std::erase_if(tables, [&](const OutboxTable& table) {
    return !known.facts.rule.lists(table.facts->name) && match_obstacle(known, table, plan.plugin);
  });
  OUTRIDER_TRY(check_capacity(known));
  OUTRIDER_TRY(plan_stream(known, tables, plan));
  plan.create_slot = !known.facts.slot;
  plan.other_slots_hint = other_slots_hint(known.facts.logical_slots);
  plan.failover = known.facts.slot ? known.facts.slot->failover : known.source.failover_slot;
  plan.is_under_patroni = known.facts.platform == Platform::patroni;
  if (known.facts.slot) {
    plan.slot_active = known.facts.slot->active;
    plan.slot_active_pid = known.facts.slot->active_pid;
    plan.confirmed_flush_lsn = known.facts.slot->confirmed_flush_lsn;
  }
  for (const Error& warning : event_warnings(known)) {
    plan.warnings.push_back(warning.message + "; " + warning.hint);
  }
  add_warnings(known, plan);
  return plan;
}

}  // namespace outrider
