// Settler: tries the records of the backlog, and decides whether a failed one waits or is set
// aside.
//
// It counts and logs each outcome, and leaves offsets and partitions to the inbox. Thread: the
// inbox's. It throws only for an event that has no attempt left and no place for its dead letter.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/backlog.h"
#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/dead_letter_sender.h"
#include "outrider/client/detail/letter_retries.h"
#include "outrider/client/detail/processor.h"
#include "outrider/client/detail/stats_board.h"

namespace outrider::client_detail {

class Settler {
 public:
  enum class Result {
    done,
    sent_to_topic,  ///< The database has no trace of the event, so only its offset passes it.
    waits,          ///< The partition's head says until when.
  };

  template <typename LibrarySession>
  Settler(const InboxOptions& options, BasicInboxHandlers<LibrarySession> handlers,
          StatsBoard& board)
      : options_(options),
        board_(board),
        processor_(options.dsn, options.consumer, std::move(handlers)),
        judge_(options),
        brake_(options.dead_letters_in_a_row_max, 10 * options.retry_max),
        sender_(options),
        retries_(options, processor_, judge_, board) {
    if (options.park_keys) processor_.park_keys();
  }

  /// Returns whether all events are done. A failure blames none of them.
  bool settle_together(const std::vector<InboxEvent>& events) {
    if (must_wait_to_connect()) return false;
    const std::optional<Failure> failure = process(events, kLockTimeout);
    if (!failure) return true;
    options_.log("a batch failed, so its events are tried one by one: " + failure->message);
    return false;
  }

  Result settle_first(Backlog::Partition& partition) {
    Backlog::Head& head = partition.head;
    // Each partition would wait for the connect timeout by itself, and Kafka for our next poll.
    if (must_wait_to_connect()) {
      head.tries.lacks_evidence = false;
      return postpone(head, judge_.backoff(head.tries));
    }
    const auto began = InboxClock::now();
    const std::vector<InboxEvent> events(1, event_of(*partition.messages.front()));
    const std::optional<Failure> failure = process(events, head.tries.lock_timeout);
    if (!failure) return Result::done;
    if (!head.failed_at) head.failed_at = began;
    head.tries.handler = processor_.dispatcher().handler_name(events[0]);
    const Ruling ruling = judge_.rule(head.tries, *failure);
    board_.count(ruling.counts ? &InboxStats::failures : &InboxStats::postponed);
    if (ruling.is_final && set_aside(events[0], *failure, head.tries)) {
      return options_.dead_letter_table ? Result::done : Result::sent_to_topic;
    }
    if (!ruling.is_final)
      options_.log(place_of(events[0]) + ": " + explained(*failure) + ruling.note);
    if (head.tries.lacks_evidence) look_for_evidence(partition);
    return postpone(head, ruling.pause);
  }

  InboxClock::time_point due(const Backlog::Head& head) const {
    return judge_.has_new_evidence(head.tries) ? InboxClock::time_point() : head.due;
  }

  LetterRetries& retries() { return retries_; }

  /// Returns the producer of dead letters, if there is one, since its destruction can block.
  KafkaHandle close() {
    processor_.session().disconnect();
    return sender_.release_producer();
  }

 private:
  bool must_wait_to_connect() const { return processor_.was_refused_within(options_.retry_first); }

  template <typename Step>
  std::optional<Failure> attempt(const Step& step) {
    return board_.watch([&] { return processor_.attempt(step); });
  }

  std::optional<Failure> process(const std::vector<InboxEvent>& events,
                                 std::chrono::milliseconds lock_timeout) {
    std::vector<InboxDisposition> results;
    auto failure = attempt([&] { results = processor_.process(events, lock_timeout); });
    for (std::size_t i = 0; i < results.size(); ++i) count(events[i], results[i]);
    return failure;
  }

  void count(const InboxEvent& event, InboxDisposition result) {
    if (result == InboxDisposition::processed) {
      board_.count(&InboxStats::processed);
      count_success(processor_.dispatcher().handler_name(event));
    } else if (result == InboxDisposition::parked) {
      board_.count(&InboxStats::parked);
      retries_.note_change();
    } else if (result == InboxDisposition::duplicate) {
      board_.count(&InboxStats::duplicates);
    } else {
      count_ignored(event);
    }
  }

  void count_success(std::string_view handler) {
    judge_.count_success(handler);
    brake_.count_success(handler);
  }

  /// The first event of each type is logged, since a misspelt type would go unnoticed.
  void count_ignored(const InboxEvent& event) {
    constexpr std::size_t kTypesMax = 100;
    constexpr std::size_t kTypeBytesMax = 250;
    board_.count(&InboxStats::ignored);
    const std::string_view type = processor_.dispatcher().type_of(event).value_or("");
    const std::string name(type.substr(0, kTypeBytesMax));
    if (ignored_types_.size() < kTypesMax && ignored_types_.insert(name).second) {
      options_.log("events of type \"" + name + "\" have no handler, and are skipped");
    }
  }

  /// The failing event may block the only partition that has events for its handler. So a few of
  /// the records behind it are tried, and rolled back to keep the order.
  void look_for_evidence(Backlog::Partition& partition) {
    constexpr int kRehearsalsMax = 5;
    Backlog::Head& head = partition.head;
    const std::size_t later = partition.messages.size() - 1;
    const auto end = InboxClock::now() + kLockTimeout / 2;
    int rehearsals = 0;
    for (std::size_t seen = 0; seen < later && rehearsals < kRehearsalsMax; ++seen) {
      const InboxEvent event = event_of(*partition.messages[1 + head.rehearsed++ % later]);
      if (processor_.dispatcher().handler_name(event) != head.tries.handler) continue;
      bool has_succeeded = false;
      if (attempt([&] { has_succeeded = processor_.rehearse(event); })) ++rehearsals;
      if (has_succeeded) count_success(head.tries.handler);
      if (has_succeeded || InboxClock::now() >= end) return;
    }
  }

  /// Returns whether the event needs nothing more.
  bool set_aside(const InboxEvent& event, const Failure& failure, const Tries& tries) {
    const std::string what = place_of(event) + ": " + failure.message;
    if (!options_.dead_letter_table && options_.dead_letter_topic.empty()) {
      throw std::runtime_error(
          "event failed " + std::to_string(tries.attempts) +
          " times, and there is no dead_letter_topic or dead_letter_table: " + what);
    }
    const bool is_rejected = failure.request == Failure::Request::reject;
    if (!is_rejected && brake_.holds(tries.handler, InboxClock::now())) {
      options_.log(what + " (its handler fails for every event, so this one waits: mend that)");
      return false;
    }
    bool is_new = true;
    if (!options_.dead_letter_table) {
      if (!sender_.send(event, failure.message, tries.attempts)) return false;
    } else if (const auto trouble = attempt(
                   [&] { is_new = processor_.set_aside(event, failure, tries.attempts); })) {
      options_.log(what + " (its partition waits, since its dead letter cannot be stored: " +
                   explained(*trouble) + ")");
      return false;
    }
    board_.count(is_new ? &InboxStats::dead_letters : &InboxStats::duplicates);
    if (!is_new) return true;
    if (!is_rejected) brake_.count_dead_letter(tries.handler, InboxClock::now());
    retries_.note_change();
    options_.log("dead letter: " + what +
                 (options_.dead_letter_table ? " (it is kept: see \"outrider inbox list\")" : ""));
    return true;
  }

  static Result postpone(Backlog::Head& head, std::chrono::milliseconds pause) {
    if (!head.failed_at) head.failed_at = InboxClock::now();
    head.due = InboxClock::now() + pause;
    return Result::waits;
  }

  const InboxOptions& options_;
  StatsBoard& board_;
  Processor processor_;
  Judge judge_;
  DeadLetterBrake brake_;
  DeadLetterSender sender_;
  LetterRetries retries_;
  std::set<std::string> ignored_types_;
};

}  // namespace outrider::client_detail
