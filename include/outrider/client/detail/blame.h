// Who is at fault when an event fails: the event, the database, or a handler that fails for all.
//
// Pure: the caller passes the time. Memory is one entry for each handler. The reasons are in
// docs/internals/design/program.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "outrider/client/detail/failure.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

enum class Fault {
  event,
  timeout,  ///< The event's, unless the time went by behind a lock.
  unclear,  ///< The handler's, until that succeeds for another event.
  outage,
};

inline Fault fault_of(const Failure& failure) {
  const std::string& sqlstate = failure.sqlstate;
  if (failure.stage == Stage::checking) return Fault::event;
  if (failure.stage == Stage::noting && is_due_to_the_id(sqlstate)) return Fault::event;
  if (failure.stage != Stage::handling) return Fault::outage;
  if (is_one_of(sqlstate, {"57014", "25P03", "25P04"})) return Fault::timeout;
  // A migration has changed a prepared statement's result. A pooler may have many such connections,
  // and each try ends one of them.
  if (sqlstate == "0A000" && failure.message.find("cached plan") != std::string::npos) {
    return Fault::outage;
  }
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
  int attempts = 0;  ///< Failures that were its own fault.
  int pauses = 0;
  std::chrono::milliseconds lock_timeout = kLockTimeout;  ///< For the next try.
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
  Ruling rule(Tries& tries, const Failure& failure) const {
    const char* excuse = excuse_for(tries, failure);
    if (excuse != nullptr) return {false, false, failure.delay.value_or(backoff(tries)), excuse};
    const bool is_final = ++tries.attempts >= options_.attempts_max || failure.is_rejection();
    return {true, is_final, backoff(tries)};
  }

  /// Returns the pause before the next try, which doubles with each call.
  std::chrono::milliseconds backoff(Tries& tries) const {
    auto pause = options_.retry_first;
    for (int i = 0; i < tries.pauses && pause < options_.retry_max; ++i) pause *= 2;
    ++tries.pauses;
    return std::min(pause, options_.retry_max);
  }

 private:
  /// Returns why the failure does not count against its event, or null if it does.
  const char* excuse_for(Tries& tries, const Failure& failure) const {
    const auto lock_timeout = std::exchange(tries.lock_timeout, kLockTimeout);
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
    // Only a letter in the table follows by itself once its handler works.
    const bool waits = fault == Fault::outage || !options_.dead_letter_table;
    return waits ? " (not the event's fault)" : nullptr;
  }

  static constexpr std::chrono::hours kWaitMax{24};

  const InboxOptions& options_;
};

/// Slows the dead letters that a handler which never succeeds sends to a topic. A full stop would
/// let a few bad events in a row block their partition for good.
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
