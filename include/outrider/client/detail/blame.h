// Who is at fault when an event fails: the event, the database, or a handler that fails for all.
//
// Pure: the caller passes the time. Memory is one entry for each handler. The reasons are in
// docs/internals/design/program.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "outrider/client/detail/failure.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

enum class Fault {
  event,
  timeout,  ///< The event's, unless the time went by behind a lock.
  unclear,  ///< The event's if its handler succeeds for others.
  outage,
};

inline Fault fault_of(const Failure& failure) {
  const std::string& sqlstate = failure.sqlstate;
  if (failure.stage == Stage::checking) return Fault::event;
  if (failure.stage == Stage::noting && is_due_to_the_id(sqlstate)) return Fault::event;
  if (failure.stage != Stage::handling) return Fault::outage;
  if (is_one_of(sqlstate, {"57014", "25P03", "25P04"})) return Fault::timeout;
  // The database is away, read-only or full, or two transactions met.
  if (!failure.is_connected ||
      is_one_of(sqlstate, {"08", "25006", "40", "53", "55006", "55P03", "57P", "58"})) {
    return Fault::outage;
  }
  // A missing table, privilege or prepared statement has these codes, but so has a row that a
  // policy refuses, or a value that to_tsquery() cannot parse.
  return is_one_of(sqlstate, {"26", "3F", "42", "55000"}) ? Fault::unclear : Fault::event;
}

/// What has happened to one event so far.
struct Tries {
  std::string handler;
  int attempts = 0;  ///< Failures that were its own fault.
  int pauses = 0;
  std::chrono::milliseconds lock_timeout = kLockTimeout;  ///< For the next try.
  std::string unclear_sqlstate = {};                      ///< Of the last try, if it was unclear.
  bool lacks_evidence = false;  ///< The last try would have counted, had another event succeeded.
};

struct Ruling {
  bool counts = false;    ///< The try has used up an attempt.
  bool is_final = false;  ///< The event has no attempt left.
  std::chrono::milliseconds pause{0};
  const char* note = "";  ///< Ends the line in the log.
};

class Judge {
 public:
  explicit Judge(const InboxOptions& options) : options_(options) {}

  /// Weighs a failed try, and prepares `tries` for the next one.
  Ruling rule(Tries& tries, const Failure& failure) {
    const char* excuse = excuse_for(tries, failure);
    if (excuse == nullptr) return count_attempt(tries, failure);
    return {false, false, failure.delay.value_or(backoff(tries)), excuse};
  }

  /// Holds the failure against the event.
  Ruling count_attempt(Tries& tries, const Failure& failure) const {
    const bool is_rejected = failure.request == Failure::Request::reject;
    return {true, ++tries.attempts >= options_.attempts_max || is_rejected, backoff(tries)};
  }

  /// Returns the pause before the next try, which doubles with each call.
  std::chrono::milliseconds backoff(Tries& tries) const {
    auto pause = options_.retry_first;
    for (int i = 0; i < tries.pauses && pause < options_.retry_max; ++i) pause *= 2;
    ++tries.pauses;
    return std::min(pause, options_.retry_max);
  }

  void count_success(std::string_view handler) {
    if (const auto found = doubted_.find(handler); found != doubted_.end()) doubted_.erase(found);
  }

  /// Whether the handler has succeeded since the event failed. The event is then due at once,
  /// because a later failure might belong to the next outage.
  bool has_new_evidence(const Tries& tries) const {
    return tries.lacks_evidence && doubted_.count(tries.handler) == 0;
  }

 private:
  /// Returns why the failure does not count against its event, or null if it does.
  const char* excuse_for(Tries& tries, const Failure& failure) {
    const auto lock_timeout = std::exchange(tries.lock_timeout, kLockTimeout);
    const std::string last_unclear = std::exchange(tries.unclear_sqlstate, {});
    tries.lacks_evidence = false;
    if (failure.request == Failure::Request::retry_later) return " (to be tried later)";
    const Fault fault = fault_of(failure);
    if (fault == Fault::timeout) {
      // A timeout does not say where the time went, unless the try could not wait for locks.
      tries.lock_timeout = kNoLockWait;
      return lock_timeout == kNoLockWait ? nullptr : " (perhaps behind a lock)";
    }
    if (fault == Fault::event) {
      // A handler may swallow our lock timeout, or throw an error of its own for it. A longer
      // limit shows whether the try still ends with it.
      const bool hides_the_cause = failure.sqlstate.empty() || failure.sqlstate == "25P02";
      tries.lock_timeout = std::max(lock_timeout, kLockTimeout);
      if (!hides_the_cause || !failure.possible_lock_wait) return nullptr;
      tries.lock_timeout =
          std::min<std::chrono::milliseconds>(2 * *failure.possible_lock_wait, kWaitMax);
      return " (perhaps behind a lock)";
    }
    // Only the table makes a dead letter easy to take back, should the evidence mislead.
    if (fault == Fault::outage || !options_.dead_letter_table) return " (not the event's fault)";
    tries.unclear_sqlstate = failure.sqlstate;
    if (last_unclear != failure.sqlstate) doubted_.insert(tries.handler);
    tries.lacks_evidence = doubted_.count(tries.handler) > 0;
    return tries.lacks_evidence ? " (not the event's fault, unless its handler succeeds for others)"
                                : nullptr;
  }

  static constexpr std::chrono::hours kWaitMax{24};

  const InboxOptions& options_;
  /// Handlers that have not succeeded since an event began to fail for an unclear reason.
  std::set<std::string, std::less<>> doubted_;
};

/// Slows the dead letters of a handler that never succeeds. A full stop would let a few bad events
/// in a row block their partition for good.
class DeadLetterBrake {
 public:
  DeadLetterBrake(int in_a_row_max, std::chrono::milliseconds first_hold)
      : in_a_row_max_(in_a_row_max), first_hold_(first_hold) {}

  bool holds(std::string_view handler, InboxClock::time_point now) const {
    const auto found = streaks_.find(handler);
    if (found == streaks_.end() || found->second.count < in_a_row_max_) return false;
    const int doublings = std::min(found->second.count - in_a_row_max_, 30);
    return (now - found->second.last) / (1 << doublings) < first_hold_;
  }

  void count_dead_letter(std::string_view handler, InboxClock::time_point now) {
    Streak& streak = streaks_[std::string(handler)];
    streak = {streak.count + 1, now};
  }

  void count_success(std::string_view handler) {
    if (const auto found = streaks_.find(handler); found != streaks_.end()) streaks_.erase(found);
  }

 private:
  struct Streak {
    int count = 0;
    InboxClock::time_point last;
  };

  int in_a_row_max_;
  std::chrono::milliseconds first_hold_;
  std::map<std::string, Streak, std::less<>> streaks_;
};

}  // namespace outrider::client_detail
