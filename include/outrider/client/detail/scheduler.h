// Scheduler: decides what one call of Inbox::work() does, and how long it may wait.
//
// It owns the backlog, and gives each partition, the stored letters and the upkeep their turns.
// Thread: the inbox's. It passes on what the Kafka client or the settler throws. Memory is bounded
// by the constants below.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/backlog.h"
#include "outrider/client/detail/progress.h"
#include "outrider/client/detail/settler.h"
#include "outrider/client/detail/stats_board.h"

namespace outrider::client_detail {

class Scheduler {
 public:
  Scheduler(const InboxOptions& options, Settler& settler, Progress& progress, StatsBoard& board)
      : options_(options), settler_(settler), progress_(progress), board_(board) {}

  /// Returns whether a record came.
  bool work(std::chrono::milliseconds wait) {
    keep_up();
    // One a call: each may take seconds, and Kafka waits for our poll.
    if (const auto first = first_due(); due(first) <= Clock::now()) {
      serve(first, Clock::now() + kSlice);
    }
    if (settler_.retries().due() <= Clock::now()) settler_.retries().run();
    if (settler_.pruner().due() <= Clock::now()) settler_.pruner().run();
    const Time next = std::min(
        {due(first_due()), settler_.retries().due(), settler_.pruner().due(), progress_.due()});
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

  void close() {
    backlog_.clear();
    post_backlog();
    board_.post([](StatsBoard::Figures& figures) { figures.is_closed = true; });
  }

 private:
  using Clock = InboxClock;
  using Time = Clock::time_point;
  using Partitions = Backlog::Partitions;

  /// Records that are left after this time wait for the next call of work().
  static constexpr std::chrono::seconds kSlice{1};
  static constexpr std::size_t kBatchBytesMax = std::size_t{4} << 20;
  /// While blocked partitions hold this much, the others are read one record at a time.
  static constexpr std::size_t kBacklogBytesMax = std::size_t{12} << 20;

  Reader& reader() { return progress_.reader(); }

  Time due(Partitions::iterator at) {
    return at == backlog_.partitions().end() ? Time::max() : at->second.head.due;
  }

  Partitions::iterator first_due() {
    Partitions& all = backlog_.partitions();
    auto first = all.end();
    for (auto at = all.begin(); at != all.end(); ++at) {
      if (first == all.end() || due(at) < due(first)) first = at;
    }
    return first;
  }

  void keep_up() {
    const bool is_due = progress_.due() <= Clock::now();
    progress_.keep_up();
    drop_moved();
    if (is_due) post_news();
  }

  void drop_moved() {
    if (!reader().has_changed()) return;
    for (const TopicPartition& place : reader().take_dropped()) backlog_.drop(place);
    progress_.hurry();
  }

  /// Takes up to one batch of records, and waits only for the first. Returns whether any came.
  bool receive(std::chrono::milliseconds wait) {
    const std::size_t bytes_max = std::min(backlog_.bytes() + kBatchBytesMax, kBacklogBytesMax);
    std::size_t records = 0;
    do {
      drop_moved();
      KafkaMessage record = reader().poll(std::exchange(wait, {}));
      if (!record) break;
      backlog_.add(std::move(record));
    } while (++records < options_.batch_events_max && backlog_.bytes() < bytes_max);
    if (records > 0) progress_.catch_up();
    drop_moved();
    if (records == 0) post_news();
    post_backlog();
    return records > 0;
  }

  /// A failure leaves the records to serve(), which tries each by itself.
  void settle_together(const std::vector<Partitions::iterator>& ready) {
    std::vector<InboxEvent> events;
    for (const auto& at : ready) {
      for (const auto& message : at->second.messages) events.push_back(event_of(*message));
    }
    if (events.size() < 2 || !settler_.settle_together(events)) return;
    for (const auto& at : ready) {
      reader().settle(at->first, *at->second.messages.back(), at->second.messages.size());
      while (!at->second.messages.empty()) backlog_.pop(at->second);
    }
  }

  void serve(Partitions::iterator at, Time end) {
    Backlog::Partition& partition = at->second;
    // A commit may put partitions back, and their records must then stay as they are.
    while (!partition.messages.empty() && Clock::now() < end && !reader().has_changed()) {
      const Settler::Result result = settler_.settle_first(partition);
      if (result == Settler::Result::waits) break;
      reader().settle(at->first, *partition.messages.front(), 1);
      backlog_.pop(partition);
      if (result == Settler::Result::sent_to_topic && !progress_.commit_now()) {
        options_.log(
            "the offset behind that dead letter is not stored yet, so its event may come "
            "again, and take effect after later ones");
      }
    }
    if (partition.messages.empty()) {
      if (partition.paused) reader().resume(at->first);
      backlog_.partitions().erase(at);
    } else {
      hold_back(at);
    }
    post_backlog();
  }

  /// Without a pause the records behind those that wait would fill our memory.
  void hold_back(Partitions::iterator at) {
    if (!std::exchange(at->second.paused, true)) reader().pause(at->first);
  }

  void post_backlog() {
    board_.post([this](StatsBoard::Figures& figures) {
      figures.stats.lag = backlog_.records();
      figures.blocked_since = backlog_.blocked_since();
    });
  }

  void post_news() {
    KafkaNews& news = progress_.news();
    const KafkaNews::Report report = news.take_report();
    for (const std::string& line : report.log) options_.log(line);
    board_.post([&](StatsBoard::Figures& figures) {
      figures.stats.kafka_errors += report.errors;
      figures.stats.offset_resets += report.offset_resets;
      figures.stats.remade_topics += report.remade_topics;
      figures.stats.rewinds += report.rewinds;
      figures.kafka_silent_since = news.silent_since();
      figures.missing_topics = news.missing_topics();
      figures.broken_kinds = settler_.handlers().broken();
      figures.posted_at = Clock::now();
      progress_.describe(figures);
    });
  }

  const InboxOptions& options_;
  Settler& settler_;
  Progress& progress_;
  StatsBoard& board_;
  Backlog backlog_;
};

}  // namespace outrider::client_detail
