// How KeyedSink gives back a key that waits, before that key holds up the others.
#include <algorithm>
#include <utility>

#include "sinks/keyed/keyed_sink.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// A shorter wait costs less than a detour through the dead-letter table.
constexpr milliseconds kLongWait{1'000};
/// The backoffs of so many attempts add up to about as long.
constexpr std::uint32_t kLongWaitAttempts = 5;
constexpr milliseconds kPostponingInterval{100};

}  // namespace

void KeyedSink::note_wait(QueuedMessage& queued) {
  if (queued.waits_since_ticket == 0) queued.waits_since_ticket = next_ticket_ - 1;
  queued.is_passed = judge_.others_pass(queued);
}

void KeyedSink::put_off(QueuedMessage queued, const SendOutcome& outcome, Now now) {
  if (outcome.is_asked_for) {
    // A dead letter that waited here would hold up the retries of all others.
    const bool is_long = outcome.delay >= kLongWait || queued.times_put_off >= kLongWaitAttempts;
    if (queued.refused_before && is_long) {
      return postpone(std::move(queued), outcome.error, outcome.delay);
    }
    note_wait(queued);
  } else {
    queued.waits_since_ticket = 0;  // The broker is away or overloaded, which is no key's matter.
  }
  run_.retries.put_off(std::move(queued), outcome.error, now.mono, outcome.pause, outcome.delay);
}

void KeyedSink::postpone(QueuedMessage queued, const Rejection& why, milliseconds delay) {
  const std::uint64_t sequence = queued.sequence;
  run_.other_reports.emplace_back(
      TurnedDown{sequence, why, queued.message, Blame::postponed, delay});
  run_.turned_down.try_emplace(sequence, std::move(queued), why);
}

void KeyedSink::postpone_waiting(bool is_full, std::size_t most, Now now) {
  if (run_.halted || run_.retries.size() == 0 || now.mono < next_postponing_at_) return;
  next_postponing_at_ = now.mono + kPostponingInterval;
  // A window that a few keys have filled shows no other key. Only parking one tells whether the
  // receiver has an outage.
  const bool may_try = is_full && run_.retries.size() < RetrySchedule::kMessagesOfAnOutage;
  for (const RetrySchedule::Pause& pause : run_.retries.paused_rows()) {
    const QueuedMessage& queued = *pause.queued;
    if (most == 0) return;
    const bool waits_long = std::max(pause.until, now.mono) - pause.since >= kLongWait;
    if (queued.waits_since_ticket == 0 || !waits_long) continue;
    const auto left = std::chrono::ceil<milliseconds>(pause.until - now.mono);
    const bool rests = !queued.has_failed && left >= kLongWait;
    if (!queued.is_passed && !(rests && judge_.others_pass(queued))) {
      const bool is_likely = !queued.has_failed || judge_.is_overtaken(queued) ||
                             now.mono - pause.since >= transport_->patience();
      if (!may_try || !is_likely || std::exchange(postponed_blindly_, true)) continue;
    }
    --most;
    const Rejection why{*pause.error};
    // Taking one message out of the schedule leaves the others where they are.
    if (std::optional<QueuedMessage> taken = run_.retries.take_out(queued.sequence)) {
      postpone(std::move(*taken), why, rests ? left : milliseconds(0));
    }
  }
}

}  // namespace outrider
