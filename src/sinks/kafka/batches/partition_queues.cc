#include "sinks/kafka/batches/partition_queues.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "outrider/base/large_buffers.h"
#include "sinks/kafka/batches/paused_partitions.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/record_size.h"

namespace outrider {
namespace {

/// For so long after an acknowledgement, a partition's records are collected until the next turn.
constexpr std::chrono::seconds kActiveFor{1};
/// A batch that takes so long is probably being retried, and does not occupy its connection.
constexpr std::chrono::milliseconds kStuckAfter{250};
/// For one connection. Large batches gain nothing by waiting here, and go more cheaply together.
constexpr std::int64_t kBacklogBatches = 32;
/// Sent as they come, before the turn ends.
constexpr std::int64_t kDirectBatches = 5;
/// A batch that fills and one in flight, as the flow gate counts them, in half of its window.
constexpr std::int64_t kBatchesInWindow = 8;
constexpr std::int64_t kPartitionsInWindowMax = 128;
/// Every producer keeps some kilobytes for each partition of its topics, and walks them all.
constexpr std::size_t kProducerPartitionsMax = 6'000;
/// The fixed fields of a Produce request and its batch, which the client counts against batch.size.
constexpr std::int64_t kRequestFieldsBytes = 160;
constexpr std::int64_t kCopyBytesMax = 1 << 20;

std::int64_t property_bytes(const rd_kafka_conf_t* conf, const char* name) {
  std::size_t size = 0;
  static_cast<void>(rd_kafka_conf_get(conf, name, nullptr, &size));
  return static_cast<std::int64_t>(size);
}

}  // namespace

PartitionQueues::PartitionQueues(ProducerPool& pool, Partitioner partitioner, BatchPace pace)
    : pool_(pool),
      partitioner_(partitioner),
      pace_(pace),
      transactional_(!get_property(rd_kafka_conf(pool.client(0)), "transactional.id").empty()) {
  const rd_kafka_conf_t* const conf = rd_kafka_conf(pool.client(0));
  record_bytes_max_ = get_number(conf, "message.max.bytes");
  batch_max_.records = get_number(conf, "batch.num.messages");
  batch_max_.bytes = std::min(get_number(conf, "batch.size"), record_bytes_max_) -
                     kRequestFieldsBytes - property_bytes(conf, "client.id") -
                     property_bytes(conf, "transactional.id");
  open_max_.records = get_number(conf, "queue.buffering.max.messages");
  if (open_max_.records == 0) open_max_.records = INT64_MAX;
  open_max_.bytes = get_number(conf, "queue.buffering.max.kbytes") * 1024;
}

tl::expected<bool, ErrorHandle> PartitionQueues::add(rd_kafka_topic_t* topic,
                                                     const TopicPartitions& partitions,
                                                     const KafkaRecord& record,
                                                     std::uintptr_t opaque, MonoTime now) {
  const std::int64_t value_bytes = std::ssize(record.value.value_or(""));
  if (value_bytes >= record_bytes_max_) {
    return tl::unexpected(
        ErrorHandle(rd_kafka_error_new(RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, nullptr)));
  }
  if (open_.records >= open_max_.records || open_.bytes >= open_max_.bytes) return false;
  Partitions& all = topics_[topic];
  const bool first_of_topic = all.empty();
  if (std::ssize(all) != partitions.count && !resize(all, topic, partitions.count)) return false;
  Partition& partition =
      all.at(static_cast<std::size_t>(partitioner_.choose(record, partitions, now)));
  const std::int64_t bytes = lone_batch_bytes(record);
  // A record that the client may refuse for its size must be refused here, where its row is known.
  const bool large = bytes > std::min({kCopyBytesMax, record_bytes_max_, open_max_.bytes});
  const bool resting = partition.idle() && now >= partition.active_until;
  if (partition.queue.empty()) partition.leader = partitions.leader_of(partition.number);
  if (partition.idle() && (large || first_of_topic || (resting && first_has_room(partition)))) {
    if (ErrorHandle error = hand_over(pool_.client(0), topic, partition.number, record, opaque)) {
      return tl::unexpected(std::move(error));
    }
    ++partition.in_flight;
    partition.due_at = now;
    occupy(partition, 0, now);
  } else if (large) {
    return false;
  } else {
    if (partition.idle()) ready_.push_back(&partition);
    partition.queue.push_back({RecordCopy(record), opaque, bytes});
    ++queued_.records;
    queued_.bytes += bytes;
  }
  if (resting) ++busy_partitions_;
  ++open_.records;
  open_.bytes += value_bytes;
  return true;
}

// Added partitions move keys. A record that is still open on a key's old partition might be sent
// again on the new one, behind its successor, so the topic drains first.
bool PartitionQueues::resize(Partitions& partitions, rd_kafka_topic_t* topic, std::int32_t count) {
  if (!std::ranges::all_of(partitions, &Partition::idle)) return false;
  partitions_ = partitions_ - partitions.size() + static_cast<std::size_t>(count);
  partitions.clear();
  for (std::int32_t number = 0; number < count; ++number) {
    partitions.push_back({.topic = topic, .number = number, .topic_size = count});
  }
  return true;
}

PartitionQueues::Broker& PartitionQueues::broker_of(const Partition& partition) {
  Broker& broker = brokers_[partition.leader];
  broker.batches.resize(pool_.most());
  return broker;
}

bool PartitionQueues::first_has_room(const Partition& partition) {
  const Broker& broker = broker_of(partition);
  return broker.waiting.empty() && broker.batches[0] < (pool_.numbers() > 1 ? 1 : kDirectBatches);
}

std::optional<PartitionQueues::Route> PartitionQueues::route(Partition& partition,
                                                             const Broker& broker,
                                                             bool regardless) {
  std::optional<Route> best;
  const std::int64_t usual = broker.meter.connection_batches();
  std::int64_t fewest = pace_.backlog() ? std::max(usual, kBacklogBatches) : usual;
  if (regardless) fewest = INT64_MAX;
  for (std::size_t producer = 0; producer < pool_.numbers() && fewest > 0; ++producer) {
    if (broker.batches[producer] >= fewest) continue;
    if (rd_kafka_topic_t* handle = pool_.topic(producer, partition.topic, partition.topic_size)) {
      best = Route{&partition, producer, handle};
      fewest = broker.batches[producer];
    }
  }
  return best;
}

void PartitionQueues::occupy(Partition& partition, std::size_t producer, MonoTime now) {
  Broker& broker = broker_of(partition);
  ++broker.batches[producer];
  ++broker.batches_total;
  partition.counted_at = &broker;
  partition.producer = producer;
  partition.sent_at = now;
  pool_.batch_sent(producer);
}

void PartitionQueues::vacate(Partition& partition) {
  if (Broker* const broker = std::exchange(partition.counted_at, nullptr)) {
    --broker->batches[partition.producer];
    --broker->batches_total;
  }
}

// Counts the partitions in use, and frees the connections of stuck batches.
void PartitionQueues::sweep(MonoTime now) {
  sweep_at_ = now + kStuckAfter;
  busy_partitions_ = 0;
  for (auto& topic : topics_) {
    for (Partition& partition : topic.second) {
      if (!partition.idle() || now < partition.active_until) ++busy_partitions_;
      if (partition.counted_at == nullptr) continue;
      if (now - partition.sent_at < kStuckAfter + 2 * partition.counted_at->meter.round_trip())
        continue;
      partition.counted_at->silent = now - partition.counted_at->acknowledged_at >= kStuckAfter;
      vacate(partition);
    }
  }
}

MonoTime PartitionQueues::ready_due() const {
  return pace_.due({queued_.bytes, busy_partitions_, round_trip()});
}

// Of the farthest broker that has batches.
std::chrono::microseconds PartitionQueues::round_trip() const {
  std::chrono::microseconds longest{};
  for (const auto& [id, broker] : brokers_) longest = std::max(longest, broker.meter.round_trip());
  return longest;
}

std::size_t PartitionQueues::producers_wanted() const {
  std::size_t most = 1;
  for (const auto& [id, broker] : brokers_) most = std::max(most, broker.meter.producers_wanted());
  return std::min(most, std::max<std::size_t>(kProducerPartitionsMax / (partitions_ + 1), 2));
}

std::optional<MonoTime> PartitionQueues::deadline() const {
  if (client_full_) return std::nullopt;
  std::optional<MonoTime> due;
  if (waiting_ > 0) due = vacated_ ? MonoTime::min() : sweep_at_;
  return ready_.empty() ? due : earliest(due, ready_due());
}

SinkPath PartitionQueues::path() const {
  // A transaction's batches queue inside its one producer too.
  const std::int64_t batches = kBatchesInWindow * (transactional_ ? 2 : 1);
  const std::int64_t bytes =
      std::min(busy_partitions_, kPartitionsInWindowMax) * batches * BatchPace::kBatchBytes;
  return {round_trip(), static_cast<std::uint64_t>(bytes)};
}

ErrorHandle PartitionQueues::send_batches(MonoTime now) {
  pace_.turn(now);
  for (auto& [id, broker] : brokers_) broker.meter.drive(now);
  if (client_full_) return nullptr;
  if (now >= sweep_at_) sweep(now);
  if (!ready_.empty() && now >= ready_due()) {
    pace_.sent(now);
    for (Partition* partition : ready_) {
      partition->due_at = now;
      broker_of(*partition).waiting.push_back(partition);
    }
    waiting_ += ready_.size();
    ready_.clear();
  }
  vacated_ = false;
  if (waiting_ == 0) return nullptr;
  std::vector<Route> routes;
  for (auto& [id, broker] : brokers_) route_waiting(broker, routes, now);
  ErrorHandle error = send_routed(routes);
  for (const Route& unsent : routes) {
    if (unsent.partition->in_flight > 0) continue;
    vacate(*unsent.partition);
    pool_.batch_ended(unsent.producer);
    ready_.push_back(unsent.partition);
  }
  client_full_ = rd_kafka_error_code(error.get()) == RD_KAFKA_RESP_ERR__QUEUE_FULL;
  return client_full_ ? nullptr : std::move(error);
}

// Behind stuck batches there may be more of their kind, and a sound one must not wait for them all.
// A broker that is only slow keeps the order of this queue, which is fair; the library's is not.
void PartitionQueues::route_waiting(Broker& broker, std::vector<Route>& routes, MonoTime now) {
  const bool regardless = std::exchange(broker.silent, false) || transactional_;
  broker.meter.note_load(broker.batches_total + std::ssize(broker.waiting));
  const std::int64_t most =
      regardless || pace_.backlog() ? INT64_MAX : broker.meter.broker_batches();
  while (!broker.waiting.empty() && broker.batches_total < most) {
    const std::optional<Route> found = route(*broker.waiting.front(), broker, regardless);
    if (!found) return;
    routes.push_back(*found);
    occupy(*found->partition, found->producer, now);
    broker.waiting.pop_front();
    --waiting_;
  }
}

ErrorHandle PartitionQueues::send_routed(std::vector<Route>& routes) {
  std::ranges::stable_sort(routes, {}, &Route::producer);
  ErrorHandle error;
  for (auto first = routes.begin(); first != routes.end() && error == nullptr;) {
    const auto end =
        std::ranges::upper_bound(first, routes.end(), first->producer, {}, &Route::producer);
    PausedPartitions paused(pool_.client(first->producer));
    for (auto each = first; each != end; ++each) {
      if (each->partition->queue.size() > 1) paused.add(each->handle, each->partition->number);
    }
    paused.pause();
    for (; first != end && error == nullptr; ++first) error = send_batch(*first);
    paused.resume();
  }
  return error;
}

ErrorHandle PartitionQueues::send_batch(const Route& route) {
  Partition& partition = *route.partition;
  rd_kafka_t* const client = pool_.client(route.producer);
  auto bytes = static_cast<std::int64_t>(std::strlen(rd_kafka_topic_name(partition.topic)));
  while (!partition.queue.empty() && partition.in_flight < batch_max_.records) {
    Queued& next = partition.queue.front();
    bytes += next.batch_bytes;
    if (partition.in_flight > 0 && bytes > batch_max_.bytes) break;
    if (auto error = next.record.hand_over(client, route.handle, partition.number, next.opaque)) {
      return error;
    }
    queued_.bytes -= next.batch_bytes;
    --queued_.records;
    partition.queue.pop_front();
    ++partition.in_flight;
  }
  return nullptr;
}

void PartitionQueues::acknowledged(const rd_kafka_message_t& message, MonoTime now) {
  Partition& partition =
      topics_.at(pool_.first_handle(message.rkt)).at(static_cast<std::size_t>(message.partition));
  --open_.records;
  open_.bytes -= static_cast<std::int64_t>(message.len);
  discard_if_large({static_cast<const char*>(message.payload), message.len});
  if (--partition.in_flight > 0) return;
  Broker& broker = partition.counted_at != nullptr ? *partition.counted_at : broker_of(partition);
  broker.acknowledged_at = now;
  broker.silent = false;
  broker.meter.acknowledged(partition.due_at, partition.sent_at, now);
  vacate(partition);
  vacated_ = true;
  pool_.batch_ended(partition.producer);
  partition.active_until = now + kActiveFor;
  if (!partition.queue.empty()) ready_.push_back(&partition);
}

std::optional<BatchInFlight> PartitionQueues::oldest_in_flight() const {
  const Partition* oldest = nullptr;
  for (const auto& topic : topics_) {
    for (const Partition& partition : topic.second) {
      if (partition.in_flight == 0) continue;
      if (oldest == nullptr || partition.sent_at < oldest->sent_at) oldest = &partition;
    }
  }
  if (oldest == nullptr) return std::nullopt;
  return BatchInFlight{rd_kafka_topic_name(oldest->topic), oldest->number, oldest->sent_at,
                       oldest->producer};
}

bool PartitionQueues::open_beyond(const rd_kafka_topic_t* topic, std::int32_t count) const {
  const auto found = topics_.find(topic);
  return found != topics_.end() &&
         std::ranges::any_of(found->second, [count](const Partition& partition) {
           return partition.number >= count && !partition.idle();
         });
}

}  // namespace outrider
