#include "commands/shared/losses/loss_check.h"

#include <fmt/format.h>

#include <cstdio>

#include "base/text.h"
#include "commands/shared/terminal/shown_text.h"
#include "core/model/remedy.h"
#include "postgres/receipts/lost_slot.h"
#include "postgres/recovery/recovery_sql.h"
#include "service/admin/gap_words.h"

namespace outrider {

bool is_torn_down(const std::optional<StoredPosition>& checkpoint) {
  return checkpoint && LostSlot::of(*checkpoint).kind.empty();
}

void add_open_gaps(Losses& losses, const std::vector<Gap>& gaps) {
  for (const Gap& gap : gaps) {
    if (gap.is_accepted) continue;
    losses.push_back(
        transient(fmt::format("gap {} is open: {}", gap.number, shown_text(gap_message(gap))),
                  kRepairAdvice));
  }
}

Result<> add_skipped_rows(Losses& losses, SqlSession& session, const Damage& damage) {
  // The rows of an unfinished snapshot never were in the slot.
  if (damage.slot_loss.empty() || damage.receipts_fit_slot || damage.contents.owes_snapshot()) {
    return {};
  }
  OUTRIDER_TRY(const UnsentRows rows, count_unsent_rows(session, damage));
  const std::string unsent =
      rows.empty() ? damage.uncounted : unsent_rows_words(rows) + " are unsent";
  if (unsent.empty()) return {};
  losses.push_back(transient(unsent + ", and " + damage.slot_loss,
                             damage.is_other_server ? kAdoptAdvice : kRepairAdvice));
  return {};
}

// A move to another server begins with a drain, after which deleted rows are no sign of a loss.
Result<> add_departed_rows(Losses& losses, SqlSession& session, const Damage& damage) {
  if (damage.slot_loss.empty() || damage.receipts_fit_slot || damage.is_other_server) return {};
  OUTRIDER_TRY(const Departures found, find_departures(session, damage));
  if (found.clause().empty()) return {};
  losses.push_back(transient(damage.slot_loss + ", and " + found.clause(), kRepairAdvice));
  return {};
}

// Nothing on this server can tell whether a former one was drained.
void add_untold_events(Losses& losses, const Damage& damage, const PipelineConfig& pipeline) {
  if (damage.slot_loss.empty() || damage.receipts_fit_slot || damage.is_other_server ||
      damage.contents.owes_snapshot() || is_torn_down(damage.checkpoint)) {
    return;
  }
  const std::string why =
      pipeline.outbox.messages.prefixes.empty() ? damage.receipts_defect : kMessagesLeaveNoRows;
  if (why.empty()) return;
  losses.push_back(transient(
      fmt::format("{}, and nothing shows that it has missed no event: {}", damage.slot_loss, why),
      kRepairAdvice));
}

// Without a slot, the next start takes a new snapshot.
void add_unfinished_snapshot(Losses& losses, const Damage& damage, const AdvisedCommands& advice) {
  if (damage.contents.stage != CheckpointContents::Stage::snapshot || !damage.has_slot) return;
  losses.push_back(
      transient("the snapshot is not finished", "finish it with \"" + advice.drain() + "\""));
}

Result<> refuse_losses(const Losses& losses, bool are_accepted) {
  if (!losses.empty() && !are_accepted) {
    return fail(
        ErrorKind::configuration, join(losses, "; ", &Error::message) + "; nothing was changed",
        losses.front().hint + "; or add --accept-loss to give these events up", "UNSENT_EVENTS");
  }
  for (const Error& loss : losses) {
    fmt::print(stderr, "outrider: warning: events are given up: {}\n", loss.message);
  }
  return {};
}

void warn_of_losses(const Losses& losses, const char* outcome) {
  for (const Error& loss : losses) fmt::print(stderr, "outrider: warning: {}\n", loss.message);
  if (!losses.empty()) fmt::print(stderr, "outrider: warning: {}\n", outcome);
}

}  // namespace outrider
