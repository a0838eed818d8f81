// Backlog: the records that the inbox has polled and not yet settled, by partition.
//
// It keeps the tries of a partition's first record across a rebalance, which a slow try causes
// itself. Thread: the inbox's. It must be cleared before the Kafka client is destroyed.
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
    std::size_t rehearsed = 0;  ///< How often a later record was tried in its place.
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
    const TopicPartition place = partition_of(*record);
    Partition& partition = partitions_[place];
    if (const auto kept = kept_.extract(place); kept && kept.mapped().first == name_of(*record)) {
      partition.head = kept.mapped().second;
    }
    bytes_ += size_of(*record);
    ++records_;
    partition.messages.push_back(std::move(record));
  }

  void pop(Partition& partition) {
    bytes_ -= size_of(*partition.messages.front());
    --records_;
    partition.messages.pop_front();
    partition.head = {};
  }

  /// Whoever has the partition next begins with the record that was waiting here.
  void drop(const TopicPartition& place) {
    const auto found = partitions_.find(place);
    if (found == partitions_.end()) return;
    Partition& partition = found->second;
    if (partition.head.failed_at) kept_[place] = {name_of(*partition.messages[0]), partition.head};
    while (!partition.messages.empty()) pop(partition);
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
  static std::string name_of(const rd_kafka_message_t& record) {
    return place_of(event_of(record));
  }

  Partitions partitions_;
  std::map<TopicPartition, std::pair<std::string, Head>> kept_;
  std::size_t bytes_ = 0;
  std::int64_t records_ = 0;
};

}  // namespace outrider::client_detail
