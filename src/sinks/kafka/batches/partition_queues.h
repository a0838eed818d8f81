// PartitionQueues: keeps at most one batch in flight per partition, and queues what follows it.
//
// A broker without state for a producer accepts any sequence number, so a second batch can overtake
// a first one that failed, and a client cannot know when the broker has dropped that state
// (docs/adr/0029). Partitions do not wait for each other. One instance serves one client, and must
// go before the client's topic handles. Bounded by the client's queue.buffering.max.* settings.
// Thread: loop.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_map>
#include <vector>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/client/stall_diagnosis.h"
#include "sinks/kafka/hand_over.h"
#include "sinks/kafka/partitioner.h"

namespace outrider {

class PartitionQueues {
 public:
  PartitionQueues(rd_kafka_t* client, Partitioner partitioner);

  /// Send or queue a record; a partition that it names must exist.
  /// `opaque` comes back with its report. False: nothing was taken, try again after a report.
  tl::expected<bool, ErrorHandle> add(rd_kafka_topic_t* topic, const TopicPartitions& partitions,
                                      const KafkaRecord& record, std::uintptr_t opaque,
                                      MonoTime now);

  /// Send one batch for each partition that has records queued and none in flight. Null on success.
  ErrorHandle send_batches(MonoTime now);
  bool batches_due(MonoTime now) const;
  /// On: more records are coming, and these are a backlog, whose latency does not matter. Batches
  /// then fill for a moment, since each one costs the same however small it is.
  void set_gathering(bool on) { gathering_ = on; }
  /// The client has freed the records of a delivery event.
  void room_freed() { client_full_ = false; }

  /// The broker has acknowledged a record. After any other outcome its partition stays blocked.
  void acknowledged(const rd_kafka_message_t& message, MonoTime now);

  /// No record was added yet.
  bool unused() const { return topics_.empty(); }
  /// Walks all partitions.
  std::optional<BatchInFlight> oldest_in_flight() const;
  /// Records are open for partitions that a topic of `count` partitions does not have.
  bool open_beyond(const rd_kafka_topic_t* topic, std::int32_t count) const;

  /// Records that the client has not been given yet.
  std::uint64_t queued() const { return queued_; }

 private:
  struct Queued {
    RecordCopy record;
    std::uintptr_t opaque;
    std::int64_t batch_bytes;  ///< At least what it adds to a batch.
  };

  struct Partition {
    rd_kafka_topic_t* topic = nullptr;
    std::int32_t number = 0;
    std::int64_t in_flight = 0;
    MonoTime sent_at{};
    MonoTime active_until{};  ///< A moment after its last acknowledgement.
    std::deque<Queued> queue = {};

    bool idle() const { return in_flight == 0 && queue.empty(); }
  };
  using Partitions = std::deque<Partition>;

  struct Amount {
    std::int64_t records = 0;
    std::int64_t bytes = 0;
  };

  static bool resize(Partitions& partitions, rd_kafka_topic_t* topic, std::int32_t count);
  ErrorHandle send_batch(Partition& partition);

  rd_kafka_t* client_;
  Partitioner partitioner_;
  Amount batch_max_;
  Amount open_max_;
  std::int64_t record_bytes_max_;
  std::int64_t copy_bytes_max_;
  std::unordered_map<const rd_kafka_topic_t*, Partitions> topics_;
  std::vector<Partition*> ready_;
  Amount open_;  ///< Queued or in flight; bytes of values, as the client counts.
  std::uint64_t queued_ = 0;
  std::int64_t queued_bytes_ = 0;
  bool client_full_ = false;
  bool gathering_ = false;
  MonoTime batches_sent_at_{};
};

}  // namespace outrider
