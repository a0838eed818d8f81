// PartitionQueues: keeps at most one batch in flight per partition, and queues what follows it.
//
// A broker without state for a producer accepts any sequence number, so a second batch can overtake
// a first one that failed, and a client cannot know when the broker has dropped that state
// (docs/adr/0029). A partition keeps to one producer of the pool; while that is busy its batch
// waits here, and grows. A partition that is stuck does not hold up the
// others. Must go before the pool. Bounded by the first producer's queue.buffering.max.* settings.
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

  /// Send or queue a record; a partition that it names must exist. `topic` is the first producer's.
  /// `opaque` comes back with its report. False: nothing was taken, try again after a report.
  tl::expected<bool, ErrorHandle> add(rd_kafka_topic_t* topic, const TopicLimits& limits,
                                      const KafkaRecord& record, std::uintptr_t opaque,
                                      MonoTime now);

  /// Send the batches that are due, as far as connections take them. Null on success.
  ErrorHandle send_batches(MonoTime now);
  /// When send_batches() has something to do though no report comes.
  std::optional<MonoTime> deadline() const;
  /// Batches wait for a connection, so every report is worth a turn.
  bool congested() const { return waiting_ > 0; }
  /// The client has freed the records of a delivery event.
  void room_freed() { client_full_ = false; }
  BatchPace& pace() { return pace_; }
  const BatchPace& pace() const { return pace_; }

  /// The broker has acknowledged a record. After any other outcome its partition stays blocked.
  void acknowledged(const rd_kafka_message_t& message, MonoTime now);

  /// The broker has refused a record's batch for its size. True for its largest record, the only
  /// one that may be too large by itself; the topic's next batches are then half as large.
  bool refused_for_size(const rd_kafka_message_t& message, MonoTime now);

  /// The records that are queued or in flight, as batches count them.
  std::int64_t open_bytes() const { return queued_.bytes + in_flight_bytes_; }
  std::int64_t in_flight_bytes() const { return in_flight_bytes_; }
  /// Some batch in flight has more than one record, or there is more than one.
  bool divisible() const { return open_.records - queued_.records > 1; }
  /// No record was added yet.
  bool unused() const { return topics_.empty(); }
  /// Walks all partitions.
  std::optional<BatchInFlight> oldest_in_flight() const;
  /// Records are open for partitions that a topic of `count` partitions does not have.
  bool open_beyond(const rd_kafka_topic_t* topic, std::int32_t count) const;

  /// Records that no producer has been given yet.
  std::uint64_t queued() const { return static_cast<std::uint64_t>(queued_.records); }
  std::size_t producers_wanted() const;
  SinkPath path() const;

 private:
  struct Queued {
    RecordCopy record;
    std::uintptr_t opaque;
    std::int64_t batch_bytes;  ///< At least what it adds to a batch.
  };

  struct Broker;

  struct Partition {
    rd_kafka_topic_t* topic = nullptr;
    std::int32_t number = 0;
    std::int32_t topic_size = 0;
    std::int32_t leader = -1;              ///< When last seen; an old one only upsets the balance.
    std::optional<std::size_t> slot = {};  ///< Its number among its leader's; picks the producer.
    std::int64_t in_flight = 0;
    std::size_t producer = 0;      ///< Of the batch in flight.
    Broker* counted_at = nullptr;  ///< Whose connection that batch occupies.
    MonoTime due_at{};
    BatchPace::Batch batch = {};  ///< The one in flight.
    std::uintptr_t largest = 0;   ///< The opaque of that batch's largest record.
    std::int64_t topic_batch_bytes = INT64_MAX;
    std::int64_t queued_bytes = 0;
    std::int64_t full_at_bytes = INT64_MAX;  ///< The limit of its last batch.
    MonoTime active_until{};                 ///< A moment after its last acknowledgement.
    std::deque<Queued> queue = {};

    bool idle() const { return in_flight == 0 && queue.empty(); }
  };
  using Partitions = std::deque<Partition>;

  struct Broker {
    std::vector<std::int64_t> batches;      ///< In flight, by producer.
    std::vector<MonoTime> connected_until;  ///< By producer: a moment after its last answer.
    std::int64_t batches_total = 0;
    std::size_t slots = 0;
    std::deque<Partition*> waiting;  ///< Due, and without a connection.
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
  /// A transaction admits only partitions that have records, so all batches go at once.
  const bool transactional_;
  Amount batch_max_;
  Amount open_max_;
  std::int64_t record_bytes_max_;
  std::unordered_map<const rd_kafka_topic_t*, Partitions> topics_;
  std::map<std::int32_t, Broker> brokers_;
  std::vector<Partition*> ready_;  ///< With records, and neither in flight nor due.
  std::size_t waiting_ = 0;        ///< At all brokers.
  bool vacated_ = false;           ///< A connection has become free since the last send.
  std::int64_t busy_partitions_ = 0;
  MonoTime sweep_at_{};
  Amount open_;  ///< Queued or in flight; bytes of values, as the client counts.
  Amount queued_;
  std::int64_t in_flight_bytes_ = 0;
  bool batch_full_ = false;  ///< Of a partition in `ready_`.
  bool client_full_ = false;
};

}  // namespace outrider
