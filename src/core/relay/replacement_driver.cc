#include "core/relay/replacement_driver.h"

#include <string>
#include <utility>

#include "core/ports/slot_replacement.h"

namespace outrider {
namespace {

using ReplacementState = SlotReplacement::State;

void tell_of_new_slot(Error& loss, Lsn new_slot) {
  const std::string words = "a new slot keeps later events, and retains WAL until a relay reads it";
  loss.summary = loss.headline() + "; " + words;
  loss.message += "; the gap ends at " + new_slot.to_string() + ", where " + words;
}

}  // namespace

bool ReplacementDriver::pending() const {
  return ports_.replacement != nullptr && ports_.replacement->state() != ReplacementState::idle;
}

void ReplacementDriver::cancel() {
  if (pending()) ports_.replacement->cancel();
}

std::optional<MonoTime> ReplacementDriver::deadline() const {
  return pending() ? ports_.replacement->deadline() : begins_at_;
}

/// Starts the timer at its first call.
bool ReplacementDriver::has_waited(MonoTime now) {
  begins_at_ = begins_at_.value_or(now + kBrokerPatience);
  const Trouble sink = ports_.sink.trouble();
  return now >= *begins_at_ || (sink && is_outage(*sink));
}

bool ReplacementDriver::drive_start(const StreamHandshake& handshake, Now now) {
  SlotReplacement* const replacement = ports_.replacement;
  if (replacement == nullptr) return false;
  if (!handshake.delays_new_slot()) {
    begins_at_.reset();
    has_begun_at_start_ = false;
  } else if (!has_begun_at_start_ && has_waited(now.mono)) {
    begins_at_.reset();
    has_begun_at_start_ = true;
    replacement->begin(std::nullopt);
  }
  if (!pending()) return false;
  replacement->drive(now);
  if (replacement->state() == ReplacementState::needs_checkpoint) replacement->cancel();
  return !pending() && replacement->new_slot().is_valid();
}

void ReplacementDriver::drive_stop(StreamHandshake& handshake, Error& error, bool may_reload,
                                   Now now) {
  SlotReplacement* const replacement = ports_.replacement;
  if (replacement == nullptr || error.cause != ErrorCause::slot_lost) {
    begins_at_.reset();
    return cancel();
  }
  // A pipeline that restarts makes its own slot, but only when this relay has drained.
  if (!has_begun_at_stop_ && (!error.restarts || has_waited(now.mono))) {
    begins_at_.reset();
    has_begun_at_stop_ = true;
    replacement->begin(handshake.known_position());
  }
  if (!has_begun_at_stop_ || !pending()) return;
  replacement->drive(now);
  serve_checkpoint(handshake, may_reload, now);
  if (!pending() && replacement->new_slot().is_valid()) {
    tell_of_new_slot(error, replacement->new_slot());
  }
}

void ReplacementDriver::serve_checkpoint(StreamHandshake& handshake, bool may_reload, Now now) {
  SlotReplacement& replacement = *ports_.replacement;
  GapRecorder& gap = handshake.gap();
  if (!pending() || replacement.state() == ReplacementState::busy || gap.pending()) return;
  if (has_checkpoint_failed_) return cancel();
  if (!gap.done() || !ports_.checkpoints.is_open()) {
    is_writing_ = false;
    if (may_reload) handshake.record_gap(now);
  } else if (replacement.state() == ReplacementState::needs_checkpoint) {
    replacement.take_checkpoint(ports_.checkpoints.loaded());
  } else if (std::exchange(is_writing_, false)) {
    replacement.catalog_stored();
  } else {
    is_writing_ = true;
    gap.store_catalog(replacement.catalog(), now);
  }
}

}  // namespace outrider
