#include "commands/repair/batch_sender.h"

#include <fmt/format.h>

#include "commands/shared/database/admin_session.h"

namespace outrider {
namespace {

RepublishOrder order_for_rows(const std::string& table, const std::string& condition) {
  RepublishOrder order;
  order.table = table;
  order.where = condition;
  order.are_missed = true;
  return order;
}

}  // namespace

Result<BatchResult> BatchSender::send(const Batch& batch) {
  if (batch.way == Batch::Way::kafka) return ask_kafka(batch);
  BatchResult result;
  if (batch.way == Batch::Way::withheld) {
    OUTRIDER_TRY(result.withheld, count(batch.scope));
    return result;
  }
  OUTRIDER_TRY(const RepublishProgress sent, republish(batch));
  result.delivered = sent.delivered;
  result.refused = sent.refused;
  result.held = sent.held;
  result.parked = sent.parked;
  return result;
}

Result<RepublishProgress> BatchSender::republish(const Batch& batch) {
  if (batch.scope.empty()) return relay_.republish_missing({});
  const bool is_direct = batch.way == Batch::Way::direct;
  // Only a relay that streams can store a row behind its parked key, so it sends what it can.
  if (is_direct && batch.is_ahead() && !capabilities_of(config_.sink()).only_in_service) {
    return republish_here(order_for_rows(batch.table(), batch.condition()));
  }
  return relay_.republish_missing(
      {.table = batch.table(), .where = batch.condition(), .ignores_receipts = is_direct});
}

Result<RepublishProgress> BatchSender::republish_here(const RepublishOrder& order) {
  OUTRIDER_TRY(const auto run, Republish::create(activity_.loop(), log_, activity_.clock(), config_,
                                                 nullptr, order));
  return run_republish(*run, activity_, timeout_);
}

Result<BatchResult> BatchSender::ask_kafka(const Batch& batch) {
  KafkaInquiry inquiry(config_, kafka_question_of(batch), activity_, log_, timeout_);
  BatchResult result;
  OUTRIDER_TRY(result.answer, inquiry.ask());
  const KafkaSequel sequel = sequel_of(batch, result.answer, allows_repeats_);
  if (sequel.writes_receipts) {
    OUTRIDER_TRY(inquiry.write_receipts());
    result.found_in_kafka = result.answer.delivered;
  }
  if (sequel.sends_missing) {
    OUTRIDER_TRY(const verify::ResendCounts sent, inquiry.send_missing());
    result.delivered = sent.republished;
    result.refused = sent.refused;
    result.held = sent.behind_parked_key;
  }
  if (sequel.withholds) {
    OUTRIDER_TRY(result.withheld, sequel.recounts ? count(batch.scope)
                                                  : Result<std::uint64_t>(result.answer.undecided));
  }
  return result;
}

Result<std::uint64_t> BatchSender::count(const verify::Scope& scope) {
  std::uint64_t sum = 0;
  for (const auto& [table, rows] : scope) {
    RepublishOrder order = order_for_rows(table, rows.condition);
    order.dry_run = true;
    OUTRIDER_TRY(const RepublishProgress counted, republish_here(order));
    if (counted.matched) {
      sum += *counted.matched;
      continue;
    }
    // That count has timed out. This one is patient, but includes rows that a filter withholds.
    OUTRIDER_TRY(const QueryResult all,
                 scan_outbox(session_, fmt::format("SELECT pg_catalog.count(*) FROM {} WHERE {}",
                                                   table, rows.condition)));
    sum += static_cast<std::uint64_t>(all.number(0, "count").value_or(0));
  }
  return sum;
}

}  // namespace outrider
