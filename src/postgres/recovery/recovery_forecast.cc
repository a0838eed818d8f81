#include "postgres/recovery/recovery_forecast.h"

#include <algorithm>

#include "core/route/event_filter.h"
#include "core/route/outbox_layout.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/table_directory.h"
#include "postgres/recovery/recovery_sql.h"

namespace outrider {
namespace {

/// The table's row in the registry, as align_registry_sql() will leave it.
RegisteredTable aligned_entry(const CandidateTable& table,
                              const std::vector<RegisteredTable>& registered, bool anew) {
  const std::string name = quote_table_name(table.name);
  const auto known = std::ranges::find(registered, name, &RegisteredTable::outbox);
  const auto former = std::ranges::find(registered, table.oid, &RegisteredTable::oid);
  RegisteredTable entry;
  entry.first_second = kUndated;
  if (known != registered.end()) {
    entry = *known;
    anew |= !known->definition || has_converted_key(table, *known) ||
            known->definition->encode() != table.definition.value_or(ReceiptDefinition()).encode();
  }
  if (entry.oid != table.oid && former != registered.end()) entry.renamed_from = former->outbox;
  if (anew) entry.first_second.reset();
  entry.outbox = name;
  entry.definition = table.definition;
  entry.is_absent = false;
  return entry;
}

}  // namespace

std::string RecoveryForecast::statement() const {
  if (step_ == Step::position) return load_position_sql(config_.source.slot, false);
  if (step_ == Step::catalog) {
    return candidate_tables_sql(config_, TableRule::create(config_.outbox).value_or(TableRule()));
  }
  if (step_ == Step::registry) return registered_tables_sql(config_.source.slot);
  return censuses_[counted_].statement();
}

void RecoveryForecast::take(const QueryResult& rows) {
  if (step_ == Step::position) {
    obstacle_ = take_position(rows);
    step_ = Step::catalog;
  } else if (step_ == Step::catalog) {
    tables_ = take_candidate_tables(rows, config_);
    step_ = Step::registry;
  } else if (step_ == Step::registry) {
    obstacle_ = take_registry(take_registered_tables(rows));
    step_ = Step::census;
  } else {
    TableCensus& census = censuses_[counted_++];
    census.take(rows);
    obstacle_ = census.obstacle(insists_on_recovery(config_));
  }
  const bool has_counted_all = step_ == Step::census && counted_ == censuses_.size();
  if (!obstacle_.empty() || has_counted_all) step_ = Step::done;
}

std::string RecoveryForecast::take_position(const QueryResult& rows) {
  const std::optional<LostSlot> stored = LostSlot::take(rows);
  if (!stored) return "the pipeline has no receipts on this server";
  stored_ = *stored;
  const std::uint32_t selection = selection_digest(config_.outbox);
  begins_anew_ = !rows.is_true(0, "has_marker") ||
                 rows.number(0, "selection").value_or(selection) != selection;
  return config_.outbox.messages.prefixes.empty() ? "" : kMessagesLeaveNoRows;
}

std::string RecoveryForecast::take_registry(const std::vector<RegisteredTable>& registered) {
  for (const CandidateTable& table : tables_) {
    if (const Trouble obstacle = recovery_obstacle(table)) return obstacle->message;
    const RegisteredTable entry = aligned_entry(table, registered, begins_anew_);
    if (std::string defect = receipts_defect(entry); !defect.empty()) return defect;
    const std::optional<TableReceipts> receipts = entry.receipts();
    if (entry.slot.empty() || !receipts) continue;  // A new table has no sent rows.
    // Without its transaction, the point spares the search for backdated rows, which stop nothing.
    VerifiedPoint point = VerifiedPoint::decode(entry.point).value_or(VerifiedPoint());
    point.xid = 0;
    censuses_.emplace_back(*receipts, point.encode(), true, gap_from_);
  }
  return {};
}

Lsn RecoveryForecast::position_on(const std::string& system_id, Lsn wal_end,
                                  std::optional<Lsn> fork) const {
  // The position that `init` stores names no server, and a dump can bring it to another.
  const bool applies =
      stored_.system_id.empty() ? stored_.position <= wal_end : stored_.system_id == system_id;
  return applies ? std::min(stored_.position, fork.value_or(Lsn::max())) : Lsn();
}

}  // namespace outrider
