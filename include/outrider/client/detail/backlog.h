// Backlog: the records that the inbox has polled and not yet settled, by partition.
//
// It keeps the tries of a partition's first record across a rebalance, which a slow try causes
// itself, and after which earlier records may come again. Thread: the inbox's. It must be cleared
// before the Kafka client is destroyed.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/kafka.h"

namespace outrider::client_detail {

class Backlog {
 public:
  /// What has happened to a partition's first record.
  struct Head {
    Tries tries;
    std::optional<InboxClock::time_point> failed_at;
    InboxClock::time_point due{};
  };

  struct Partition {
    std::deque<KafkaMessage> messages;
    Head head;
    bool paused = false;
  };
  using Partitions = std::map<TopicPartition, Partition>;

  static std::size_t size_of(const rd_kafka_message_t& record) {
    return record.len + record.key_len;
  }

  void add(KafkaMessage record) {
    Partition& partition = partitions_[partition_of(*record)];
    bytes_ += size_of(*record);
    ++records_;
    partition.messages.push_back(std::move(record));
    if (partition.messages.size() == 1) recall_head(partition);
  }

  void pop(Partition& partition) {
    bytes_ -= size_of(*partition.messages.front());
    --records_;
    partition.messages.pop_front();
    partition.head = {};
    if (!partition.messages.empty()) recall_head(partition);
  }

  /// Whoever has the partition next begins with the record that was waiting here.
  void drop(const TopicPartition& place) {
    const auto found = partitions_.find(place);
    if (found == partitions_.end()) return;
    Partition& partition = found->second;
    if (partition.head.failed_at) {
      const rd_kafka_message_t& first = *partition.messages.front();
      kept_[place] = {first.offset, event_of(first).id, partition.head};
    }
    for (const KafkaMessage& message : partition.messages) {
      bytes_ -= size_of(*message);
      --records_;
    }
    partitions_.erase(found);
  }

  void clear() { *this = {}; }

  Partitions& partitions() { return partitions_; }
  std::size_t bytes() const { return bytes_; }
  std::int64_t records() const { return records_; }

  std::optional<InboxClock::time_point> blocked_since() const {
    std::optional<InboxClock::time_point> since;
    for (const auto& [place, partition] : partitions_) {
      const auto& failed_at = partition.head.failed_at;
      if (failed_at && (!since || *failed_at < *since)) since = failed_at;
    }
    return since;
  }

 private:
  struct Kept {
    std::int64_t offset = 0;
    std::string id;
    Head head;
  };

  void recall_head(Partition& partition) {
    if (kept_.empty()) return;
    const rd_kafka_message_t& first = *partition.messages.front();
    const auto found = kept_.find(partition_of(first));
    if (found == kept_.end() || first.offset < found->second.offset) return;
    const Kept& kept = found->second;
    if (first.offset == kept.offset && event_of(first).id == kept.id) partition.head = kept.head;
    kept_.erase(found);
  }

  Partitions partitions_;
  std::map<TopicPartition, Kept> kept_;
  std::size_t bytes_ = 0;
  std::int64_t records_ = 0;
};

}  // namespace outrider::client_detail
