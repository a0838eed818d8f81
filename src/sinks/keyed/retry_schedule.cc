#include "sinks/keyed/retry_schedule.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace outrider {

void RetrySchedule::put_off(QueuedMessage queued, const Error& why, MonoTime now,
                            std::chrono::milliseconds pause, std::chrono::milliseconds delay) {
  CauseName name(queued.message->record.topic, why.code);
  Undelivered& undelivered = hold(std::move(queued), std::move(name), why, kPauseMax, now, delay);
  if (undelivered.wait.is_asked_for) {
    // Whether the receiver wants all keys later is for the sink to judge.
    overdue_ -= std::exchange(undelivered.overdue, false) ? 1 : 0;
  } else if (!undelivered.overdue && now + pause - undelivered.since >= kOverdue) {
    undelivered.overdue = true;
    ++overdue_;
  }
}

void RetrySchedule::put_off_failed(QueuedMessage queued, const SendOutcome& outcome,
                                   std::string_view destination, std::chrono::milliseconds patience,
                                   bool is_alone, MonoTime now) {
  queued.has_failed = true;
  Undelivered& undelivered =
      hold(std::move(queued), CauseName(destination, std::nullopt), outcome.error,
           std::clamp(patience / 4, kProbeIntervalMin, kPauseMax), now);
  overdue_ -= std::exchange(undelivered.overdue, false) ? 1 : 0;
  Cause& cause = undelivered.cause->second;
  // A receiver that does not answer may be overloaded, and needs the pause.
  if (outcome.failure != FailureClass::unanswered && undelivered.hurries < kHurriesMax) {
    cause.hurried.insert(undelivered.due);
  }
  const bool lasts = now - std::max(cause.failing_since, undelivered.since) >= kOverdue;
  if (lasts && !is_alone && !std::exchange(cause.outage, true)) ++overdue_;
}

RetrySchedule::Undelivered& RetrySchedule::hold(QueuedMessage queued, CauseName name,
                                                const Error& why,
                                                std::chrono::milliseconds pause_max, MonoTime now,
                                                std::chrono::milliseconds delay) {
  using std::chrono::milliseconds;
  constexpr std::uint32_t kDoublingsMax = 16;
  const bool is_row = !queued.refused_before && !queued.parts;
  const auto [entry, is_new] = undelivered_.try_emplace(
      queued.sequence, Undelivered{causes_.end(), queued.message, now, is_row});
  Undelivered& undelivered = entry->second;
  const auto [joined, is_new_cause] = causes_.try_emplace(std::move(name));
  Cause& cause = joined->second;
  if (is_new_cause) {
    cause.failing_since = undelivered.since;
    cause.next_probes_at = now + kProbeIntervalMin;
  }
  // Messages that fail alike share one copy of the error.
  if (is_new_cause || cause.error->message != why.message) {
    cause.error = std::make_shared<const Error>(why);
  }
  ++cause.messages;
  if (!is_new) leave(undelivered.cause);
  undelivered.cause = joined;
  undelivered.error = cause.error;
  undelivered.wait = queued.wait;
  ++undelivered.attempts;
  const milliseconds most =
      std::min(kPauseFirst * (std::int64_t{1} << queued.times_put_off), pause_max);
  queued.times_put_off = std::min(queued.times_put_off + 1, kDoublingsMax);
  std::uniform_int_distribution<milliseconds::rep> backoff(most.count() / 2, most.count());
  undelivered.due = {now + std::max(milliseconds(backoff(jitter_)), delay), queued.sequence};
  cause.paused.emplace(undelivered.due, std::move(queued));
  return undelivered;
}

void RetrySchedule::leave(Causes::iterator cause) {
  if (--cause->second.messages > 0) return;
  overdue_ -= cause->second.outage ? 1 : 0;
  causes_.erase(cause);
}

void RetrySchedule::destination_works(std::string_view destination, GroupQueues& groups,
                                      MonoTime now) {
  if (causes_.empty()) return;
  const auto found = causes_.find(CauseName(destination, std::nullopt));
  if (found == causes_.end()) return;
  Cause& cause = found->second;
  if (std::exchange(cause.outage, false)) {
    --overdue_;
    groups.trust_untried();
  }
  cause.allowance = std::max(cause.allowance, cause.messages);
  cause.failing_since = cause.worked_at = now;
  cause.next_probes_at = std::min(cause.next_probes_at, now + kProbeIntervalMin);
  for (const Due& due : std::exchange(cause.hurried, {})) {
    ++undelivered_.at(due.second).hurries;
    groups.put_back(std::move(cause.paused.extract(due).mapped()));
  }
}

bool RetrySchedule::is_out(std::string_view destination) const {
  if (overdue_ == 0) return false;
  const auto found = causes_.find(CauseName(destination, std::nullopt));
  return found != causes_.end() && found->second.outage &&
         found->second.messages >= kMessagesOfAnOutage;
}

std::optional<QueuedMessage> RetrySchedule::take_out(std::uint64_t sequence) {
  const auto found = undelivered_.find(sequence);
  if (found == undelivered_.end()) return std::nullopt;
  Cause& cause = found->second.cause->second;
  cause.hurried.erase(found->second.due);
  auto paused = cause.paused.extract(found->second.due);
  if (paused.empty()) return std::nullopt;
  return std::move(paused.mapped());
}

void RetrySchedule::finished(QueuedMessage& queued, MonoTime now) {
  if (std::exchange(queued.times_put_off, 0) == 0) return;
  const Undelivered undelivered = std::move(undelivered_.extract(queued.sequence).mapped());
  overdue_ -= undelivered.overdue ? 1 : 0;
  Cause& cause = undelivered.cause->second;
  cause.allowance = std::min(cause.allowance + kRetriesPerDelivery, cause.messages);
  cause.failing_since = now;
  cause.next_probes_at = std::min(cause.next_probes_at, now + kProbeIntervalMin);
  leave(undelivered.cause);
}

void RetrySchedule::release_due(GroupQueues& groups, MonoTime now) {
  for (auto& [name, cause] : causes_) {
    while (!cause.paused.empty() && cause.paused.begin()->first.first <= now) {
      if (cause.allowance == 0) {
        if (now < cause.next_probes_at) break;
        cause.allowance = kProbes;
        cause.next_probes_at =
            now + std::clamp<MonoTime::duration>((now - cause.failing_since) / 4, kProbeIntervalMin,
                                                 kProbeIntervalMax);
      }
      --cause.allowance;
      cause.hurried.erase(cause.paused.begin()->first);
      groups.put_back(std::move(cause.paused.extract(cause.paused.begin()).mapped()));
    }
  }
}

std::optional<MonoTime> RetrySchedule::deadline() const {
  std::optional<MonoTime> due;
  for (const auto& [name, cause] : causes_) {
    if (cause.paused.empty()) continue;
    const MonoTime first = cause.paused.begin()->first.first;
    due = earliest(due, cause.allowance > 0 ? first : std::max(first, cause.next_probes_at));
  }
  return due;
}

std::vector<RetrySchedule::Pause> RetrySchedule::paused_rows() const {
  std::vector<Pause> rows;
  for (const auto& [sequence, each] : undelivered_) {
    const auto& paused = each.cause->second.paused;
    const auto found = each.is_row ? paused.find(each.due) : paused.end();
    if (found == paused.end()) continue;
    rows.push_back({&found->second, each.error.get(), each.since, each.due.first});
  }
  return rows;
}

/// The transport's advice is about the destination, and would mislead if that works.
Error RetrySchedule::explain(const Undelivered& undelivered) {
  const Cause& cause = undelivered.cause->second;
  Error error = *undelivered.error;
  if (undelivered.is_row && cause.worked_at > undelivered.since &&
      (!cause.outage || cause.worked_at > undelivered.since + kOverdue)) {
    error.cause = ErrorCause::other;
    error.hint =
        "later events were delivered, so look for this one in the receiver's log; "
        "\"outrider skip\" makes it a dead letter";
  }
  return error;
}

std::optional<StuckEvent> RetrySchedule::oldest() const {
  for (const auto& [sequence, each] : undelivered_) {
    if (!each.is_row) continue;
    return StuckEvent{sequence,
                      std::string(each.message->row.event.event_id),
                      std::string(each.message->record.topic),
                      each.attempts,
                      each.since,
                      explain(each)};
  }
  return std::nullopt;
}

Trouble RetrySchedule::reason() const {
  if (undelivered_.empty()) return {};
  const Undelivered& first = undelivered_.begin()->second;
  const Record& record = first.message->record;
  Error why = prefixed("messages wait to be sent again: ", explain(first));
  why.event = fmt::format("{} (topic {})", quote_escaping(event_id_in(record), '"'),
                          quote_escaping(record.topic, '"'));
  return why;
}

}  // namespace outrider
