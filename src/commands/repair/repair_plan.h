// RepairPlan is what `outrider repair` decides before it sends anything: the order, the evidence
// that it trusts, and the question that it has to ask first.
//
// The choice of each step's rows is in batches.h. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "commands/repair/findings.h"

namespace outrider {

/// A decision that is the operator's. It comes before anything streams, which would end the choice.
enum class RepairQuestion : std::uint8_t {
  no_checkpoints,  ///< Nothing bounds the rows that a lost slot has missed.
  lost_snapshot,   ///< Likewise, because a snapshot was under way.
  order_or_once,   ///< The last events have no receipt, and a recovery would repeat them.
  unsortable,      ///< A table's key lets no rows be sent from it.
  edited_rows,     ///< Unsent rows may be edited ones, and the sink cannot be asked.
  needs_service,
  paused,
};

struct RepairPlan {
  enum class Order : std::uint8_t {
    recovery,  ///< The relay's recovery sends the rows, and knows exactly which the slot has.
    ahead,     ///< They are sent before the slot is read, as far as it cannot have them.
    late,
  };
  Order order = Order::late;
  bool asks_kafka = false;
  bool allows_repeats = false;
  /// If not, even a recent row without a receipt may have been sent, and must not repeat.
  bool trusts_receipts = false;
  bool waives_exactly_once = false;
  /// The recovery could send rows that were delivered and then edited.
  bool has_suspects = false;
  std::optional<RepairQuestion> question;
};

/// `allow` is the value of --allow.
RepairPlan plan_repair(const PipelineConfig& config, const std::string& allow,
                       const RepairFindings& found);

/// The question that no search can answer, if the slot is lost and nothing bounds its rows.
std::optional<RepairQuestion> question_on_whole_table(const PipelineConfig& config,
                                                      const Damage& damage);

/// Whether the relay's recovery can send the rows of a lost slot, if no sent row was changed.
bool can_recover(const PipelineConfig& config, const Damage& damage);

}  // namespace outrider
