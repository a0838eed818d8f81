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
// Thread: the one that calls work(); the handler runs in it, and any may call stats().
// Errors: the constructor throws for bad options, work() when going on makes no sense.
// Limits: docs/guides/cpp.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "outrider/client/detail/backlog.h"
#include "outrider/client/detail/group_member.h"
#include "outrider/client/detail/settler.h"
#include "outrider/client/detail/stats_board.h"
#include "outrider/client/handlers.h"
#include "outrider/client/inbox_metrics.h"
#include "outrider/client/inbox_options.h"

namespace outrider {

class Inbox {
 public:
  /// Takes InboxHandlers or PqxxHandlers.
  template <typename LibrarySession>
  Inbox(InboxOptions options, BasicInboxHandlers<LibrarySession> handlers)
      : options_(checked(std::move(options))),
        settler_(options_, std::move(handlers), board_),
        member_(std::make_unique<client_detail::GroupMember>(options_, positions_)) {}

  /// Takes one handler for all events.
  Inbox(InboxOptions options, InboxHandler handler)
      : Inbox(std::move(options), InboxHandlers().otherwise(std::move(handler))) {}

  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() { close(); }

  /// Process the next event or batch, and what is due for a retry; wait at most that long for an
  /// event. Call it again and again: a process that does not for max.poll.interval.ms loses its
  /// partitions. True if a record came.
  bool work(std::chrono::milliseconds wait) {
    if (!member_) throw std::logic_error("the inbox is closed");
    // One a call: each may take seconds, and Kafka waits for our poll.
    if (const auto first = first_due(); due(first) <= Clock::now()) {
      serve(first, Clock::now() + kSlice);
    }
    if (settler_.retries().due() <= Clock::now()) settler_.retries().run();
    const Time next = std::min(due(first_due()), settler_.retries().due());
    wait = std::min(wait, std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()));
    const bool has_received = receive(std::max(wait, {}));
    std::vector<Partitions::iterator> ready;
    for (auto at = backlog_.partitions().begin(); at != backlog_.partitions().end(); ++at) {
      if (at->second.head.failed_at) {
        hold_back(at);
      } else if (!at->second.paused) {
        ready.push_back(at);
      }
    }
    if (options_.batch_events_max > 1) settle_together(ready);
    const Time end = Clock::now() + kSlice;
    for (const auto& at : ready) serve(at, end);
    return has_received;
  }

  /// Asks no server, and never waits for work(). Any thread may call it.
  InboxStats stats() const {
    InboxStats current = board_.read();
    current.lag += positions_->unread();
    return current;
  }

  /// Commit the offsets of what is done, leave the group, and disconnect, within five seconds. The
  /// destructor does it too.
  void close() {
    if (!member_) return;
    backlog_.clear();
    post_backlog();
    // librdkafka waits for an absent broker until the session times out, and cannot be cut short.
    std::packaged_task<void()> leave(
        [member = std::move(member_), producer = settler_.close()]() mutable {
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
  using Backlog = client_detail::Backlog;
  using Partitions = Backlog::Partitions;

  static constexpr std::chrono::seconds kCloseTimeout{4};
  /// Records that are left after this time wait for the next call of work().
  static constexpr std::chrono::seconds kSlice{1};
  static constexpr std::size_t kBatchBytesMax = std::size_t{4} << 20;
  /// While blocked partitions hold this much, the others are read one record at a time.
  static constexpr std::size_t kBacklogBytesMax = std::size_t{12} << 20;
  /// So many records of a blocked partition are read if the blame for its first needs evidence.
  static constexpr std::size_t kLookAheadMax = 100;

  static InboxOptions checked(InboxOptions options) {
    if (options.dsn.empty() || options.consumer.empty() || options.topics.empty() ||
        options.kafka.count("bootstrap.servers") == 0) {
      throw std::invalid_argument(
          "an inbox needs dsn, consumer, topics, kafka[\"bootstrap.servers\"] and a handler");
    }
    if (options.batch_events_max < 1 || options.dead_letters_in_a_row_max < 1) {
      throw std::invalid_argument("batch_events_max and dead_letters_in_a_row_max are at least 1");
    }
    if (options.dead_letter_table && !options.dead_letter_topic.empty()) {
      throw std::invalid_argument("set either dead_letter_table or dead_letter_topic, not both");
    }
    if (options.park_keys && !options.dead_letter_table) {
      throw std::invalid_argument("park_keys stores events, so set dead_letter_table too");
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

  Time due(Partitions::iterator at) {
    return at == backlog_.partitions().end() ? Time::max() : settler_.due(at->second.head);
  }

  Partitions::iterator first_due() {
    Partitions& all = backlog_.partitions();
    auto first = all.end();
    for (auto at = all.begin(); at != all.end(); ++at) {
      if (first == all.end() || due(at) < due(first)) first = at;
    }
    return first;
  }

  /// Takes up to one batch of records, and waits only for the first. Returns whether any came.
  bool receive(std::chrono::milliseconds wait) {
    const std::size_t bytes_max = std::min(backlog_.bytes() + kBatchBytesMax, kBacklogBytesMax);
    std::size_t records = 0;
    do {
      client_detail::GroupMember::Polled polled = member_->poll(std::exchange(wait, {}));
      for (const client_detail::TopicPartition& place : polled.moved) backlog_.drop(place);
      if (!polled.record) break;
      backlog_.add(std::move(polled.record));
    } while (++records < options_.batch_events_max && backlog_.bytes() < bytes_max);
    post_news();
    post_backlog();
    return records > 0;
  }

  /// A failure leaves the records to serve(), which tries each by itself.
  void settle_together(const std::vector<Partitions::iterator>& ready) {
    std::vector<InboxEvent> events;
    for (const auto& at : ready) {
      for (const auto& message : at->second.messages)
        events.push_back(client_detail::event_of(*message));
    }
    if (events.size() < 2 || !settler_.settle_together(events)) return;
    for (const auto& at : ready) {
      member_->store_offset(at->first, at->second.messages.back()->offset);
      while (!at->second.messages.empty()) backlog_.pop(at->second);
    }
  }

  void serve(Partitions::iterator at, Time end) {
    using Result = client_detail::Settler::Result;
    Backlog::Partition& partition = at->second;
    while (!partition.messages.empty() && Clock::now() < end) {
      const Result result = settler_.settle_first(partition);
      if (result == Result::waits) break;
      const std::int64_t offset = partition.messages.front()->offset;
      if (result == Result::done) {
        member_->store_offset(at->first, offset);
      } else if (!member_->commit_offset(at->first, offset)) {
        options_.log("Kafka has not confirmed the offset behind that dead letter, so its event may "
                     "come again, and take effect after later ones");
      }
      backlog_.pop(partition);
    }
    if (partition.messages.empty()) {
      if (partition.paused) member_->resume(at->first);
      backlog_.partitions().erase(at);
    } else {
      hold_back(at);
    }
    post_backlog();
  }

  /// Without a pause the records behind those that wait would fill our memory.
  void hold_back(Partitions::iterator at) {
    Backlog::Partition& partition = at->second;
    const bool looks_ahead = partition.head.tries.lacks_evidence &&
                             partition.messages.size() < kLookAheadMax &&
                             backlog_.bytes() < kBatchBytesMax;
    if (partition.paused != looks_ahead) return;
    partition.paused = !looks_ahead;
    partition.paused ? member_->pause(at->first) : member_->resume(at->first);
  }

  void post_backlog() {
    board_.post([this](client_detail::StatsBoard::Figures& figures) {
      figures.stats.lag = backlog_.records();
      figures.blocked_since = backlog_.blocked_since();
    });
  }

  void post_news() {
    const client_detail::KafkaNews::Report report = member_->news().take_report();
    board_.post([&](client_detail::StatsBoard::Figures& figures) {
      figures.stats.kafka_errors += report.errors;
      figures.stats.offset_resets += report.offset_resets;
      figures.stats.remade_topics += report.remade_topics;
      figures.kafka_silent_since = member_->news().silent_since();
    });
    for (const std::string& line : report.log) options_.log(line);
  }

  InboxOptions options_;
  client_detail::StatsBoard board_;
  client_detail::Settler settler_;
  /// Shared, because the member may outlive the inbox while it waits for an absent broker.
  std::shared_ptr<client_detail::Positions> positions_ =
      std::make_shared<client_detail::Positions>();
  std::unique_ptr<client_detail::GroupMember> member_;
  Backlog backlog_;  // Behind the client, so that its messages go first.
};

}  // namespace outrider
