// PausedPartitions pauses partitions while their records are passed to librdkafka.
//
// librdkafka's threads send whatever is queued, so records passed one by one would otherwise be
// split into several batches (docs/internals/design/kafka.md). Thread: loop; pause() and resume()
// wait for the producer's main thread.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "sinks/kafka/client/handles.h"

namespace outrider {

class PausedPartitions {
 public:
  explicit PausedPartitions(rd_kafka_t* client) : client_(client) {}

  void add(rd_kafka_topic_t* topic, std::int32_t number) {
    if (list_ == nullptr) list_.reset(rd_kafka_topic_partition_list_new(0));
    rd_kafka_topic_partition_list_add(list_.get(), rd_kafka_topic_name(topic), number);
    partitions_.emplace_back(topic, number);
  }

  void pause() {
    if (!partitions_.empty()) static_cast<void>(rd_kafka_pause_partitions(client_, list_.get()));
  }

  /// Resumes the partitions. Set `connected` if the producer has just heard from all their leaders,
  /// which allows a cheaper way to wake librdkafka's broker threads.
  void resume(bool connected) {
    if (partitions_.empty()) return;
    static_cast<void>(rd_kafka_resume_partitions(client_, list_.get()));
    // Resuming does not wake librdkafka's broker threads. A flush wakes the connected ones. A purge
    // without queue flags wakes them all and removes nothing, but it walks every partition.
    static_cast<void>(connected ? rd_kafka_flush(client_, 0)
                                : rd_kafka_purge(client_, RD_KAFKA_PURGE_F_NON_BLOCKING));
    // librdkafka adds an entry to the partition's fetch queue on every pause and resume. A producer
    // never reads that queue, and each leftover entry slows later calls, so drain it.
    for (const auto& [topic, number] : partitions_) {
      static_cast<void>(rd_kafka_consume(topic, number, 0));
    }
  }

 private:
  rd_kafka_t* client_;
  PartitionListHandle list_;
  std::vector<std::pair<rd_kafka_topic_t*, std::int32_t>> partitions_;
};

}  // namespace outrider
