// ProducerPool holds the producers that send batches; number 0 is the sink's first producer.
//
// The additional producers exist only to provide more broker connections
// (docs/internals/design/kafka.md). They are created and destroyed off the event loop, and send to
// a topic only after seeing the same cluster and partitions as producer 0. Idle producers are kept,
// because brokers store state for each producer id for a day. A producer that cannot connect is
// drained and removed. Producer 0 and its topic handles must outlive the pool. Thread: loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "sinks/kafka/client/client_statistics.h"
#include "sinks/kafka/client/instance.h"

namespace outrider {

class ProducerPool {
 public:
  struct Recipe {
    ConfHandle conf;
    OauthSource oauth;
  };

  struct Demand {
    std::size_t producers;
    std::size_t topics;      ///< The number of topics in use.
    std::size_t partitions;  ///< The total partition count of the topics in use.
  };

  struct Failure {
    bool holds_batches;
    bool ever_served;
  };

  /// Creates a pool that can grow to `most` producers, including `first`.
  ProducerPool(ClientInstance& first, std::size_t most);
  ~ProducerPool();
  ProducerPool(const ProducerPool&) = delete;
  ProducerPool& operator=(const ProducerPool&) = delete;

  /// Creates and destroys producers to match `demand`. A failed creation returns its error and is
  /// retried after a pause. The caller must first release all librdkafka events from poll(),
  /// because their producer may be destroyed.
  Result<> drive(Demand demand, const std::function<Result<Recipe>()>& recipe, MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// Returns the highest producer index plus one. Some lower indexes may have no producer.
  std::size_t numbers() const { return members_.size() + 1; }
  std::size_t most() const { return most_; }
  /// The target number of producers, which does not drop when one fails.
  std::size_t size() const { return size_; }
  /// The number of producers that accept batches.
  std::size_t in_use() const;
  /// Returns the librdkafka handle of producer `number`, or null if there is no such producer.
  rd_kafka_t* client(std::size_t number) const;

  /// Returns producer `number`'s handle for the topic, or null if it cannot take a batch now.
  rd_kafka_topic_t* topic(std::size_t number, rd_kafka_topic_t* first_handle,
                          std::int32_t partitions);
  const rd_kafka_topic_t* first_handle(const rd_kafka_topic_t* handle) const;
  void batch_sent(std::size_t number);
  void batch_ended(std::size_t number);

  /// Purges from every producer the records that are not part of an in-flight request.
  void purge_unsent() const;

  /// Returns the next librdkafka event of any producer and stores that producer's index in
  /// `number`. Returns null if no producer has an event.
  EventHandle poll(std::size_t& number);
  /// Records that an additional producer has lost a connection.
  Failure note_failure(std::size_t number, rd_kafka_resp_err_t code, MonoTime now);

  void take_statistics(std::size_t number, ClientStatistics statistics);
  /// Adds the additional producers' queue sizes and counters to `sum`.
  void add_statistics(ClientStatistics& sum) const;

 private:
  struct Member;

  static Result<> make(std::unique_ptr<Member>& member, Result<Recipe> recipe, MonoTime now);
  Result<> drive_member(Member& member, MonoTime now);
  Result<> check_cluster(const Member& member) const;
  Result<> take_lookup(Member& member, const rd_kafka_metadata_t* metadata);
  void retire(std::unique_ptr<Member> member);

  ClientInstance& first_;
  const std::size_t most_;
  /// The additional producers; index 0 is producer 1.
  std::vector<std::unique_ptr<Member>> members_;
  std::unordered_map<const rd_kafka_topic_t*, const rd_kafka_topic_t*> first_handles_;
  std::size_t size_ = 1;
  /// True if so many topics are in use that metadata is requested for the whole cluster at once.
  bool lists_ = false;
  std::size_t next_polled_ = 0;
  MonoTime grow_at_{};
  ClientStatistics retired_;
};

}  // namespace outrider
