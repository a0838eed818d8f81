#include "commands/repair/batches.h"

#include <algorithm>
#include <utility>

#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

using BatchRows = Batch::Rows;
using BatchWay = Batch::Way;

std::optional<Gap> possible_gap_of(const std::string& table, const std::vector<Gap>& gaps) {
  std::optional<Gap> all;
  for (const Gap& gap : gaps) {
    if (gap.kind != Gap::Kind::possible || (!gap.table.empty() && gap.table != table)) continue;
    all = merged_gap(all.value_or(gap), gap);
  }
  return all;
}

verify::ScopedRows rows_of_gap(const CandidateTable& table, const Gap& gap) {
  if (!table.definition || gap.from == WallTime()) return {"true", false};
  return {dated_in_gap_sql(*table.definition, gap), true};
}

std::vector<TableReceipts> tables_among(const ReceiptState& state, const MissingSeconds& missing) {
  std::vector<TableReceipts> tables;
  for (const RegisteredTable& table : state.tables) {
    const std::optional<TableReceipts> receipts = table.receipts();
    if (receipts && missing.contains(table.outbox)) tables.push_back(*receipts);
  }
  return tables;
}

}  // namespace

KafkaInquiry::Question kafka_question_of(const Batch& batch) {
  return {.scope = batch.scope,
          .ignores_slot = batch.is_ahead(),
          .sends_to_compacted =
              batch.rows == BatchRows::ahead_uncertain || batch.rows == BatchRows::history};
}

KafkaSequel sequel_of(const Batch& batch, const KafkaInquiry::Answer& answer, bool allows_repeats) {
  const bool is_undecided = !answer.why_undecided.empty();
  const bool must_ask = is_undecided && !allows_repeats;
  switch (batch.rows) {
    case BatchRows::suspects:  // Nothing changes before the operator has chosen.
      return {.writes_receipts = !must_ask, .withholds = must_ask, .recounts = !answer.is_whole};
    case BatchRows::history:  // Otherwise the relay sends the rest, in order with the recent rows.
      return {.writes_receipts = true,
              .sends_missing = must_ask,
              .withholds = must_ask,
              .recounts = true};
    case BatchRows::untrusted:
      return {.writes_receipts = true,
              .sends_missing = true,
              .withholds = is_undecided,
              .recounts = true};
    case BatchRows::unproven:
      return {.sends_missing = true, .withholds = is_undecided, .recounts = !answer.is_whole};
    default:  // Undecided rows are met again once the relay streams.
      return {.sends_missing = true};
  }
}

verify::ScopedRows BatchChoice::unreceipted(const TableReceipts& table,
                                            const std::string& condition) const {
  return {condition + " AND " + lacks_receipt_sql(table),
          !found_.departures.rekeyed.contains(table.outbox)};
}

Batch BatchChoice::suspects() const {
  Batch batch{BatchRows::suspects, BatchWay::kafka};
  for (const auto& [table, point] : found_.damage.tables) {
    if (!found_.departures.changed.contains(table.outbox)) continue;
    batch.scope[table.outbox] = unreceipted(table, found_.history.recent_sql(table));
  }
  return batch;
}

std::vector<Batch> BatchChoice::ahead(const std::vector<CandidateTable>& tables,
                                      std::uint32_t slot_xmin, WallTime now) const {
  const Damage& damage = found_.damage;
  const Gap gap{.table = "", .from = damage.contents.delivered_until, .until = now, .cause = ""};
  std::vector<Batch> batches;
  Batch uncertain{BatchRows::ahead_uncertain, BatchWay::kafka};
  for (const CandidateTable& table : tables) {
    const std::string name = quote_table_name(table.name);
    if (damage.mismatched_tables.contains(name)) continue;
    const TableReceipts* const receipts = damage.receipts_of(name);
    verify::ScopedRows rows = receipts != nullptr
                                  ? unreceipted(*receipts, found_.history.recent_sql(*receipts))
                                  : rows_of_gap(table, gap);
    rows.condition += " AND " + written_before_sql(slot_xmin);
    if (receipts != nullptr && plan_.trusts_receipts) {
      batches.push_back({BatchRows::ahead_unreceipted, BatchWay::direct, {{name, rows}}});
    } else if (receipts == nullptr && rows.is_bounded && !plan_.asks_kafka) {
      batches.push_back({BatchRows::ahead_dated, BatchWay::direct, {{name, rows}}});
    } else {
      uncertain.scope[name] = rows;
    }
  }
  if (!uncertain.scope.empty() && plan_.asks_kafka) batches.push_back(std::move(uncertain));
  return batches;
}

std::optional<Batch> BatchChoice::doubtful(const ReceiptState& receipts,
                                           const MissingSeconds& missing) const {
  if (plan_.allows_repeats && !plan_.asks_kafka) return std::nullopt;
  Batch batch{plan_.trusts_receipts ? BatchRows::history : BatchRows::untrusted,
              plan_.asks_kafka ? BatchWay::kafka : BatchWay::withheld};
  for (const TableReceipts& table : tables_among(receipts, missing)) {
    std::string condition = dated_in_spans_sql(table.definition, missing.at(table.outbox));
    if (plan_.trusts_receipts) condition += " AND " + found_.history.old_sql(table);
    batch.scope[table.outbox] = unreceipted(table, condition);
  }
  return batch.scope.empty() ? std::nullopt : std::optional(std::move(batch));
}

std::vector<Batch> BatchChoice::trusted(const ReceiptState& receipts, const MissingSeconds& missing,
                                        const std::optional<SentBatch>& doubtful) const {
  if (!plan_.trusts_receipts) return {};
  if (!doubtful || !doubtful->result.withheld) return {Batch{BatchRows::missing, BatchWay::relay}};
  std::vector<Batch> batches;
  for (const TableReceipts& table : tables_among(receipts, missing)) {
    const verify::ScopedRows recent{found_.history.recent_sql(table)};
    batches.push_back({BatchRows::recent, BatchWay::relay, {{table.outbox, recent}}});
  }
  return batches;
}

std::optional<Batch> BatchChoice::unproven(const CandidateTable& table,
                                           const std::vector<Gap>& gaps,
                                           const ReceiptState& receipts, bool has_receipts,
                                           const std::vector<SentBatch>& sent) const {
  const std::string name = quote_table_name(table.name);
  const std::optional<Gap> gap = possible_gap_of(name, gaps);
  if (!gap) return std::nullopt;
  Batch batch{BatchRows::unproven, BatchWay::kafka};
  verify::ScopedRows& rows = batch.scope[name] = rows_of_gap(table, *gap);
  if (rows.is_bounded && table.definition) batch.since = first_time_in_gap(*table.definition, *gap);
  rows.is_bounded = rows.is_bounded && !was_converted_since(receipts, name, gap->from);
  if (const auto own = receipts.receipts_of(table.name); own && has_receipts) {
    rows.condition += " AND " + earlier_rows_sql(*own, *gap);
  }
  for (const auto& [earlier, result] : sent) {
    if (earlier.rows == BatchRows::ahead_dated && earlier.table() == name && result.refused == 0) {
      rows.condition += " AND NOT (" + earlier.condition() + ")";
    }
  }
  return batch;
}

std::vector<Batch> BatchChoice::with_ways(std::vector<Batch> unproven) const {
  if (unproven.empty()) return unproven;
  if (plan_.asks_kafka) {  // One inquiry reads the topics for all tables.
    Batch all = unproven.front();
    for (Batch& batch : unproven) {
      all.scope.merge(batch.scope);
      all.since = std::min(all.since, batch.since);
    }
    return {all};
  }
  for (Batch& batch : unproven) {
    verify::ScopedRows& rows = batch.scope.begin()->second;
    batch.rows = rows.is_bounded ? BatchRows::dated : BatchRows::undated;
    batch.way = rows.is_bounded ? BatchWay::direct : BatchWay::withheld;
    if (!rows.is_bounded) rows.condition = "true";
  }
  return unproven;
}

}  // namespace outrider
