#include "commands/repair/repair_plan.h"

#include "core/relay/recovery_rule.h"

namespace outrider {
namespace {

bool recovery_would_repeat(const Damage& damage) {
  const std::optional<StoredPosition>& stored = damage.checkpoint;
  return stored && stored->exactly_once &&
         damage.contents.stage != CheckpointContents::Stage::recovery &&
         !receipts_account_for(stored->point, damage.receipts_position);
}

bool can_send_ahead(const PipelineConfig& config, const RepairFindings& found,
                    const RepairPlan& plan) {
  const Damage& damage = found.damage;
  // New receipts could displace the evidence of deleted rows before a gap records it. A gap of
  // logical messages stays open without that evidence.
  const bool keeps_evidence =
      found.departures.clause().empty() || !config.outbox.messages.prefixes.empty();
  const bool can_select = plan.asks_kafka || (damage.receipts_defect.empty()
                                                  ? plan.trusts_receipts
                                                  : damage.contents.delivered_until != WallTime());
  return keeps_evidence && can_select && damage.mismatched_tables.empty();
}

}  // namespace

RepairPlan plan_repair(const PipelineConfig& config, const std::string& allow,
                       const RepairFindings& found) {
  using Order = RepairPlan::Order;
  const Damage& damage = found.damage;
  const bool is_exactly_once = config.delivery.guarantee == Delivery::exactly_once;
  const bool may_be_edited = !found.departures.objection.empty();
  RepairPlan plan;
  plan.asks_kafka = capabilities_of(config.sink()).verifiable;
  plan.allows_repeats = allow == "repeats";
  plan.trusts_receipts =
      plan.allows_repeats || (!is_exactly_once && !damage.receipts_were_deleted && !may_be_edited);
  if (found.slot_loss.empty()) return plan;

  const bool would_repeat = is_exactly_once && can_recover(config, damage) &&
                            !found.unsent.empty() && recovery_would_repeat(damage);
  plan.waives_exactly_once = would_repeat && plan.allows_repeats;
  const bool is_declined = allow == "late" && (would_repeat || may_be_edited);
  if (can_recover(config, damage) && !is_declined) {
    plan.order = Order::recovery;
  } else if (can_send_ahead(config, found, plan)) {
    plan.order = Order::ahead;
  }
  plan.has_suspects = plan.order == Order::recovery && may_be_edited && !found.unsent.empty();
  if (would_repeat && allow.empty()) {
    plan.question = RepairQuestion::order_or_once;
  } else if (found.unsent.contains(damage.unsortable_table) && allow != "late") {
    plan.question = RepairQuestion::unsortable;
  } else if (plan.has_suspects && !plan.asks_kafka && !plan.allows_repeats) {
    plan.question = RepairQuestion::edited_rows;
  }
  return plan;
}

std::optional<RepairQuestion> question_on_whole_table(const PipelineConfig& config,
                                                      const Damage& damage) {
  const bool is_lost = !damage.slot_loss.empty();
  if (!config.delivery.witness && (is_lost || !damage.has_slot)) {
    return RepairQuestion::no_checkpoints;
  }
  if (is_lost && damage.contents.owes_snapshot()) return RepairQuestion::lost_snapshot;
  return std::nullopt;
}

bool can_recover(const PipelineConfig& config, const Damage& damage) {
  return !damage.slot_loss.empty() && damage.receipts_defect.empty() &&
         damage.unsortable_table.empty() && config.outbox.messages.prefixes.empty();
}

}  // namespace outrider
