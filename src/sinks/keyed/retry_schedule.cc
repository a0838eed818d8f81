#include "sinks/keyed/retry_schedule.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "outrider/base/text.h"

namespace outrider {

void RetrySchedule::put_off(QueuedMessage queued, const Error& why, MonoTime now,
                            std::chrono::milliseconds pause, bool alone) {
  using std::chrono::milliseconds;
  constexpr std::uint32_t kDoublingsMax = 16;
  const auto [entry, is_new] =
      undelivered_.try_emplace(queued.sequence, Undelivered{causes_.end(), queued.message, now});
  Undelivered& undelivered = entry->second;
  const auto cause = join(queued.message->record, why, undelivered.since, now);
  if (!is_new) leave(undelivered.cause);
  undelivered.cause = cause;
  if (alone) ++cause->second.allowance;
  if (!alone && !undelivered.overdue && now + pause - undelivered.since >= kOverdue) {
    undelivered.overdue = true;
    ++overdue_;
  }
  const milliseconds most =
      std::min(kPauseFirst * (std::int64_t{1} << queued.times_put_off), kPauseMax);
  queued.times_put_off = std::min(queued.times_put_off + 1, kDoublingsMax);
  std::uniform_int_distribution<milliseconds::rep> backoff(most.count() / 2, most.count());
  cause->second.paused.emplace(now + milliseconds(backoff(jitter_)), std::move(queued));
}

RetrySchedule::Causes::iterator RetrySchedule::join(const Record& record, const Error& why,
                                                    MonoTime since, MonoTime now) {
  const auto [entry, is_new] = causes_.try_emplace({std::string(record.topic), why.code});
  Cause& cause = entry->second;
  if (is_new) {
    cause.failing_since = since;
    cause.next_probes_at = now + kProbeIntervalMin;
  }
  cause.error = why;
  ++cause.messages;
  return entry;
}

void RetrySchedule::leave(Causes::iterator cause) {
  if (--cause->second.messages == 0) causes_.erase(cause);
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

void RetrySchedule::release_due(LaneQueues& lanes, MonoTime now) {
  for (auto& [name, cause] : causes_) {
    while (!cause.paused.empty() && cause.paused.begin()->first <= now) {
      if (cause.allowance == 0) {
        if (now < cause.next_probes_at) break;
        cause.allowance = kProbes;
        cause.next_probes_at =
            now + std::clamp<MonoTime::duration>((now - cause.failing_since) / 4, kProbeIntervalMin,
                                                 kProbeIntervalMax);
      }
      --cause.allowance;
      lanes.put_back(std::move(cause.paused.extract(cause.paused.begin()).mapped()));
    }
  }
}

std::optional<MonoTime> RetrySchedule::deadline() const {
  std::optional<MonoTime> due;
  for (const auto& [name, cause] : causes_) {
    if (cause.paused.empty()) continue;
    const MonoTime first = cause.paused.begin()->first;
    due = earliest(due, cause.allowance > 0 ? first : std::max(first, cause.next_probes_at));
  }
  return due;
}

Trouble RetrySchedule::reason() const {
  if (undelivered_.empty()) return {};
  const Undelivered& oldest = undelivered_.begin()->second;
  const Record& record = oldest.message->record;
  Error why = prefixed("messages wait to be sent again: ", oldest.cause->second.error);
  why.event = fmt::format("{} (topic {})", quote_escaping(event_id_in(record), '"'),
                          quote_escaping(record.topic, '"'));
  return why;
}

}  // namespace outrider
