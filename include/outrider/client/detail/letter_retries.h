// LetterRetries: hands the stored letters that are due to their handlers.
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

#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/processor.h"
#include "outrider/client/detail/stats_board.h"

namespace outrider::client_detail {

class LetterRetries {
 public:
  LetterRetries(const InboxOptions& options, Processor& processor, Judge& judge, StatsBoard& board)
      : options_(options), processor_(processor), judge_(judge), board_(board) {}

  InboxClock::time_point due() const {
    if (!options_.dead_letter_table) return InboxClock::time_point::max();
    return first_with_new_evidence() ? InboxClock::time_point() : next_look_;
  }

  /// Tries due letters for a short while. It takes more than a batch can park, so a busy key
  /// catches up.
  void run() {
    const auto end = InboxClock::now() + kSlice;
    Result result = Result::tried;
    for (std::size_t tried = 0; result == Result::tried; ++tried) {
      if (tried >= 2 * options_.batch_events_max || InboxClock::now() >= end) break;
      result = try_one();
    }
    const auto now = InboxClock::now();
    next_look_ = result == Result::tried ? now : now + look_interval();
    if (result != Result::unable && now >= next_count_) count_letters();
  }

  /// Makes the statistics follow soon.
  void note_change() { next_count_ = std::min(next_count_, counted_at_ + look_interval()); }

 private:
  enum class Result { tried, none_due, unable };

  static constexpr std::chrono::milliseconds kSlice{250};
  static constexpr std::chrono::seconds kCountInterval{5};
  static constexpr std::size_t kRememberedMax = 1'000;

  std::chrono::milliseconds look_interval() const {
    using std::chrono::milliseconds;
    return std::clamp(options_.retry_first, milliseconds(100), milliseconds(1'000));
  }

  SqlValue first_with_new_evidence() const {
    for (const auto& [number, tries] : tries_) {
      if (judge_.has_new_evidence(tries)) return number;
    }
    return std::nullopt;
  }

  Result try_one() {
    const SqlValue wanted = first_with_new_evidence();
    if (wanted) tries_[*wanted].lacks_evidence = false;
    if (processor_.was_refused_within(options_.retry_first)) return Result::unable;
    std::optional<StoredLetter> letter;
    Tries tries;
    const auto take_and_handle = [&] {
      letter = processor_.letters().take(wanted);
      if (!letter) return;
      tries = recall(*letter);
      processor_.handle_letter(letter->event(), tries.lock_timeout);
    };
    const std::optional<Failure> failure = transact(take_and_handle);
    if (!letter) {
      if (failure) return report(*failure);
      last_trouble_.clear();
      return wanted ? Result::tried : Result::none_due;
    }
    note_change();
    if (failure) return note_failure(*letter, tries, *failure);
    judge_.count_success(tries.handler);
    board_.count(&InboxStats::processed);
    board_.count(&InboxStats::retried);
    return Result::tried;
  }

  /// Takes the letter's tries out of memory. The table has its attempts in all processes.
  Tries recall(const StoredLetter& letter) {
    const auto remembered = tries_.extract(letter.number);
    Tries tries = remembered ? remembered.mapped() : Tries();
    tries.handler = processor_.dispatcher().handler_name(letter.event());
    tries.attempts = letter.attempts;
    return tries;
  }

  Result note_failure(const StoredLetter& letter, Tries& tries, Failure failure) {
    Ruling ruling = judge_.rule(tries, failure);
    // A letter needs no new evidence to fail again with the error that used up its attempts. Any
    // other error may be an outage that has met a mended event.
    if (tries.lacks_evidence && tries.attempts >= options_.attempts_max &&
        letter.error == failure.message) {
      ruling = judge_.count_attempt(tries, failure);
    }
    // An excused error is stored with its excuse, so the next try does not take it for that error.
    failure.message += ruling.note;
    const bool is_final = ruling.is_final;
    board_.count(ruling.counts ? &InboxStats::failures : &InboxStats::postponed);
    options_.log("dead letter " + letter.number + " of " + place_of(letter.event()) + ": " +
                 failure.message + (is_final ? " (it waits for a retry or a discard)" : ""));
    if (!is_final) {
      if (tries_.size() >= kRememberedMax) tries_.erase(tries_.begin());
      tries_[letter.number] = tries;
    }
    const std::optional<Failure> trouble = transact([&] {
      processor_.letters().note_failure(letter.number, failure, tries.attempts,
                                        is_final ? std::nullopt : std::optional(ruling.pause));
    });
    return trouble ? report(*trouble) : Result::tried;
  }

  void count_letters() {
    LetterCounts counts;
    const auto trouble = transact([&] { counts = processor_.letters().count(); });
    counted_at_ = InboxClock::now();
    next_count_ = counted_at_ + kCountInterval;
    if (trouble) {
      report(*trouble);
      return;
    }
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
        [&] { return processor_.attempt([&] { processor_.transact(statements); }); });
  }

  /// The table is asked every second, so the same trouble is logged only once.
  Result report(const Failure& failure) {
    if (failure.message != last_trouble_) {
      options_.log("dead letters are kept, but cannot be retried now: " + explained(failure));
    }
    last_trouble_ = failure.message;
    return Result::unable;
  }

  const InboxOptions& options_;
  Processor& processor_;
  Judge& judge_;
  StatsBoard& board_;
  std::map<std::string, Tries> tries_;  ///< By the letter's number.
  InboxClock::time_point next_look_{};
  InboxClock::time_point counted_at_{};
  InboxClock::time_point next_count_{};
  std::string last_trouble_;
};

}  // namespace outrider::client_detail
