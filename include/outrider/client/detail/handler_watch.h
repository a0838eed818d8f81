// HandlerWatch: which handlers count as broken, and when each is probed with a held letter.
//
// A handler counts as broken for a kind of event while the table holds letters of that kind for it.
// The evidence is this process's own, because in a rolling deployment others run other code.
// Thread: the inbox's. It remembers only kinds that have failed, and at most kKindsMax of them.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/blame.h"

namespace outrider::client_detail {

class HandlerWatch {
 public:
  using Time = InboxClock::time_point;

  HandlerWatch(const InboxOptions& options, const Judge& judge)
      : options_(options), judge_(judge) {}

  /// Whether a failure that has used up an attempt leaves a letter that waits for its handler.
  bool holds(std::string_view kind, const Failure& failure, bool is_final) const {
    if (failure.request == Failure::Request::no_handler) return true;
    if (!failure.is_the_handlers()) return false;
    const auto found = kinds_.find(kind);
    if (found != kinds_.end() && found->second.has_held) return true;
    return is_final && fault_of(failure) == Fault::unclear;
  }

  /// Whether the handler has succeeded after that time, and not failed since.
  bool has_worked_since(std::string_view kind, Time time) const {
    const auto found = kinds_.find(kind);
    return found != kinds_.end() && found->second.succeeded_at > time;
  }

  /// The kind's held letters are due from now on, one after the other, until one of them fails.
  void count_success(std::string_view kind) {
    const auto found = kinds_.find(kind);
    if (found == kinds_.end()) return;
    if (!found->second.has_held) return static_cast<void>(kinds_.erase(found));
    found->second = {};
    found->second.has_held = true;
    found->second.succeeded_at = InboxClock::now();
  }

  /// A letter was stored as held.
  void count_held(std::string_view kind) {
    Kind& state = state_of(kind);
    if (!state.has_held || !state.is_failing) delay_probe(state);
    state.has_held = true;
  }

  /// A held letter has failed again.
  void count_failed_probe(std::string_view kind) { delay_probe(state_of(kind)); }

  /// The handler has caused a letter that waits for a person.
  void count_dead_letter(std::string_view kind, std::string identity) {
    std::vector<std::string>& streak = state_of(kind).streak;
    streak.push_back(std::move(identity));
    if (static_cast<int>(streak.size()) >= options_.dead_letters_in_a_row_max) count_held(kind);
  }

  /// No held letter could be taken: all are gone, or other processes or earlier letters have them.
  void count_idle_probe(std::string_view kind) {
    Kind& state = state_of(kind);
    state.has_held = state.is_failing;
    state.next_probe = InboxClock::now() + options_.retry_first;
  }

  /// Takes the kinds for which the table has held letters.
  void learn(const std::vector<std::string>& held) {
    for (auto& [kind, state] : kinds_) state.has_held = false;
    for (const std::string& kind : held) state_of(kind).has_held = true;
    for (auto at = kinds_.begin(); at != kinds_.end();) {
      at = at->second.has_held || !at->second.streak.empty() ? std::next(at) : kinds_.erase(at);
    }
  }

  /// Returns the letters by which a handler came to count as broken, which are to be held too.
  std::vector<std::string> streaks_to_hold() const {
    std::vector<std::string> all;
    for (const auto& [kind, state] : kinds_) {
      if (state.has_held) all.insert(all.end(), state.streak.begin(), state.streak.end());
    }
    return all;
  }

  void forget_held_streaks() {
    for (auto& [kind, state] : kinds_) {
      if (state.has_held) state.streak.clear();
    }
  }

  /// Returns when the next probe is due, and for which kind.
  std::pair<Time, std::string_view> next_probe() const {
    std::pair<Time, std::string_view> first(Time::max(), {});
    for (const auto& [kind, state] : kinds_) {
      if (state.has_held && state.next_probe < first.first) first = {state.next_probe, kind};
    }
    return first;
  }

  /// Returns the kinds that have held letters, and whose last try in this process has failed.
  std::vector<std::string> broken() const {
    std::vector<std::string> all;
    for (const auto& [kind, state] : kinds_) {
      if (state.has_held && state.is_failing) all.push_back(kind);
    }
    return all;
  }

 private:
  static constexpr std::size_t kKindsMax = 2'000;

  struct Kind {
    std::vector<std::string> streak;  ///< The ids of its dead letters since its last success.
    bool has_held = false;
    bool is_failing = false;
    std::optional<Time> succeeded_at;
    Tries probes;
    Time next_probe{};
  };

  Kind& state_of(std::string_view kind) {
    if (kinds_.size() >= kKindsMax && kinds_.count(kind) == 0) kinds_.erase(kinds_.begin());
    return kinds_[std::string(kind)];
  }

  void delay_probe(Kind& state) const {
    state.is_failing = true;
    state.succeeded_at.reset();
    state.next_probe = InboxClock::now() + judge_.backoff(state.probes);
  }

  const InboxOptions& options_;
  const Judge& judge_;
  std::map<std::string, Kind, std::less<>> kinds_;
};

}  // namespace outrider::client_detail
