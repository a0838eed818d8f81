#include "core/relay/stop_rule.h"

#include <algorithm>

namespace outrider {

StopRule::StopRule(const RelayOptions& options)
    : unattended_(options.retry_configuration_errors),
      slot_(options.slot),
      proven_{options.proven, options.proven, options.proven} {}

bool StopRule::settled() const {
  return streamed_ && (checkpointed_ || !slot_.witness) &&
         std::ranges::all_of(proven_, [](bool proven) { return proven; });
}

StopRule::Action StopRule::decide(const Error& error, Side side) const {
  switch (error.kind) {
    case ErrorKind::transient:
      return Action::retry;
    case ErrorKind::configuration: {
      const bool worked = proven_.at(static_cast<std::size_t>(side));
      return unattended_ && worked && !error.stops ? Action::retry : Action::stop;
    }
    case ErrorKind::fatal:
      return side == Side::source && restart_recovers(error) ? Action::restart : Action::stop;
    case ErrorKind::poison:
      break;
  }
  return Action::stop;
}

// True if restarting the pipeline can fix the error, such as a server promotion, because only the
// in-memory state is outdated. This is safe: the new pipeline validates the slot against the
// checkpoint before streaming, and stops if rows are missing. It cannot loop either, because only a
// pipeline that has streamed is restarted.
bool StopRule::restart_recovers(const Error& error) const {
  if (!unattended_ || !streamed_ || !slot_.witness) {
    return false;
  }
  if (error.code == "SERVER_PROMOTED") {
    return checkpointed_;
  }
  const bool slot_replaced = error.cause == ErrorCause::slot_lost || error.code == "OTHER_CLUSTER";
  // A slot that was made again with another plugin needs a new decoder.
  if (slot_.recovers && error.code == "SLOT_RECREATED" && !error.stops) return true;
  return slot_replaced && slot_.on_slot_lost == OnSlotLost::recreate;
}

void Relapses::add(MonoTime now) {
  if (recent(now) == 0) {
    backoff_.reset();
  }
  times_.push_back(now);
}

std::size_t Relapses::recent(MonoTime now) {
  while (!times_.empty() && now - times_.front() > std::chrono::minutes(1)) {
    times_.pop_front();
  }
  return times_.size();
}

}  // namespace outrider
