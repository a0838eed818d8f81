// PartitionQueues keeps at most one batch in flight per partition, and queues the other records.
//
// A broker without state for a producer accepts any sequence number, so a second batch can overtake
// a failed first one, and a client cannot know when the broker has dropped that state
// (docs/adr/0029). Each partition uses one producer of the pool, and its next batch grows here
// while that is busy. A stuck partition does not block the others. The pool must outlive this
// object. Bounded by the first producer's queue.buffering.max.* settings. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"
#include "outrider/ports/sink.h"
#include "sinks/kafka/batches/batch_pace.h"
#include "sinks/kafka/batches/producer_pool.h"
#include "sinks/kafka/batches/request_meter.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/client/stall_diagnosis.h"
#include "sinks/kafka/hand_over.h"
#include "sinks/kafka/partitioner.h"

namespace outrider {

class PartitionQueues {
 public:
  PartitionQueues(ProducerPool& pool, Partitioner partitioner, BatchPace pace);

  /// Sends or queues a record; an explicit partition must exist. `topic` is the first producer's
  /// handle, and `opaque` returns in the delivery report. On false, try again after a report.
  tl::expected<bool, ErrorHandle> add(rd_kafka_topic_t* topic, const TopicLimits& limits,
                                      const Record& record, std::uintptr_t opaque, MonoTime now);

  /// Sends as many due batches as the connections allow. Returns null on success.
  ErrorHandle send_batches(MonoTime now);
  /// When send_batches() is next due if no report arrives.
  std::optional<MonoTime> deadline() const;
  /// Whether batches are waiting for a connection, so that every report should wake the loop.
  bool congested() const { return waiting_ > 0; }
  /// The client has freed the records of a delivery event.
  void room_freed() { client_full_ = false; }
  BatchPace& pace() { return pace_; }
  const BatchPace& pace() const { return pace_; }

  /// The broker has acknowledged a record. After any other outcome its partition stays blocked.
  void acknowledged(const rd_kafka_message_t& message, MonoTime now);

  /// Handles a batch that was rejected as too large. Returns true for its largest record, the only
  /// suspect, and halves the topic's batch size.
  bool refused_for_size(const rd_kafka_message_t& message, MonoTime now);

  /// The size of all queued and in-flight records, including their overhead in a batch.
  std::int64_t open_bytes() const { return queued_.bytes + in_flight_bytes_; }
  std::int64_t in_flight_bytes() const { return in_flight_bytes_; }
  /// Whether more than one record is in flight.
  bool divisible() const { return open_.records - queued_.records > 1; }
  bool unused() const { return topics_.empty(); }
  /// Takes time linear in the number of partitions.
  std::optional<BatchInFlight> oldest_in_flight() const;
  /// Whether partition `count` or a higher one has records queued or in flight.
  bool open_beyond(const rd_kafka_topic_t* topic, std::int32_t count) const;

  /// Records that no producer has been given yet.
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
    std::int32_t leader = -1;  ///< May be stale, which only affects load balancing.
    /// The index among its leader's partitions; picks the producer.
    std::optional<std::size_t> slot = {};
    std::int64_t in_flight = 0;
    std::size_t producer = 0;      ///< The producer of the batch in flight.
    Broker* counted_at = nullptr;  ///< The broker whose connection that batch occupies.
    MonoTime due_at{};
    BatchPace::Batch batch = {};  ///< The batch in flight.
    std::uintptr_t largest = 0;   ///< The opaque of that batch's largest record.
    std::int64_t topic_batch_bytes = INT64_MAX;
    std::int64_t queued_bytes = 0;
    std::int64_t full_at_bytes = INT64_MAX;  ///< The limit of its last batch.
    MonoTime active_until{};                 ///< The last acknowledgement plus kActiveFor.
    std::deque<Queued> queue = {};

    bool idle() const { return in_flight == 0 && queue.empty(); }
  };
  using Partitions = std::deque<Partition>;

  struct Broker {
    std::vector<std::int64_t> batches;      ///< Batches in flight, per producer.
    std::vector<MonoTime> connected_until;  ///< Each producer's last answer plus kActiveFor.
    std::int64_t batches_total = 0;
    std::size_t slots = 0;
    std::deque<Partition*> waiting;  ///< Due partitions that wait for a connection.
    RequestMeter meter;
    MonoTime acknowledged_at{};
    bool silent = false;  ///< Its batches are stuck, and it has answered none lately.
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
  MonoTime ready_due() const;
  std::chrono::microseconds round_trip() const;
  void route_waiting(Broker& broker, std::vector<Route>& routes, MonoTime now);
  ErrorHandle send_routed(std::vector<Route>& routes, MonoTime now);
  ErrorHandle send_batch(const Route& route);
  std::int64_t batch_bytes(const Partition& partition) const;
  void note_if_full(const Partition& partition);

  ProducerPool& pool_;
  Partitioner partitioner_;
  BatchPace pace_;
  /// A transaction registers only partitions that have records, so all batches are sent at once.
  const bool transactional_;
  Amount batch_max_;
  Amount open_max_;
  std::int64_t record_bytes_max_;
  std::unordered_map<const rd_kafka_topic_t*, Partitions> topics_;
  std::map<std::int32_t, Broker> brokers_;
  std::vector<Partition*> ready_;  ///< Partitions with queued records, neither in flight nor due.
  std::size_t waiting_ = 0;        ///< The total size of all Broker::waiting.
  bool vacated_ = false;           ///< A connection has become free since the last send.
  std::int64_t busy_partitions_ = 0;
  MonoTime sweep_at_{};
  Amount open_;  ///< Records queued or in flight. Like librdkafka, it counts only value bytes.
  Amount queued_;
  std::int64_t in_flight_bytes_ = 0;
  bool batch_full_ = false;  ///< A partition in `ready_` has a full batch.
  bool client_full_ = false;
};

}  // namespace outrider
