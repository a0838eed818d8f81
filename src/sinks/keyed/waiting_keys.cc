// How KeyedSink tells a key that waits alone from an outage, and gives it back before it holds up
// the other keys or a stop.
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

bool waits_long(const RetrySchedule::Pause& pause, MonoTime now) {
  return pause.queued->wait.ticket != 0 && std::max(pause.until, now) - pause.since >= kLongWait;
}

/// Returns how much longer the receiver has asked the message to wait, or zero if that is short.
milliseconds rest_of(const RetrySchedule::Pause& pause, MonoTime now) {
  const auto left = std::chrono::ceil<milliseconds>(pause.until - now);
  return !pause.queued->has_failed && left >= kLongWait ? left : milliseconds(0);
}

}  // namespace

void KeyedSink::note_wait(QueuedMessage& queued, const SendOutcome& outcome, Now now) {
  if (queued.wait.ticket == 0) {
    queued.wait = {outcome.ticket, next_ticket_ - 1};
    NewWaits& waits = run_.new_waits;
    if (!queued.refused_before && waits.keys++ == 0) waits.ticket = queued.wait.last_ticket;
    if (waits.keys > 1 && !waits.outage_at) waits.outage_at = now.mono + RetrySchedule::kOverdue;
  }
  queued.wait.is_asked_for = outcome.is_asked_for;
  queued.is_passed = judge_.others_pass(queued);
}

void KeyedSink::review_new_waits(Now now) {
  NewWaits& waits = run_.new_waits;
  if (run_.retries.size() == 0) waits = {};
  waits.is_outage = waits.outage_at && now.mono >= *waits.outage_at;
}

// A single key needs less proof, since an outage soon shows in a second one. If the receiver has
// asked for its wait, it needs none.
bool KeyedSink::waits_alone(const Record& record, const KeyWait& wait) const {
  if (wait.ticket == 0) return false;
  if (run_.new_waits.keys > 1) return judge_.has_taken_later(record, wait.last_ticket);
  return wait.is_asked_for || judge_.has_taken_later(record, wait.ticket);
}

std::optional<StuckEvent> KeyedSink::stuck_event() const {
  std::optional<StuckEvent> stuck = run_.retries.oldest();
  if (!stuck) return stuck;
  const auto [record, wait] = run_.retries.wait_of(stuck->sequence);
  stuck->is_alone = waits_alone(record, wait) && !broker_trouble();
  return stuck;
}

void KeyedSink::put_off(QueuedMessage queued, const SendOutcome& outcome, Now now) {
  if (outcome.is_asked_for) {
    // A dead letter that waited here would hold up the retries of all others.
    const bool is_long = outcome.delay >= kLongWait || queued.times_put_off >= kLongWaitAttempts;
    if (queued.refused_before && is_long) {
      return postpone(std::move(queued), outcome.error, outcome.delay);
    }
    note_wait(queued, outcome, now);
  } else {
    queued.wait = {};  // The broker is away or overloaded, which is no key's matter.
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
    if (!waits_long(pause, now.mono)) continue;
    const bool rests = rest_of(pause, now.mono).count() > 0;
    if (!queued.is_passed && !(rests && judge_.others_pass(queued))) {
      const bool is_likely = !queued.has_failed || judge_.is_overtaken(queued) ||
                             now.mono - pause.since >= transport_->patience();
      if (!may_try || !is_likely || std::exchange(postponed_blindly_, true)) continue;
    }
    --most;
    postpone_paused(pause, now);
  }
}

// Taking one message out of the schedule leaves the others where they are.
void KeyedSink::postpone_paused(const RetrySchedule::Pause& pause, Now now) {
  const Rejection why{*pause.error};
  const milliseconds rest = rest_of(pause, now.mono);
  if (std::optional<QueuedMessage> taken = run_.retries.take_out(pause.queued->sequence)) {
    postpone(std::move(*taken), why, rest);
  }
}

// Each turn looks, so that a message is caught between two attempts, however long those take.
void KeyedSink::postpone_for_stop(std::size_t most, Now now) {
  if (run_.halted || run_.new_waits.keys > 1 || transport_->trouble()) return;
  for (const RetrySchedule::Pause& pause : run_.retries.paused_rows()) {
    if (most == 0) return;
    const QueuedMessage& queued = *pause.queued;
    // After a slow failure, such as a timeout, one more attempt might outlast the stop.
    const bool was_slow = queued.has_failed && now.mono - queued.taken_at >= kLongWait;
    if (!was_slow && !waits_long(pause, now.mono)) continue;
    if (!waits_alone(queued.message->record, queued.wait)) continue;
    if (run_.retries.is_out(destination_of(queued))) continue;
    --most;
    postpone_paused(pause, now);
  }
}

bool KeyedSink::waits_in_vain(MonoTime end, bool is_free, Now now) const {
  const bool owes_reports = !run_.delivered.empty() || !run_.turned_down.empty() || run_.halted;
  if (run_.retries.size() == 0 || !run_.in_flight.empty() || owes_reports) return false;
  if (paused_until_ >= end) return true;
  if (run_.groups.next() != nullptr || run_.groups.has_risky()) return false;
  if (run_.retries.deadline() >= end) return true;
  if (!is_free || run_.retries.size() > 1) return false;
  const std::vector<RetrySchedule::Pause> rows = run_.retries.paused_rows();
  return !rows.empty() && waits_long(rows.front(), now.mono);
}

}  // namespace outrider
