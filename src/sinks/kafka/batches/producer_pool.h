// ProducerPool: the producers that batches may go through; number 0 is the sink's first one.
//
// The others exist for their connections alone (docs/adr/0031). They are made and destroyed off the
// loop, and take a topic's batches only when they have seen the same cluster and partitions as the
// first. They stay while idle, because brokers remember each producer for a day. One that cannot
// connect takes no more, and goes when it is empty. The first producer and its topic handles must
// outlive the pool. Thread: loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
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
    std::size_t topics;      ///< In use.
    std::size_t partitions;  ///< Of those topics.
  };

  struct Failure {
    bool holds_batches;
    bool ever_served;
  };

  /// At most `most` producers, the first included.
  ProducerPool(ClientInstance& first, std::size_t most);
  ~ProducerPool();
  ProducerPool(const ProducerPool&) = delete;
  ProducerPool& operator=(const ProducerPool&) = delete;

  /// Makes and ends producers until there are as many as `demand` calls for. An error says why one
  /// could not be made; the next is tried after a pause. No event of a producer may be held.
  Result<> drive(Demand demand, const std::function<Result<Recipe>()>& recipe, MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// Numbers are below this; some may have no producer at the moment.
  std::size_t numbers() const { return members_.size() + 1; }
  std::size_t most() const { return most_; }
  /// The producers that there should be. Unlike numbers(), it stays when one of them fails.
  std::size_t size() const { return size_; }
  /// The producers that take batches.
  std::size_t in_use() const;
  /// Null if there is none with this number.
  rd_kafka_t* client(std::size_t number) const;

  /// That producer's handle of a topic with so many partitions; null if it cannot take a batch now.
  rd_kafka_topic_t* topic(std::size_t number, rd_kafka_topic_t* first_handle,
                          std::int32_t partitions);
  const rd_kafka_topic_t* first_handle(const rd_kafka_topic_t* handle) const;
  void batch_sent(std::size_t number);
  void batch_ended(std::size_t number);

  /// Fails the records that no request carries at the moment.
  void purge_unsent() const;

  /// The next event of any producer, and whose it is; null when all queues are empty.
  EventHandle poll(std::size_t& number);
  /// A producer other than the first has lost a connection for this reason.
  Failure note_failure(std::size_t number, rd_kafka_resp_err_t code, MonoTime now);

  void take_statistics(std::size_t number, ClientStatistics statistics);
  /// Adds the other producers' queues and totals to those of the first.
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
  std::vector<std::unique_ptr<Member>> members_;  ///< From number 1 on.
  std::unordered_map<const rd_kafka_topic_t*, const rd_kafka_topic_t*> first_handles_;
  std::size_t size_ = 1;
  bool lists_ = false;  ///< There are too many topics for a request each.
  std::size_t next_polled_ = 0;
  MonoTime grow_at_{};
  ClientStatistics retired_;
};

}  // namespace outrider
