// Who is at fault when an event fails: the event, the database, or a handler that fails for all.
//
// Pure: the caller passes the time. Memory is one entry for each handler.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <string_view>

#include "outrider/client/detail/processor.h"

namespace outrider::client_detail {

using InboxClock = std::chrono::steady_clock;

enum class Fault {
  event,
  timeout,  ///< The event's, unless the time went by behind a lock.
  outage,
};

inline bool is_one_of(std::string_view sqlstate, std::initializer_list<std::string_view> prefixes) {
  return std::any_of(prefixes.begin(), prefixes.end(), [sqlstate](std::string_view prefix) {
    return sqlstate.substr(0, prefix.size()) == prefix;
  });
}

inline Fault fault_of(Processor::Stage stage, std::string_view sqlstate, bool is_connected) {
  using Stage = Processor::Stage;
  if (stage == Stage::checking) return Fault::event;
  // Before the handler runs, an event can only have an id that is invalid text or too long.
  if (stage == Stage::noting && is_one_of(sqlstate, {"22", "54"})) return Fault::event;
  if (stage != Stage::handling) return Fault::outage;
  if (is_one_of(sqlstate, {"57014", "25P03", "25P04"})) return Fault::timeout;
  // The database is away, read-only or full; two transactions met; or a table, schema, right or
  // prepared statement is missing.
  const bool is_outage = is_one_of(sqlstate, {"08", "25006", "26", "3F", "40", "42", "53", "55000",
                                              "55006", "55P03", "57P", "58"});
  return is_outage || !is_connected ? Fault::outage : Fault::event;
}

/// Whether only a new connection helps: the session is read-only, has lost a prepared statement,
/// or has one whose result a migration has changed.
inline bool spoils_session(std::string_view sqlstate) {
  return is_one_of(sqlstate, {"08", "25006", "26", "0A"});
}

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
