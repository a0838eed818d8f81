// Partitioner: chooses a record's partition before librdkafka sees the record.
//
// Keys are hashed by the library's own function for the configured `partitioner`, so they land
// where the library would put them. Where that partitioner picks at random (no key), records stay
// on one partition for sticky.partitioning.linger.ms, which keeps batches large. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <random>
#include <string_view>

#include "base/clock.h"
#include "core/model/kafka_record.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/producer.h"

namespace outrider {

class Partitioner {
 public:
  Partitioner(std::string_view name, std::chrono::milliseconds sticky_for);

  /// Returns the record's explicit partition, else its key's, else a random partition with a
  /// leader.
  std::int32_t choose(const Record& record, const TopicPartitions& partitions, MonoTime now);

 private:
  decltype(&rd_kafka_msg_partitioner_murmur2) hash_;
  bool spreads_null_keys_;
  bool spreads_empty_keys_;
  std::chrono::milliseconds sticky_for_;
  MonoTime sticky_until_{};
  std::int32_t sticky_draw_ = 0;
  std::minstd_rand random_{std::random_device{}()};
};

}  // namespace outrider
