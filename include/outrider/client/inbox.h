// outrider::Inbox: takes events from Kafka and lets each have its effect in PostgreSQL exactly
// once.
//
// For applications, not for the relay: C++17, libpq and librdkafka, all of it in these headers. For
// each record or batch it opens a transaction, notes the event's id in outrider.processed_events
// (sql/inbox.sql), skips an id that is known, else runs the handler in that transaction, commits,
// and only then stores the record's offset. So a repeated record, a crash at any point and a
// partition that moves to another process change nothing. Events of one partition are processed in
// their order; one that fails holds up its partition, not the others, until it succeeds or is a
// dead letter.
//
// Thread: the one that calls work(); the handler runs in it. Errors: the constructor throws for bad
// options, work() when going on makes no sense. Limits: docs/guides/cpp.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/dead_letter_sender.h"
#include "outrider/client/detail/group_member.h"
#include "outrider/client/detail/processor.h"
#include "outrider/client/handlers.h"
#include "outrider/client/inbox_options.h"

namespace outrider {

class Inbox {
 public:
  /// Takes InboxHandlers or PqxxHandlers.
  template <typename LibrarySession>
  Inbox(InboxOptions options, BasicInboxHandlers<LibrarySession> handlers)
      : options_(checked(std::move(options))),
        processor_(options_.dsn, options_.consumer, std::move(handlers)),
        brake_(options_.dead_letters_in_a_row_max, 10 * options_.retry_max),
        dead_letters_(options_),
        member_(std::make_unique<client_detail::GroupMember>(options_)) {}

  /// Takes one handler for all events.
  Inbox(InboxOptions options, InboxHandler handler)
      : Inbox(std::move(options), InboxHandlers().otherwise(std::move(handler))) {}

  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() { close(); }

  /// Process the next event or batch, and an event whose retry is due; wait at most that long for
  /// one. Call it again and again: a process that does not for max.poll.interval.ms loses its
  /// partitions. True if a record came.
  bool work(std::chrono::milliseconds wait) {
    if (!member_) throw std::logic_error("the inbox is closed");
    // One a call: each may take seconds, and Kafka waits for our poll.
    const auto first = std::min_element(
        partitions_.begin(), partitions_.end(),
        [](const auto& one, const auto& other) { return one.second.due < other.second.due; });
    if (first != partitions_.end() && first->second.due <= Clock::now()) serve(first);
    const Time now = Clock::now();
    for (const auto& [place, partition] : partitions_) {
      wait = std::min(wait, std::chrono::ceil<std::chrono::milliseconds>(partition.due - now));
    }
    if (!receive(std::max(wait, std::chrono::milliseconds(0)))) return false;
    std::vector<Partitions::iterator> ready;
    for (auto at = partitions_.begin(); at != partitions_.end(); ++at) {
      if (!at->second.first.failed_at) ready.push_back(at);
    }
    if (options_.batch_events_max > 1) settle_together(ready);
    for (const auto& at : ready) serve(at);
    return true;
  }

  /// Asks no server. Call it from the thread of work().
  InboxStats stats() const {
    InboxStats current = stats_;
    current.lag = member_ ? member_->unread() : 0;
    const Time now = Clock::now();
    for (const auto& [place, partition] : partitions_) {
      current.lag += static_cast<std::int64_t>(partition.messages.size());
      const auto blocked = now - partition.first.failed_at.value_or(now);
      current.blocked_for =
          std::max(current.blocked_for, std::chrono::ceil<std::chrono::milliseconds>(blocked));
    }
    return current;
  }

  /// Commit the offsets of what is done, leave the group, and disconnect, within five seconds. The
  /// destructor does it too.
  void close() {
    if (!member_) return;
    partitions_.clear();
    processor_.session().disconnect();
    // librdkafka waits for an absent broker until the session times out, and cannot be cut short.
    std::packaged_task<void()> leave(
        [member = std::move(member_), producer = dead_letters_.release_producer()]() mutable {
          member.reset();
          producer.reset();
        });
    const std::future<void> left = leave.get_future();
    try {
      std::thread closer(std::move(leave));
      if (left.wait_for(kCloseTimeout) == std::future_status::ready) return closer.join();
      closer.detach();
      options_.log("closed without Kafka's answer; events that come again will be skipped");
    } catch (const std::system_error&) {
      // Without a thread, the clients close here as the task is destroyed.
    }
  }

 private:
  using Clock = client_detail::InboxClock;
  using Time = Clock::time_point;

  static constexpr std::chrono::seconds kCloseTimeout{4};
  static constexpr std::size_t kBatchBytesMax = std::size_t{4} << 20;

  /// What has happened to one event so far.
  struct Tries {
    int attempts = 0;  ///< Failures that were its own fault.
    int pauses = 0;
    bool timed_out = false;  ///< The last one did, so the next may not wait for locks.
    std::optional<Time> failed_at;
  };

  /// Records that wait, the first one for its next attempt.
  struct Partition {
    std::deque<client_detail::KafkaMessage> messages;
    Tries first;
    Time due{};
    bool paused = false;
  };
  using Partitions = std::map<client_detail::TopicPartition, Partition>;

  static InboxOptions checked(InboxOptions options) {
    if (options.dsn.empty() || options.consumer.empty() || options.topics.empty() ||
        options.kafka.count("bootstrap.servers") == 0) {
      throw std::invalid_argument(
          "an inbox needs dsn, consumer, topics, kafka[\"bootstrap.servers\"] and a handler");
    }
    if (options.batch_events_max < 1 || options.dead_letters_in_a_row_max < 1) {
      throw std::invalid_argument("batch_events_max and dead_letters_in_a_row_max are at least 1");
    }
    reject_nul("dsn", options.dsn);
    reject_nul("consumer", options.consumer);
    reject_nul("dead_letter_topic", options.dead_letter_topic);
    for (const std::string& topic : options.topics) reject_nul("topics", topic);
    for (const auto& [name, value] : options.kafka) reject_nul("kafka", name + value);
    if (options.kafka.at("bootstrap.servers").empty() && options.log) {
      options.log("kafka[\"bootstrap.servers\"] is empty, so no event will arrive");
    }
    return options;
  }

  /// libpq and librdkafka would cut the text there, and use another name than was given.
  static void reject_nul(const std::string& option, const std::string& text) {
    if (text.find('\0') != std::string::npos) {
      throw std::invalid_argument("inbox option \"" + option + "\" contains a NUL byte: remove it");
    }
  }

  /// Takes up to one batch of records, and waits only for the first. Returns whether any came.
  bool receive(std::chrono::milliseconds wait) {
    std::size_t records = 0;
    std::size_t bytes = 0;
    for (bool more = true; more && records < options_.batch_events_max && bytes < kBatchBytesMax;) {
      client_detail::GroupMember::Polled polled = member_->poll(std::exchange(wait, {}));
      // Whoever has the partition next begins with the record that was waiting here.
      for (const client_detail::TopicPartition& place : polled.moved) partitions_.erase(place);
      more = polled.record != nullptr;
      if (more) {
        const rd_kafka_message_t& record = *polled.record;
        ++records;
        bytes += record.len + record.key_len;
        partitions_[{rd_kafka_topic_name(record.rkt), record.partition}].messages.push_back(
            std::move(polled.record));
      }
      for (const std::string& line : polled.log) options_.log(line);
    }
    return records > 0;
  }

  /// A failure blames no event. It leaves the records to serve(), which tries each by itself.
  void settle_together(const std::vector<Partitions::iterator>& ready) {
    std::vector<InboxEvent> events;
    for (const auto& at : ready) {
      for (const auto& message : at->second.messages)
        events.push_back(client_detail::event_of(*message));
    }
    if (events.size() < 2 || Clock::now() < next_connect_) return;
    try {
      process(events, false);
    } catch (const std::exception& error) {
      options_.log(std::string("a batch failed, so its events are tried one by one: ") +
                   processor_.session().describe(error).what());
      return;
    }
    for (const auto& at : ready) {
      if (at->second.messages.empty()) continue;
      member_->store_offset(at->first, at->second.messages.back()->offset);
      at->second.messages.clear();
    }
  }

  void serve(Partitions::iterator at) {
    Partition& partition = at->second;
    while (!partition.messages.empty() && settle(partition)) {
      member_->store_offset(at->first, partition.messages.front()->offset);
      partition.messages.pop_front();
      partition.first = {};
    }
    // Without a pause the records behind the one that waits would fill our memory.
    if (!partition.messages.empty()) {
      if (!std::exchange(partition.paused, true)) member_->pause(at->first);
      return;
    }
    if (partition.paused) member_->resume(at->first);
    partitions_.erase(at);
  }

  void process(const std::vector<InboxEvent>& events, bool refuse_lock_waits) {
    const std::vector<InboxOutcome> outcomes = processor_.process(events, refuse_lock_waits);
    for (std::size_t i = 0; i < events.size(); ++i) {
      if (outcomes[i] == InboxOutcome::processed) {
        ++stats_.processed;
        brake_.count_success(processor_.handler_name(events[i]));
      } else if (outcomes[i] == InboxOutcome::duplicate) {
        ++stats_.duplicates;
      } else {
        count_ignored(events[i]);
      }
    }
  }

  /// The first event of each type is logged, since a misspelt type would go unnoticed.
  void count_ignored(const InboxEvent& event) {
    constexpr std::size_t kTypesMax = 100;
    constexpr std::size_t kTypeBytesMax = 250;
    ++stats_.ignored;
    const std::string type(processor_.type_of(event).value_or("").substr(0, kTypeBytesMax));
    if (ignored_types_.size() < kTypesMax && ignored_types_.insert(type).second) {
      options_.log("events of type \"" + type + "\" have no handler, and are skipped");
    }
  }

  /// Whether the first record needs nothing more; else `due` says when to try again.
  bool settle(Partition& partition) {
    // Each partition would wait for the connect timeout by itself, and Kafka for our next poll.
    if (Clock::now() < next_connect_) return postpone(partition);
    std::vector<InboxEvent> events;
    events.push_back(client_detail::event_of(*partition.messages.front()));
    try {
      process(events, partition.first.timed_out);
      return true;
    } catch (const RetryLater& request) {
      ++stats_.postponed;
      options_.log(client_detail::place_of(events[0]) + ": " + request.what() +
                   " (to be tried later)");
      return postpone(partition, request.delay());
    } catch (const std::exception& error) {
      return settle_failure(partition, events[0], error);
    }
  }

  bool settle_failure(Partition& partition, const InboxEvent& event, const std::exception& thrown) {
    const SqlError error = processor_.session().describe(thrown);
    std::string what = client_detail::place_of(event) + ": " + error.what();
    if (processor_.stage() == client_detail::Processor::Stage::noting &&
        client_detail::is_one_of(error.sqlstate(), {"3F", "42"})) {
      what += "; run \"outrider init --only inbox --app-role ROLE --apply\" in this database";
    }
    Tries& tries = partition.first;
    if (!counts_as_attempt(tries, error.sqlstate())) {
      ++stats_.postponed;
      options_.log(what +
                   (tries.timed_out ? " (perhaps behind a lock)" : " (not the event's fault)"));
      return postpone(partition);
    }
    ++stats_.failures;
    const bool rejected = dynamic_cast<const RejectEvent*>(&thrown) != nullptr;
    if (++tries.attempts < options_.attempts_max && !rejected) {
      options_.log(what);
      return postpone(partition);
    }
    if (options_.dead_letter_topic.empty()) {
      throw std::runtime_error("event failed " + std::to_string(tries.attempts) +
                               " times, and there is no dead_letter_topic: " + what);
    }
    const std::string_view handler = processor_.handler_name(event);
    if (!rejected && brake_.holds(handler, Clock::now())) {
      options_.log(what + " (its handler fails for every event, so this one waits: mend that)");
      return postpone(partition);
    }
    if (!dead_letters_.send(event, error.what(), tries.attempts)) return postpone(partition);
    if (!rejected) brake_.count_dead_letter(handler, Clock::now());
    ++stats_.dead_letters;
    options_.log("dead letter: " + what);
    return true;
  }

  /// Also prepares the connection for the next try.
  bool counts_as_attempt(Tries& tries, const std::string& sqlstate) {
    client_detail::Session& session = processor_.session();
    const client_detail::Fault fault =
        client_detail::fault_of(processor_.stage(), sqlstate, session.is_connected());
    if (client_detail::spoils_session(sqlstate)) session.disconnect();
    if (processor_.stage() == client_detail::Processor::Stage::connecting) {
      next_connect_ = Clock::now() + options_.retry_first;
    }
    // A timeout does not say where the time went, unless the try could not wait for locks.
    const bool could_wait = !std::exchange(tries.timed_out, fault == client_detail::Fault::timeout);
    return fault == client_detail::Fault::event || (tries.timed_out && !could_wait);
  }

  bool postpone(Partition& partition, std::optional<std::chrono::milliseconds> delay = {}) {
    Tries& tries = partition.first;
    auto pause = options_.retry_first;
    for (int i = 0; i < tries.pauses && pause < options_.retry_max; ++i) pause *= 2;
    ++tries.pauses;
    if (!tries.failed_at) tries.failed_at = Clock::now();
    partition.due = Clock::now() + delay.value_or(std::min(pause, options_.retry_max));
    return false;
  }

  InboxOptions options_;
  client_detail::Processor processor_;
  client_detail::DeadLetterBrake brake_;
  client_detail::DeadLetterSender dead_letters_;
  std::unique_ptr<client_detail::GroupMember> member_;
  Partitions partitions_;  // Behind the client, so that its messages go first.
  Time next_connect_{};
  InboxStats stats_;
  std::set<std::string> ignored_types_;
};

}  // namespace outrider
