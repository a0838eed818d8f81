#include "commands/shared/start/polling_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "commands/shared/start/mark_trial.h"
#include "commands/shared/start/poll_plan.h"
#include "config/secrets.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/polling/mark_proposal.h"
#include "postgres/polling/old_snapshot.h"
#include "postgres/polling/placeholder_marks.h"
#include "postgres/polling/polled_table.h"
#include "postgres/polling/polling_claim.h"
#include "postgres/polling/polling_slot.h"
#include "postgres/polling/table_listing.h"
#include "postgres/table/long_names.h"

namespace outrider {
namespace {

constexpr std::size_t kPollingFaultsShown = 20;

/// Asks the server what the catalog cannot tell: how the relay's own statements would fare.
Result<> prove_polling(SqlSession& session, const PipelineConfig& config, const PolledTable& table,
                       const PollingFacts& facts, std::vector<Error>& warnings) {
  OUTRIDER_TRY(search_for_placeholder(session, table));
  OUTRIDER_TRY(const std::vector<Error> of_marks, try_marks(session, table, config.source.polling));
  warnings.insert(warnings.end(), of_marks.begin(), of_marks.end());
  PollingSql sql(table, config.source, config.dead_letters.max_attempts);
  if (facts.has_refused) sql.use_index_of_refused();
  const Result<std::optional<Error>> plans = check_poll_plans(session, sql);
  if (!plans) return fail(naming_table(plans.error(), table.table.name));
  if (!facts.has_index) return {};  // That has a warning of its own, and explains the plan.
  const QueryResult snapshot = brief_look(session, old_snapshot_sql(table));
  for (const std::optional<Error>& warning : {*plans, take_old_snapshot(snapshot)}) {
    if (warning) warnings.push_back(*warning);
  }
  return {};
}

/// Fails if the outbox table cannot be polled. Appends non-fatal problems to `warnings`.
Result<> examine_polled_table(SqlSession& session, const PipelineConfig& config,
                              const QualifiedName& name, bool samples_rows, PollingClaim& claim,
                              std::vector<Error>& warnings) {
  const auto query = [&](const std::string& sql) -> Result<QueryResult> {
    Result<QueryResult> answer = session.query(sql);
    if (answer) return answer;
    return fail(naming_table(with_due_zone_remedy(answer.error(), config.source.polling), name));
  };
  OUTRIDER_TRY(QueryResult rows, query(polled_table_sql(name)));
  OUTRIDER_TRY(const PolledTable table, take_polled_table(rows, name, config));
  OUTRIDER_TRY(rows, query(polling_facts_sql(table, config.source)));
  if (rows.rows.empty()) return {};  // No rows means that the table has just been dropped.
  const PollingFacts facts = take_polling_facts(rows);
  if (samples_rows) {
    const std::vector<Error> advice = advise_on_marks(session, name, table.book, config);
    warnings.insert(warnings.begin(), advice.begin(), advice.end());
  }
  for (Error& warning : polling_warnings(table, facts, config.source)) {
    if (std::ranges::count(warnings, warning.message, &Error::message) > 0) continue;
    warnings.push_back(std::move(warning));
  }
  OUTRIDER_TRY(claim.check(name, facts, false));
  OUTRIDER_TRY(judge_polling(table, facts, config.source));
  OUTRIDER_TRY(check_polled_cleanup(table, config.cleanup));
  return samples_rows ? prove_polling(session, config, table, facts, warnings) : Result<>();
}

/// Merges the faults into one error. The first supplies the hint; other hints go in the message.
Error joined_polling_faults(const std::vector<Error>& faults) {
  Error joined = faults.front();
  for (std::size_t i = 1; i < faults.size() && i < kPollingFaultsShown; ++i) {
    joined.message += fmt::format("; also, {} ({})", faults[i].message, faults[i].hint);
  }
  if (faults.size() > kPollingFaultsShown) {
    joined.message += fmt::format("; and {} more", faults.size() - kPollingFaultsShown);
  }
  return joined;
}

}  // namespace

Result<PollingFindings> find_polling_faults(SqlSession& session, const PipelineConfig& pipeline) {
  const PipelineConfig config = with_native_columns(pipeline);
  PollingFindings found;
  const Result<TableRule> rule = TableRule::create(config.outbox);
  if (!rule) return found;  // Doctor's configuration check reports invalid outbox settings.
  OUTRIDER_TRY(const QueryResult rows,
               session.query(table_listing_sql(*rule, config.source.polling)));
  const Result<TableListing> listing = take_table_listing(rows, config.source.polling);
  if (!listing) {
    found.fault = listing.error();
    return found;
  }
  for (const QualifiedName& name : rule->names()) {
    // The listing has each name as the server keeps it.
    if (may_be_cut(name) && std::ranges::count(listing->tables, name, &ListedTable::name) == 0) {
      found.fault = cut_name_error(name);
      return found;
    }
  }
  std::vector<Error> faults;
  std::vector<Error> warnings;
  PollingClaim claim(config.name, *rule, resolve_conninfo(config.source.dsn).value_or(""));
  bool saw_match = false;
  for (const ListedTable& table : listing->tables) {
    const bool samples_rows = rule->lists(table.name) || !std::exchange(saw_match, true);
    Result<> examined = table.fault ? Result<>(fail(*table.fault))
                                    : examine_polled_table(session, config, table.name,
                                                           samples_rows, claim, warnings);
    if (!examined) faults.push_back(std::move(examined).error());
  }
  OUTRIDER_TRY(const QueryResult slot, session.query(polling_slot_sql(*rule, config.source)));
  if (const auto trouble = polling_slot_trouble(take_polling_slot(slot), config.source)) {
    faults.push_back(*trouble);
  }
  if (!faults.empty()) found.fault = joined_polling_faults(faults);
  // Only the first gets its SQL printed by itself, and advice on marks may stay for good.
  std::stable_partition(warnings.begin(), warnings.end(),
                        [](const Error& each) { return each.code == kNoIndex; });
  if (!warnings.empty()) found.warning = joined_polling_faults(warnings);
  return found;
}

}  // namespace outrider
