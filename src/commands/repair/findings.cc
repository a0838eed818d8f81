#include "commands/repair/findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/loop/shown_wait.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"

namespace outrider {
namespace {

enum class RowAge : std::uint8_t { recent, older };

/// The recent rows include all that can go ahead of the stream, so they decide about the order.
Second first_recent_second(const RepairFindings& findings, const std::string& table) {
  const History& history = findings.history;
  const auto floor = history.floors.find(table);
  const bool may_recover = !findings.slot_loss.empty() && floor != history.floors.end();
  return std::min(history.until.at(table), may_recover ? floor->second : kEndOfTime);
}

Result<UnsentRows> count_by_age(SqlSession& session, const RepairFindings& findings, RowAge age) {
  const bool is_recent = age == RowAge::recent;
  const std::string step =
      fmt::format("comparing the {} rows with their receipts", is_recent ? "recent" : "older");
  ShownWait shown(step);
  std::int64_t compared = 0;
  const auto on_slice = [&] {
    shown.change(fmt::format("{}: {}", step, compared += kSliceHashes));
  };
  UnsentRows counts;
  for (const auto& [table, point] : findings.damage.tables) {
    const Second boundary = first_recent_second(findings, table.outbox);
    OUTRIDER_TRY(
        const std::int64_t count,
        count_unsent_between(session, findings.damage, table, is_recent ? boundary : kUndated,
                             is_recent ? kEndOfTime : boundary, on_slice));
    if (count > 0) counts[table.outbox] = count;
  }
  return counts;
}

Result<std::vector<std::string>> list_undated_tables(SqlSession& session,
                                                     const PipelineConfig& config) {
  std::vector<std::string> names;
  if (capabilities_of(config.sink()).verifiable) return names;
  OUTRIDER_TRY(const std::vector<CandidateTable> tables, list_outbox_tables(session, config));
  for (const CandidateTable& table : tables) {
    if (!table.definition) names.push_back(quote_table_name(table.name));
  }
  return names;
}

}  // namespace

Result<RepairFindings> look_at_recent_rows(SqlSession& session, const PipelineConfig& config,
                                           Damage damage,
                                           const std::optional<std::vector<Gap>>& relay_gaps) {
  RepairFindings found;
  found.slot_loss = relay_gaps ? "" : damage.slot_loss;
  found.gaps = relay_gaps.value_or(damage.contents.gaps);
  found.damage = std::move(damage);
  OUTRIDER_TRY(found.history, find_history(session, found.damage, found.gaps));
  // Only the relay can tell a missed row from one in flight, but it may not have looked yet.
  for (const Gap& gap : relay_gaps.value_or(std::vector<Gap>())) {
    if (gap.rows > 0 && !gap.rows_may_be_gone) found.unsent[gap.table] += gap.rows;
  }
  if (found.unsent.empty()) {
    OUTRIDER_TRY(found.unsent, count_by_age(session, found, RowAge::recent));
  }
  const ShownWait shown("looking for rows that have left the outbox");
  OUTRIDER_TRY(found.departures, find_departures(session, found.damage));
  OUTRIDER_TRY(found.undated, list_undated_tables(session, config));
  if (!found.slot_loss.empty()) {
    OUTRIDER_TRY(found.unordered, list_unordered_tables(session, config));
  }
  return found;
}

Result<UnsentRows> count_older_rows(SqlSession& session, const RepairFindings& findings) {
  return count_by_age(session, findings, RowAge::older);
}

Result<std::vector<CandidateTable>> list_outbox_tables(SqlSession& session,
                                                       const PipelineConfig& config) {
  const PipelineConfig native = with_native_columns(config);
  OUTRIDER_TRY(const TableRule rule, TableRule::create(native.outbox));
  if (rule.empty()) return std::vector<CandidateTable>();
  OUTRIDER_TRY(const QueryResult rows, session.query(candidate_tables_sql(native, rule)));
  return take_candidate_tables(rows, native);
}

}  // namespace outrider
