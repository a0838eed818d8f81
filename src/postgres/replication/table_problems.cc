#include "postgres/replication/table_problems.h"

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

std::vector<QualifiedName> existing_outboxes(const CatalogFacts& facts) {
  std::vector<QualifiedName> names;
  for (const auto* tables : {&facts.tables, &facts.matches}) {
    for (const CatalogTable& table : *tables) {
      if (!table.oid.empty()) names.push_back(table.name);
    }
  }
  return names;
}

}  // namespace

Result<> check_event_columns(std::span<const Column> columns, const WalSettings& settings) {
  if (settings.route.router == RouterKind::debezium) {
    OUTRIDER_TRY(find_router_columns(columns, settings.outbox));
  } else {
    OUTRIDER_TRY(find_outbox_layout(columns, settings.outbox, settings.route));
  }
  return {};
}

void TableProblems::update(const CatalogWatch& catalog, const WalSettings& settings) {
  constexpr char kOrExclude[] = "; if it is not an outbox, add it to outbox.exclude_tables";
  const WallTime now{std::chrono::milliseconds(catalog.facts()->time_ms)};
  idle_.update(existing_outboxes(*catalog.facts()), now, settings.note);
  std::set<std::string> told;
  for (const Error& problem : std::exchange(problems_, {})) told.insert(problem.message);
  for (const CatalogFinding& flaw : catalog.unrelayed()) {
    problems_.push_back({ErrorKind::configuration,
                         flaw.what + ", so " + flaw.effect + "; the clean-up keeps them",
                         flaw.repair + kOrExclude, "TABLE_NOT_RELAYED"});
  }
  // Tenant tables share a few column layouts, so each layout is checked only once.
  std::map<std::string, Result<>> verdicts;
  for (const CatalogTable& table : catalog.facts()->matches) {
    if (table.oid.empty()) continue;
    const auto [verdict, is_new] = verdicts.try_emplace(table.columns);
    if (is_new) verdict->second = check_event_columns(parse_columns(table.columns), settings);
    if (!verdict->second) {
      const Error& error = verdict->second.error();
      problems_.push_back({ErrorKind::configuration,
                           "rows of outbox table " + quote_table_name(table.name) +
                               " become dead letters: " + error.message,
                           error.hint + kOrExclude, "TABLE_COLUMNS"});
    }
  }
  for (const Error& problem : problems_) {
    if (!told.contains(problem.message)) {
      settings.note({LogLevel::warn, problem.message, {{"hint", problem.hint}}});
    }
  }
}

}  // namespace outrider
