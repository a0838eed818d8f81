#include "sinks/keyed/failure_judge.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

namespace outrider {
namespace {

constexpr double kShareSmoothing = 16;
/// A destination fails at random, and so proves nothing against a message, unless it takes this
/// many messages at once for each that it takes only after a failure.
constexpr std::uint64_t kReliableRatio = 3;

std::size_t text_hash(std::string_view text) { return std::hash<std::string_view>{}(text); }

std::size_t event_of(const QueuedMessage& queued) {
  return text_hash(queued.message->row.event.event_id);
}

/// The id alone would not do, since rows may share one or have none.
std::size_t content_of(const QueuedMessage& queued) {
  const Record& record = queued.message->record;
  return (event_of(queued) * 31 + text_hash(record.key.value_or(""))) * 31 +
         text_hash(record.value.value_or(""));
}

}  // namespace

void FailureJudge::Destination::note_delivery(std::uint64_t ticket, bool had_failed, MonoTime now) {
  ++(had_failed ? deliveries.after_failure : deliveries.at_once);
  newest_ticket = std::max(newest_ticket, ticket);
  delivered_at = now;
  // The share stops short of subnormal numbers, on which arithmetic is slow.
  failing_share = failing_share < 1e-3 ? 0 : failing_share - failing_share / kShareSmoothing;
  failing_since.reset();
  new_failures = 0;
  blind_verdict = BlindVerdict::none;
  if (ticket > run_ticket) invalid_run = 0;
}

bool FailureJudge::Destination::allows(BlindVerdict verdict) {
  return std::exchange(blind_verdict, std::max(blind_verdict, verdict)) < verdict;
}

/// A record without a key is a group of its own, and so is a dead letter.
std::size_t FailureJudge::group_of(const QueuedMessage& queued) const {
  const Record& record = queued.message->record;
  if (queued.refused_before) return ~event_of(queued);
  return (groups_by_topic_ ? text_hash(record.topic) * 31 : 0) +
         (record.key ? text_hash(*record.key) : event_of(queued));
}

FailureJudge::Destination& FailureJudge::destination_of(const Record& record) {
  return destination_per_topic_ ? topics_[text_hash(record.topic)] : whole_;
}

bool FailureJudge::has_taken_later(const Record& record, std::uint64_t ticket) const {
  if (!destination_per_topic_) return whole_.newest_ticket > ticket;
  const auto found = topics_.find(text_hash(record.topic));
  return found != topics_.end() && found->second.newest_ticket > ticket;
}

MonoTime::duration FailureJudge::memory() const { return 2 * std::max(patience_, kShortPatience); }

bool FailureJudge::has_delivered_lately(const Destination& destination, MonoTime now) const {
  return destination.delivered_at && now - *destination.delivered_at < memory();
}

void FailureJudge::sending(const QueuedMessage& queued, std::uint64_t ticket) {
  last_ticket_ = ticket;
  if (topics_.size() > kDestinationsMax) {
    topics_.clear();
    failures_.clear();
  }
  if (failures_.empty()) return;
  const auto found = failures_.find(group_of(queued));
  if (found == failures_.end()) return;
  Failure& failure = found->second;
  const Destination& destination = destination_of(queued.message->record);
  failure.follows_delivery = false;
  if (failure.event != event_of(queued)) return;
  const Deliveries& all = destination.deliveries;
  const bool reliable = all.at_once - failure.before.at_once >=
                        kReliableRatio * (all.after_failure - failure.before.after_failure);
  if (!reliable) {
    failure.strikes = 0;
    failure.ticket = ticket;
    failure.before = all;
  }
  failure.follows_delivery = reliable && destination.newest_ticket > failure.ticket &&
                             destination.failing_share <= kFailingShareMax;
}

void FailureJudge::delivered(const QueuedMessage& queued, std::uint64_t ticket, MonoTime now) {
  if (!queued.refused_before) newest_sequence_ = std::max(newest_sequence_, queued.sequence);
  bool had_failed = false;
  if (!failures_.empty()) {
    const auto ended = failures_.extract(group_of(queued));
    had_failed =
        !ended.empty() && !queued.refused_before && ended.mapped().event == event_of(queued);
  }
  whole_.note_delivery(ticket, had_failed, now);
  if (destination_per_topic_) {
    destination_of(queued.message->record).note_delivery(ticket, had_failed, now);
  }
}

void FailureJudge::note_new_failure(Destination& destination, std::uint64_t ticket) {
  destination.failing_share += (1 - destination.failing_share) / kShareSmoothing;
  if (ticket < destination.newest_ticket) return;
  ++destination.new_failures;
  // A destination that has never worked says nothing about the others.
  if (destination.delivered_at) ++whole_.new_failures;
}

FailureJudge::Verdict FailureJudge::failed(const QueuedMessage& queued, bool has_successor,
                                           const SendOutcome& outcome, MonoTime now) {
  if (failures_.size() >= sweep_at_) forget_old(now);
  Destination& destination = destination_of(queued.message->record);
  Failure& failure = failures_[group_of(queued)];
  if (queued.refused_before) {
    const bool others_pass = destination.newest_ticket > failure.ticket &&
                             has_delivered_lately(destination, now) &&
                             destination.new_failures == 0;
    failure = {event_of(queued), last_ticket_, now};
    return others_pass ? Verdict::at_fault : Verdict::unknown;
  }
  destination.failing_since = destination.failing_since.value_or(now);
  const bool is_new = failure.ticket == 0 || failure.event != event_of(queued);
  if (is_new && !(failure.at_fault && now - failure.last < memory())) {
    failure = {};
    note_new_failure(destination, outcome.ticket);
  }
  failure.event = event_of(queued);
  // The ticket stays over other attempts, since a success may take longer than several failures.
  if (is_new || failure.follows_delivery) failure.ticket = outcome.ticket;
  if (is_new) failure.before = destination.deliveries;
  failure.last = now;
  const std::size_t code = text_hash(outcome.error.code);
  if (failure.follows_delivery) {
    ++failure.strikes;
    failure.code = code;
  } else if (failure.strikes == 0) {
    failure.since = now;
  }
  if ((failure.code == code && is_at_fault(queued, has_successor, failure, destination, now)) ||
      blocks_stream(failure, destination, now)) {
    failure.at_fault = true;
    return is_new ? Verdict::repeated : Verdict::at_fault;
  }
  return destination.newest_ticket > outcome.ticket ? Verdict::suspect : Verdict::unknown;
}

bool FailureJudge::is_at_fault(const QueuedMessage& queued, bool has_successor,
                               const Failure& failure, Destination& destination,
                               MonoTime now) const {
  const bool lately = has_delivered_lately(destination, now);
  if (failure.at_fault) {
    // A key that was given up gets no more patience, or its messages would fill the window.
    return (failure.follows_delivery && lately) ||
           (destination.new_failures == 0 && (lately || !reading_));
  }
  const bool overtaken = cuts_patience_ && newest_sequence_ >= queued.sequence + kOvertakenMax;
  const auto patience = overtaken ? std::min(patience_, kShortPatience) : patience_;
  if (failure.strikes < kStrikes || now - failure.since < patience) return false;
  if (failure.follows_delivery || destination.new_failures == 0) return true;
  // Either an outage has begun since the strikes, or every key now waits behind a bad message.
  // Giving up one of them lets the next message of its key tell which.
  return destination.allows(has_successor ? BlindVerdict::with_successor : BlindVerdict::alone);
}

/// No second strike can come, so one suffices. A lone failure without any may be an outage, which
/// then costs one dead letter.
bool FailureJudge::blocks_stream(const Failure& failure, Destination& destination,
                                 MonoTime now) const {
  const bool is_due = stream_waits_ && now - destination.failing_since.value_or(now) >= patience_;
  if (!is_due || destination.new_failures > 1) return false;
  return failure.strikes > 0 || destination.allows(BlindVerdict::with_successor);
}

bool FailureJudge::believes_invalid(const QueuedMessage& queued) {
  Destination& own = destination_of(queued.message->record);
  if (own.invalid_run >= kInvalidRunMax || calls_all_invalid()) return false;
  if (counted_invalid_.size() >= kKeysKept) counted_invalid_.clear();
  if (queued.refused_before || !counted_invalid_.insert(content_of(queued)).second) return true;
  const auto count = [this](Destination& destination) {
    if (destination.invalid_run++ == 0) destination.run_ticket = last_ticket_;
  };
  count(whole_);
  if (destination_per_topic_) count(own);
  return true;
}

bool FailureJudge::destination_fails_alone(const Record& record, MonoTime now) {
  const Destination& own = destination_of(record);
  if (!destination_per_topic_ || !own.failing_since || !whole_.delivered_at) return false;
  if (!own.delivered_at)
    return whole_.new_failures == 0 && now - *own.failing_since >= kShortPatience;
  return *whole_.delivered_at - *own.failing_since >= patience_ &&
         has_delivered_lately(whole_, now);
}

// Forgetting a key that still fails only delays its verdict.
void FailureJudge::forget_old(MonoTime now) {
  std::erase_if(failures_, [&](const auto& each) { return now - each.second.last >= memory(); });
  if (failures_.size() >= kKeysKept) {
    std::erase_if(failures_, [](const auto& each) { return each.second.at_fault; });
  }
  sweep_at_ = failures_.size() + kKeysKept;
}

}  // namespace outrider
