// Settler: tries the records of the backlog, and decides whether a failed one waits or is set
// aside.
//
// It counts and logs each outcome, and leaves offsets and partitions to the inbox. Thread: the
// inbox's. It throws only for an event that has no attempt left and no place for its dead letter.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/backlog.h"
#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/dead_letter_sender.h"
#include "outrider/client/detail/handler_watch.h"
#include "outrider/client/detail/id_pruner.h"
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
        handlers_(options, judge_),
        brake_(options.dead_letters_in_a_row_max, 10 * options.retry_max),
        sender_(options),
        retries_(options, processor_, judge_, handlers_, board),
        pruner_(options, processor_) {
    processor_.park_keys(options.park_keys);
    processor_.letters().limit(options.stored_letters_max, options.stored_bytes_max);
    database()->get_password_from(options.database_password);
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
    if (must_wait_to_connect()) return postpone(head, judge_.backoff(head.tries));
    const auto began = InboxClock::now();
    const std::vector<InboxEvent> events(1, event_of(*partition.messages.front()));
    const std::optional<Failure> failure = process(events, head.tries.lock_timeout);
    if (!failure) return Result::done;
    if (!head.failed_at) head.failed_at = began;
    const InboxEvent& event = events[0];
    const Ruling ruling = judge_.rule(head.tries, *failure);
    board_.count(ruling.counts ? &InboxStats::failures : &InboxStats::postponed);
    const bool is_held = ruling.counts && options_.dead_letter_table &&
                         handlers_.holds(kind_of(event), *failure, ruling.is_final);
    if (!ruling.is_final && !is_held) {
      options_.log(place_of(event) + ": " + explained(*failure) + ruling.note);
    } else if (options_.dead_letter_table) {
      if (store(event, *failure, head.tries.attempts, is_held)) return Result::done;
    } else if (send_to_topic(event, *failure, head.tries.attempts)) {
      return Result::sent_to_topic;
    }
    return postpone(head, ruling.pause);
  }

  const std::shared_ptr<Database>& database() const { return processor_.database(); }
  const HandlerWatch& handlers() const { return handlers_; }
  LetterRetries& retries() { return retries_; }
  IdPruner& pruner() { return pruner_; }

  /// Returns the producer of dead letters, if there is one, since its destruction can block.
  KafkaHandle release_producer() { return sender_.release_producer(); }

 private:
  bool must_wait_to_connect() const {
    return database()->refusal_within(options_.retry_first) != nullptr;
  }

  std::string_view kind_of(const InboxEvent& event) const {
    return processor_.dispatcher().kind_of(event);
  }

  template <typename Step>
  std::optional<Failure> attempt(const Step& step) {
    return board_.watch([&] { return database()->attempt(step); });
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
      handlers_.count_success(kind_of(event));
      brake_.count_success(processor_.dispatcher().handler_name(event));
    } else if (result == InboxDisposition::dead_letter) {
      count_stored(place_of(event) + ": its id is known, but it may be another event");
    } else if (result == InboxDisposition::parked) {
      board_.count(&InboxStats::parked);
      retries_.note_change();
    } else if (result == InboxDisposition::duplicate) {
      board_.count(&InboxStats::duplicates);
    } else {
      count_ignored(event);
    }
  }

  void count_stored(const std::string& what) {
    board_.count(&InboxStats::dead_letters);
    retries_.note_change();
    options_.log("dead letter: " + what + " (it is kept: see \"outrider inbox list\")");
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

  /// Returns whether the event needs nothing more.
  bool store(const InboxEvent& event, Failure failure, int attempts, bool is_held) {
    const std::string what = place_of(event) + ": " + failure.message;
    if (is_held && failure.is_the_handlers()) failure.message += kHeldNote;
    std::optional<std::string> identity;
    if (const auto trouble =
            attempt([&] { identity = processor_.set_aside(event, failure, attempts, is_held); })) {
      options_.log(what + " (its partition waits, since its dead letter cannot be stored: " +
                   explained(*trouble) + ")");
      return false;
    }
    if (!identity) {
      board_.count(&InboxStats::duplicates);
      return true;
    }
    count_stored(place_of(event) + ": " + failure.message);
    if (!failure.is_the_handlers()) return true;
    if (is_held) {
      handlers_.count_held(kind_of(event));
    } else {
      handlers_.count_dead_letter(kind_of(event), *identity);
    }
    retries_.hold_streaks();
    return true;
  }

  /// Returns whether the event needs nothing more.
  bool send_to_topic(const InboxEvent& event, const Failure& failure, int attempts) {
    const std::string what = place_of(event) + ": " + failure.message;
    if (options_.dead_letter_topic.empty()) {
      throw std::runtime_error(
          "event failed " + std::to_string(attempts) +
          " times, and there is no dead_letter_topic or dead_letter_table: " + what);
    }
    const std::string_view handler = processor_.dispatcher().handler_name(event);
    if (!failure.is_rejection() && brake_.holds(handler, InboxClock::now())) {
      options_.log(what + " (its handler fails for every event, so this one waits: mend that)");
      return false;
    }
    if (!sender_.send(event, failure.message, attempts)) return false;
    board_.count(&InboxStats::dead_letters);
    if (!failure.is_rejection()) brake_.count_dead_letter(handler, InboxClock::now());
    options_.log("dead letter: " + what);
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
  HandlerWatch handlers_;
  DeadLetterBrake brake_;
  DeadLetterSender sender_;
  LetterRetries retries_;
  IdPruner pruner_;
  std::set<std::string> ignored_types_;
};

}  // namespace outrider::client_detail
