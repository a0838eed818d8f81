// PartitionQueues keeps at most one batch in flight per partition, and queues the other records.
//
// A broker without state for a producer accepts any sequence number, so a second batch can overtake
// a failed first one, and a client cannot know when the broker has dropped that state
// (docs/internals/design/kafka.md). Each partition uses one producer of the pool, and its next
// batch grows here while that producer is busy. A stuck partition does not block the others. The
// pool must outlive this object. Bounded by the first producer's queue.buffering.max.* settings.
// Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "core/model/kafka_record.h"
#include "core/ports/sink.h"
#include "sinks/kafka/batches/batch_pace.h"
#include "sinks/kafka/batches/producer_pool.h"
#include "sinks/kafka/batches/request_merging.h"
#include "sinks/kafka/batches/request_meter.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/client/stall_diagnosis.h"
#include "sinks/kafka/hand_over.h"
#include "sinks/kafka/partitioner.h"
#include "sinks/kafka/timestamp_windows.h"

namespace outrider {

class PartitionQueues {
 public:
  /// With `merging`, the pool must be limited to its first producer.
  PartitionQueues(ProducerPool& pool, Partitioner partitioner, BatchPace pace,
                  std::optional<RequestMerging> merging);

  /// Sends or queues a record. If the record names a partition, that partition must exist. `topic`
  /// is the topic handle of the pool's first producer, and `opaque` comes back in the delivery
  /// report. Returns false if the caller must try again after a delivery report.
  tl::expected<bool, ErrorHandle> add(rd_kafka_topic_t* topic, const TopicLimits& limits,
                                      const Record& record, std::uintptr_t opaque, MonoTime now);

  /// Returns the error for a record whose value alone is more than the client sends, or null.
  ErrorHandle check_size(const Record& record) const;
  std::int32_t partition_for(const Record& record, const TopicLimits& limits, MonoTime now) {
    return partitioner_.choose(record, limits.partitions, now);
  }

  /// Sends as many due batches as the connections allow. Returns null on success.
  ErrorHandle send_batches(MonoTime now);
  /// Returns when to call send_batches() again if no delivery report arrives first.
  std::optional<MonoTime> deadline() const;
  /// Returns true if batches are waiting for a free connection. Any delivery report may free one,
  /// and so should wake the event loop.
  bool congested() const { return waiting_ > 0; }
  /// True if queued records would be delayed by a delivery report that is read late.
  bool awaits_report() const;
  bool has_queued() const { return queued_.records > 0; }
  /// Resumes sending after a queue-full error. Call when librdkafka has freed delivered records.
  void room_freed() { client_full_ = false; }
  BatchPace& pace() { return pace_; }
  const BatchPace& pace() const { return pace_; }

  /// Removes an acknowledged record from its partition's in-flight batch. A failed record is never
  /// removed, so that no later batch of that partition can overtake it.
  void acknowledged(const rd_kafka_message_t& message, MonoTime now);

  /// Handles the delivery report of a record whose batch was rejected as too large. Returns true
  /// only for the batch's largest record, the one that may be too large by itself. If the batch had
  /// several records, the topic's batch size is halved.
  bool refused_for_size(const rd_kafka_message_t& message, MonoTime now);

  /// Merges fewer batches into a request. The library merges a retry anew, so that is smaller too.
  void hung_up(MonoTime now);

  /// Returns the timestamps in a failed record's batch, which its delivery report does not give.
  TimestampSpan timestamps_of(const rd_kafka_message_t& message) const;

  /// The size of all queued and in-flight records, including their overhead in a batch.
  std::int64_t open_bytes() const { return queued_.bytes + in_flight_bytes_; }
  std::int64_t in_flight_bytes() const { return in_flight_bytes_; }
  /// Returns true if more than one record is in flight, so that a retry could use smaller batches.
  bool divisible() const { return open_.records - queued_.records > 1; }
  bool unused() const { return topics_.empty(); }
  /// Returns the oldest unacknowledged batch, in time linear in the number of partitions.
  std::optional<BatchInFlight> oldest_in_flight() const;
  /// Returns the topic of a batch that has been in flight for longer than queue_time_max(), or
  /// null, in time linear in the number of partitions.
  const rd_kafka_topic_t* topic_of_aged_batch(MonoTime now) const;
  /// Returns true if records are queued or in flight for a partition that would not exist if the
  /// topic had only `count` partitions.
  bool open_beyond(const rd_kafka_topic_t* topic, std::int32_t count) const;

  /// Returns the number of records not yet passed to librdkafka.
  std::uint64_t queued() const { return static_cast<std::uint64_t>(queued_.records); }
  std::size_t producers_wanted() const;
  SinkPath path() const;

 private:
  struct Queued {
    RecordCopy record;
    std::uintptr_t opaque;
    std::int64_t batch_bytes;  ///< An upper bound on the record's size in a batch.
  };

  struct Broker;

  struct Partition {
    rd_kafka_topic_t* topic = nullptr;
    std::int32_t number = 0;
    std::int32_t topic_size = 0;
    /// The leader's broker id. A stale value only affects load balancing.
    std::int32_t leader = -1;
    /// The partition's index among the partitions with the same leader. This index modulo the pool
    /// size selects the producer that sends the partition's batches.
    std::optional<std::size_t> slot = {};
    std::int64_t in_flight = 0;
    std::size_t producer = 0;      ///< The producer of the batch in flight.
    Broker* counted_at = nullptr;  ///< The broker whose connection the in-flight batch occupies.
    MonoTime due_at{};
    BatchPace::Batch batch = {};  ///< The size and send time of the partition's in-flight batch.
    /// The librdkafka opaque of the in-flight batch's largest record, which is blamed if the broker
    /// rejects the batch as too large.
    std::uintptr_t largest = 0;
    TimestampSpan timestamps = {};  ///< Of the in-flight batch.
    std::int64_t topic_batch_bytes = INT64_MAX;
    std::chrono::milliseconds topic_queue_time = std::chrono::milliseconds::max();
    std::int64_t queued_bytes = 0;
    std::int64_t full_at_bytes = INT64_MAX;  ///< The size limit of the partition's last batch.
    /// Until this time, shortly after its last acknowledgement, the partition counts as busy: new
    /// records are collected into a batch instead of being sent singly.
    MonoTime active_until{};
    std::deque<Queued> queue = {};

    bool idle() const { return in_flight == 0 && queue.empty(); }
  };
  using Partitions = std::deque<Partition>;

  struct Broker {
    std::vector<std::int64_t> batches;  ///< Batches in flight, per producer.
    /// For each producer, the time until which its connection is assumed to be up.
    std::vector<MonoTime> connected_until;
    std::int64_t batches_total = 0;
    std::size_t slots = 0;
    std::deque<Partition*> waiting;  ///< Partitions whose next batch waits for a free connection.
    RequestMeter meter;
    MonoTime acknowledged_at{};
    /// True if a batch is overdue and this broker has acknowledged nothing lately. Its waiting
    /// batches are then all sent at once, so that none waits behind a stuck partition.
    bool silent = false;
  };

  struct Route {
    Partition* partition;
    std::size_t producer;
    rd_kafka_topic_t* handle;
  };

  struct Amount {
    std::int64_t records = 0;
    std::int64_t bytes = 0;
  };

  bool resize(Partitions& partitions, rd_kafka_topic_t* topic, std::int32_t count);
  Broker& broker_of(const Partition& partition);
  Route route(Partition& partition);
  std::optional<Route> free_route(Partition& partition);
  void occupy(Partition& partition, std::size_t producer, MonoTime now);
  static void vacate(Partition& partition);
  void sweep(MonoTime now);
  BatchPace::Queued queued_state() const;
  std::chrono::microseconds round_trip() const;
  void route_waiting(Broker& broker, std::vector<Route>& routes, MonoTime now);
  ErrorHandle send_routed(std::vector<Route>& routes, MonoTime now);
  ErrorHandle send_held(const RequestMerging& merging, const std::vector<Route>& routes);
  void limit_merged_requests();
  std::int64_t requests_under_way_max() const;
  ErrorHandle send_batch(const Route& route);
  std::int64_t batch_bytes(const Partition& partition) const;
  void note_if_full(const Partition& partition);

  ProducerPool& pool_;
  Partitioner partitioner_;
  BatchPace pace_;
  const std::optional<RequestMerging> merging_;
  /// True for a transactional producer. Due batches then ignore the per-connection limits, because
  /// librdkafka cannot add a partition to the transaction until it has that partition's records.
  const bool transactional_;
  Amount batch_max_;
  Amount open_max_;
  std::int64_t record_bytes_max_;
  std::unordered_map<const rd_kafka_topic_t*, Partitions> topics_;
  std::map<std::int32_t, Broker> brokers_;
  /// Partitions that are still filling a batch and have none in flight.
  std::vector<Partition*> ready_;
  /// The number of partitions waiting for a connection, over all brokers.
  std::size_t waiting_ = 0;
  bool vacated_ = false;  ///< True if a connection has become free since the last send.
  std::int64_t busy_partitions_ = 0;
  MonoTime sweep_at_{};
  /// The count and size of the records that are queued or in flight. As in librdkafka's queue
  /// limit, the size includes only the records' values.
  Amount open_;
  Amount queued_;
  std::int64_t in_flight_bytes_ = 0;
  /// True if a partition that is still collecting records has a full batch.
  bool batch_full_ = false;
  bool client_full_ = false;
};

}  // namespace outrider
