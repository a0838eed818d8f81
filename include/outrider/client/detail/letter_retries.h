// LetterRetries: hands the stored letters that are due or held to their handlers.
//
// The table says what is due, so any process may take a letter, and one transaction has both its
// removal and its effect. Thread: the inbox's. Failures are logged, and noted in the letter. It
// remembers the last tries of at most kRememberedMax letters.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/handler_watch.h"
#include "outrider/client/detail/processor.h"
#include "outrider/client/detail/stats_board.h"

namespace outrider::client_detail {

class LetterRetries {
 public:
  enum class Result { tried, none_due, unable };

  LetterRetries(const InboxOptions& options, Processor& processor, const Judge& judge,
                HandlerWatch& handlers, StatsBoard& board)
      : options_(options),
        processor_(processor),
        judge_(judge),
        handlers_(handlers),
        board_(board) {}

  InboxClock::time_point due() const {
    return is_unable_ ? next_look_ : std::min(next_look_, handlers_.next_probe().first);
  }

  /// Tries due letters for a short while. It takes more than a batch can park, so a busy key
  /// catches up.
  void run() {
    const auto end = InboxClock::now() + kSlice;
    Result result = hold_streaks();
    for (std::size_t tried = 0; result == Result::tried; ++tried) {
      if (tried >= 2 * options_.batch_events_max || InboxClock::now() >= end) break;
      result = try_one();
    }
    const auto now = InboxClock::now();
    next_look_ = result == Result::tried ? now : now + look_interval();
    is_unable_ = result == Result::unable;
    if (!is_unable_ && now >= next_count_) count_letters();
  }

  /// Holds the letters by which a handler has come to count as broken. A failure leaves that to the
  /// next run().
  Result hold_streaks() {
    if (database().refusal_within(options_.retry_first) != nullptr) return Result::unable;
    const std::vector<std::string> identities = handlers_.streaks_to_hold();
    if (identities.empty()) return Result::tried;
    const auto trouble =
        transact([&] { processor_.letters().hold(identities, options_.attempts_max); });
    if (trouble) return report(*trouble);
    handlers_.forget_held_streaks();
    return Result::tried;
  }

  /// Makes the statistics follow soon.
  void note_change() { next_count_ = std::min(next_count_, counted_at_ + look_interval()); }

 private:
  static constexpr std::chrono::milliseconds kSlice{250};
  static constexpr std::chrono::seconds kCountInterval{5};
  static constexpr std::size_t kRememberedMax = 1'000;

  std::chrono::milliseconds look_interval() const {
    using std::chrono::milliseconds;
    return std::clamp(options_.retry_first, milliseconds(100), milliseconds(1'000));
  }

  Database& database() { return *processor_.database(); }

  Result try_one() {
    if (database().refusal_within(options_.retry_first) != nullptr) return Result::unable;
    std::optional<std::string> probed;
    if (const auto probe = handlers_.next_probe(); probe.first <= InboxClock::now()) {
      probed = probe.second;
    }
    std::optional<StoredLetter> letter;
    Tries tries;
    const auto take_and_handle = [&] {
      letter = probed ? processor_.letters().take_held(*probed) : processor_.letters().take_due();
      if (!letter) return;
      tries = recall(*letter);
      processor_.handle_letter(letter->event(), tries.lock_timeout);
    };
    const std::optional<Failure> failure = transact(take_and_handle);
    if (!letter) {
      if (failure) return report(*failure);
      last_trouble_.clear();
      if (probed) handlers_.count_idle_probe(*probed);
      return probed ? Result::tried : Result::none_due;
    }
    note_change();
    const std::string kind =
        probed ? *probed : std::string(processor_.dispatcher().kind_of(letter->event()));
    if (failure) return note_failure(*letter, kind, tries, *failure);
    handlers_.count_success(kind);
    board_.count(&InboxStats::processed);
    board_.count(&InboxStats::retried);
    return Result::tried;
  }

  /// Takes the letter's tries out of memory. The table has its attempts in all processes.
  Tries recall(const StoredLetter& letter) {
    const auto remembered = tries_.extract(letter.number);
    Tries tries = remembered ? remembered.mapped() : Tries();
    tries.attempts = letter.attempts;
    return tries;
  }

  /// Returns whether a letter whose try has used up an attempt waits for its handler from now on.
  bool stays_held(const StoredLetter& letter, const std::string& kind, const Failure& failure,
                  bool is_final) const {
    if (failure.is_rejection()) return failure.request == Failure::Request::no_handler;
    // If the handler has worked since, the fault is the event's own.
    if (letter.is_held) return !handlers_.has_worked_since(kind, letter.failed_at);
    // So it is if a retry meets the very error that used up its attempts.
    if (letter.attempts >= options_.attempts_max && letter.error == failure.message) return false;
    return handlers_.holds(kind, failure, is_final);
  }

  Result note_failure(const StoredLetter& letter, const std::string& kind, Tries& tries,
                      Failure failure) {
    const Ruling ruling = judge_.rule(tries, failure);
    const bool is_held =
        ruling.counts ? stays_held(letter, kind, failure, ruling.is_final) : letter.is_held;
    const bool is_probe = is_held && letter.is_held;
    const bool waits = ruling.counts && (is_held || ruling.is_final);
    if (is_probe) tries.attempts = letter.attempts;
    if (letter.is_held && (is_held || failure.is_the_handlers())) {
      handlers_.count_failed_probe(kind);
    } else if (failure.is_the_handlers() && is_held) {
      handlers_.count_held(kind);
    } else if (failure.is_the_handlers() && waits && letter.attempts < options_.attempts_max) {
      handlers_.count_dead_letter(kind, letter.identity);
    }
    // An excused error is stored with its excuse, so the next try does not take it for that error.
    failure.message += waits && is_held && failure.is_the_handlers() ? kHeldNote : ruling.note;
    board_.count(ruling.counts && !is_probe ? &InboxStats::failures : &InboxStats::postponed);
    options_.log("dead letter " + letter.number + " of " + place_of(letter.event()) + ": " +
                 failure.message +
                 (waits && !is_held ? " (it waits for a retry or a discard)" : ""));
    if (!waits) {
      if (tries_.size() >= kRememberedMax) tries_.erase(tries_.begin());
      tries_[letter.number] = tries;
    }
    const std::optional<Failure> trouble = transact([&] {
      processor_.letters().note_failure(letter.number, failure, tries.attempts,
                                        waits ? std::nullopt : std::optional(ruling.pause),
                                        is_held);
    });
    return trouble ? report(*trouble) : hold_streaks();
  }

  void count_letters() {
    LetterCounts counts;
    std::vector<std::string> held;
    const auto trouble = transact([&] {
      counts = processor_.letters().count();
      held = processor_.letters().held_kinds(processor_.dispatcher().handled_types());
    });
    counted_at_ = InboxClock::now();
    next_count_ = counted_at_ + kCountInterval;
    if (trouble) {
      report(*trouble);
      return;
    }
    handlers_.learn(held);
    board_.post([&](StatsBoard::Figures& figures) {
      figures.stats.stored_letters = counts.stored;
      figures.stats.parked_letters = counts.parked;
      figures.oldest_letter.reset();
      if (counts.stored > 0) figures.oldest_letter = counted_at_ - counts.oldest_age;
    });
  }

  template <typename Statements>
  std::optional<Failure> transact(const Statements& statements) {
    return board_.watch(
        [&] { return database().attempt([&] { database().transact(statements); }); });
  }

  /// The table is asked every second, so the same trouble is logged only once. Progress tells of a
  /// connection that fails.
  Result report(const Failure& failure) {
    if (failure.message != last_trouble_ && failure.stage != Stage::connecting) {
      options_.log("dead letters are kept, but cannot be retried now: " + explained(failure));
    }
    last_trouble_ = failure.message;
    return Result::unable;
  }

  const InboxOptions& options_;
  Processor& processor_;
  const Judge& judge_;
  HandlerWatch& handlers_;
  StatsBoard& board_;
  std::map<std::string, Tries> tries_;  ///< By the letter's number.
  InboxClock::time_point next_look_{};
  InboxClock::time_point counted_at_{};
  InboxClock::time_point next_count_{};
  bool is_unable_ = false;
  std::string last_trouble_;
};

}  // namespace outrider::client_detail
