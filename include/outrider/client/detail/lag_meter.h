// LagMeter: how far the inbox has read each of its partitions, and where these end.
//
// Thread: the inbox's, but any thread may call unread(). That method uses the client only while a
// partition is assigned, so clear() makes it safe to destroy the client.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <vector>

#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/partition_watch.h"

namespace outrider::client_detail {

class LagMeter {
 public:
  /// Also forgets what was known of the partition.
  void assign(rd_kafka_t* client, const TopicPartition& place) {
    const Lock lock(mutex_);
    client_ = client;
    partitions_[place] = {};
  }

  void revoke(const TopicPartition& place) {
    const Lock lock(mutex_);
    partitions_.erase(place);
  }

  void clear() {
    const Lock lock(mutex_);
    partitions_.clear();
  }

  void advance(const TopicPartition& place, std::int64_t next) {
    const Lock lock(mutex_);
    if (const auto found = partitions_.find(place); found != partitions_.end()) {
      found->second.next = next;
    }
  }

  void learn(const PartitionWatch::Answer& answer) {
    const Lock lock(mutex_);
    for (auto& [place, partition] : partitions_) {
      if (answer.ends.count(place) > 0) partition.end = answer.ends.at(place);
    }
  }

  std::vector<TopicPartition> assigned() const {
    const Lock lock(mutex_);
    std::vector<TopicPartition> places;
    for (const auto& each : partitions_) places.push_back(each.first);
    return places;
  }

  /// Counts the records that have yet to be polled, without asking a broker.
  std::int64_t unread() const {
    const Lock lock(mutex_);
    std::int64_t count = 0;
    for (const auto& [place, partition] : partitions_) {
      std::int64_t low = 0;
      std::int64_t high = 0;
      rd_kafka_get_watermark_offsets(client_, place.first.c_str(), place.second, &low, &high);
      high = std::max(high, partition.end);
      if (partition.next >= 0 && high > partition.next) count += high - partition.next;
    }
    return count;
  }

 private:
  using Lock = std::lock_guard<std::mutex>;

  struct Partition {
    std::int64_t next = -1;
    std::int64_t end = 0;
  };

  mutable std::mutex mutex_;
  rd_kafka_t* client_ = nullptr;
  std::map<TopicPartition, Partition> partitions_;
};

}  // namespace outrider::client_detail
