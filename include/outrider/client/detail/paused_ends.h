// PausedEnds: the end offsets of paused partitions, for the inbox's lag.
//
// librdkafka learns an end only by fetching, which a pause stops. Its look-up blocks, so a helper
// thread makes it while the other partitions go on. A failed one leaves the last offsets.
#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <system_error>
#include <utility>

#include "outrider/client/detail/kafka.h"

namespace outrider::client_detail {

class PausedEnds {
 public:
  void add(const TopicPartition& place) {
    if (ends_.empty()) due_ = Clock::now() + kInterval;
    ends_.emplace(place, 0);
  }

  void remove(const TopicPartition& place) { ends_.erase(place); }

  /// Returns 0 if the end is not known.
  std::int64_t end_of(const TopicPartition& place) const {
    const auto found = ends_.find(place);
    return found == ends_.end() ? 0 : found->second;
  }

  /// Takes the last look-up's answer, and starts the next if it is due. Never waits.
  void refresh(rd_kafka_t* client) {
    if (answer_.valid()) {
      if (answer_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
      take(*answer_.get());
    }
    if (ends_.empty() || Clock::now() < due_) return;
    due_ = Clock::now() + kInterval;
    try {
      answer_ = std::async(std::launch::async, &PausedEnds::look_up, client, ends_);
    } catch (const std::system_error&) {
      // Without a thread, the offsets stay as they are until the next time.
    }
  }

  /// Waits for a look-up that is under way. Call it before the client is destroyed.
  void finish() const {
    if (answer_.valid()) answer_.wait();
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Ends = std::map<TopicPartition, std::int64_t>;

  static constexpr std::chrono::seconds kInterval{5};
  static constexpr int kTimeoutMs = 2'000;

  static PartitionList look_up(rd_kafka_t* client, const Ends& wanted) {
    PartitionList list(rd_kafka_topic_partition_list_new(1));
    for (const auto& [place, end] : wanted) {
      rd_kafka_topic_partition_list_add(list.get(), place.first.c_str(), place.second)->offset =
          RD_KAFKA_OFFSET_END;
    }
    rd_kafka_offsets_for_times(client, list.get(), kTimeoutMs);
    return list;
  }

  void take(const rd_kafka_topic_partition_list_t& list) {
    for (int i = 0; i < list.cnt; ++i) {
      const rd_kafka_topic_partition_t& answer = list.elems[i];
      const auto found = ends_.find({answer.topic, answer.partition});
      if (found != ends_.end() && answer.offset >= 0) found->second = answer.offset;
    }
  }

  Ends ends_;
  Clock::time_point due_{};
  std::future<PartitionList> answer_;
};

}  // namespace outrider::client_detail
