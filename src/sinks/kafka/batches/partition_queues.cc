#include "sinks/kafka/batches/partition_queues.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/large_buffers.h"
#include "sinks/kafka/batches/paused_partitions.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/record_size.h"
#include "sinks/kafka/record_time.h"

namespace outrider {
namespace {

/// For this long after an acknowledgement, a partition's records are batched, not sent singly.
constexpr std::chrono::seconds kActiveFor{1};
/// A batch unacknowledged for this long is probably being retried, so it stops counting against its
/// connection's limit on batches in flight.
constexpr std::chrono::milliseconds kStuckAfter{250};
/// At a high record rate, each connection may be given at least this many batches at once, so that
/// librdkafka's threads are woken once for all of them.
constexpr std::int64_t kGatheredBatches = 32;
/// With a single producer, a record for an idle partition is sent immediately, without queueing, if
/// its connection has fewer than this many batches in flight.
constexpr std::int64_t kDirectBatches = 5;
/// The relay's limit on unacknowledged bytes should fit this many batches per partition, so that
/// half the limit still holds one filling and one in-flight batch, plus per-record overhead.
constexpr std::int64_t kBatchesInWindow = 8;
constexpr std::int64_t kPartitionsInWindowMax = 128;
/// The fixed overhead of a Produce request and its batch, which counts against batch.size.
constexpr std::int64_t kRequestFieldsBytes = 160;
constexpr std::int64_t kCopyBytesMax = 1 << 20;
/// The in-flight byte limit, which prevents request timeouts, is divided among at most this many
/// requests per connection. Further batches wait inside librdkafka, where no request timeout runs.
constexpr std::int64_t kRequestsOfConnection = 6;

std::int64_t property_bytes(const rd_kafka_conf_t* conf, const char* name) {
  std::size_t size = 0;
  static_cast<void>(rd_kafka_conf_get(conf, name, nullptr, &size));
  return static_cast<std::int64_t>(size);
}

}  // namespace

PartitionQueues::PartitionQueues(ProducerPool& pool, Partitioner partitioner, BatchPace pace,
                                 std::optional<RequestMerging> merging)
    : pool_(pool),
      partitioner_(partitioner),
      pace_(std::move(pace)),
      merging_(merging),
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
  limit_merged_requests();
}

ErrorHandle PartitionQueues::check_size(const Record& record) const {
  if (std::ssize(record.value.value_or("")) < record_bytes_max_) return nullptr;
  return ErrorHandle(rd_kafka_error_new(RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, nullptr));
}

tl::expected<bool, ErrorHandle> PartitionQueues::add(rd_kafka_topic_t* topic,
                                                     const TopicLimits& limits,
                                                     const Record& record, std::uintptr_t opaque,
                                                     MonoTime now) {
  const TopicPartitions& partitions = limits.partitions;
  const std::int64_t value_bytes = std::ssize(record.value.value_or(""));
  if (ErrorHandle too_large = check_size(record)) return tl::unexpected(std::move(too_large));
  if (open_.records >= open_max_.records || open_.bytes >= open_max_.bytes) return false;
  Partitions& all = topics_[topic];
  const bool first_of_topic = all.empty();
  if (std::ssize(all) != partitions.count && !resize(all, topic, partitions.count)) return false;
  Partition& partition =
      all.at(static_cast<std::size_t>(partitioner_.choose(record, partitions, now)));
  const std::int64_t bytes = lone_batch_bytes(record);
  // Large records bypass the queue, so that a size error from librdkafka is tied to the right row.
  const bool large = bytes > std::min({kCopyBytesMax, record_bytes_max_, open_max_.bytes});
  const bool resting = partition.idle() && now >= partition.active_until;
  if (partition.queue.empty()) {
    partition.leader = partitions.leader_of(partition.number);
    partition.topic_batch_bytes = limits.message_bytes_max.value_or(INT64_MAX);
    partition.topic_queue_time = queue_time_max(limits);
  }
  std::optional<Route> direct;
  if (partition.idle() && (large || first_of_topic)) {
    direct = route(partition);
  } else if (resting) {
    direct = free_route(partition);
  }
  if (direct) {
    rd_kafka_t* const client = pool_.client(direct->producer);
    if (ErrorHandle error = hand_over(client, direct->handle, partition.number, record, opaque)) {
      return tl::unexpected(std::move(error));
    }
    ++partition.in_flight;
    partition.due_at = now;
    occupy(partition, direct->producer, now);
    partition.batch.bytes = bytes;
    partition.largest = opaque;
    partition.timestamps = {record.timestamp_ms, record.timestamp_ms};
    partition.full_at_bytes = batch_bytes(partition);
    in_flight_bytes_ += bytes;
  } else if (large) {
    return false;
  } else {
    if (partition.idle()) ready_.push_back(&partition);
    partition.queue.push_back({RecordCopy(record), opaque, bytes});
    ++queued_.records;
    queued_.bytes += bytes;
    partition.queued_bytes += bytes;
    if (partition.in_flight == 0) note_if_full(partition);
  }
  if (resting) ++busy_partitions_;
  ++open_.records;
  open_.bytes += value_bytes;
  return true;
}

// Applies a new partition count, but only once the topic has no unacknowledged records. Adding
// partitions remaps keys, so such a record could be resent to its key's new partition after a later
// record.
bool PartitionQueues::resize(Partitions& partitions, rd_kafka_topic_t* topic, std::int32_t count) {
  if (!std::ranges::all_of(partitions, &Partition::idle)) return false;
  partitions.clear();
  for (std::int32_t number = 0; number < count; ++number) {
    partitions.push_back({.topic = topic, .number = number, .topic_size = count});
  }
  return true;
}

PartitionQueues::Broker& PartitionQueues::broker_of(const Partition& partition) {
  Broker& broker = brokers_[partition.leader];
  broker.batches.resize(pool_.most());
  broker.connected_until.resize(pool_.most());
  return broker;
}

// Chooses the producer that sends a partition's batches. The choice is sticky, because brokers keep
// state for a day for each pair of producer and partition. Producer 0 stands in until the chosen
// producer is ready.
PartitionQueues::Route PartitionQueues::route(Partition& partition) {
  if (!partition.slot) partition.slot = broker_of(partition).slots++;
  const std::size_t own = *partition.slot % pool_.size();
  rd_kafka_topic_t* const handle =
      own < pool_.numbers() ? pool_.topic(own, partition.topic, partition.topic_size) : nullptr;
  return handle != nullptr ? Route{&partition, own, handle} : Route{&partition, 0, partition.topic};
}

// Returns the producer to use if its connection can take a record immediately, else nullopt.
std::optional<PartitionQueues::Route> PartitionQueues::free_route(Partition& partition) {
  // The record would take a request of its own, just before the others of its tick.
  if (merging_ && pace_.gathers()) return std::nullopt;
  const Broker& broker = broker_of(partition);
  if (!broker.waiting.empty()) return std::nullopt;
  const Route found = route(partition);
  if (broker.batches[found.producer] >= (pool_.size() > 1 ? 1 : kDirectBatches)) {
    return std::nullopt;
  }
  return found;
}

void PartitionQueues::occupy(Partition& partition, std::size_t producer, MonoTime now) {
  Broker& broker = broker_of(partition);
  ++broker.batches[producer];
  ++broker.batches_total;
  partition.counted_at = &broker;
  partition.producer = producer;
  partition.batch = {.sent_at = now, .acknowledged_before = pace_.acknowledged_bytes()};
  pool_.batch_sent(producer);
}

void PartitionQueues::vacate(Partition& partition) {
  if (Broker* const broker = std::exchange(partition.counted_at, nullptr)) {
    --broker->batches[partition.producer];
    --broker->batches_total;
  }
}

// Counts the partitions in use, and stops counting overdue batches against their connection's
// limit.
void PartitionQueues::sweep(MonoTime now) {
  sweep_at_ = now + kStuckAfter;
  busy_partitions_ = 0;
  for (auto& topic : topics_) {
    for (Partition& partition : topic.second) {
      if (!partition.idle() || now < partition.active_until) ++busy_partitions_;
      if (partition.counted_at == nullptr) continue;
      const auto stuck_after = kStuckAfter + 2 * partition.counted_at->meter.round_trip();
      if (now - partition.batch.sent_at < stuck_after) continue;
      partition.counted_at->silent = now - partition.counted_at->acknowledged_at >= kStuckAfter;
      vacate(partition);
    }
  }
}

BatchPace::Queued PartitionQueues::queued_state() const {
  return {queued_.bytes, busy_partitions_, round_trip(), batch_full_};
}

bool PartitionQueues::awaits_report() const {
  return has_queued() && pace_.sends_before_next_read(queued_state());
}

// The longest round trip among the brokers in use.
std::chrono::microseconds PartitionQueues::round_trip() const {
  std::chrono::microseconds longest{};
  for (const auto& [id, broker] : brokers_) longest = std::max(longest, broker.meter.round_trip());
  return longest;
}

std::size_t PartitionQueues::producers_wanted() const {
  std::size_t most = 1;
  for (const auto& [id, broker] : brokers_) most = std::max(most, broker.meter.producers_wanted());
  return most;
}

std::optional<MonoTime> PartitionQueues::deadline() const {
  if (client_full_) return std::nullopt;
  std::optional<MonoTime> due;
  if (waiting_ > 0) due = vacated_ ? MonoTime::min() : sweep_at_;
  return ready_.empty() ? due : earliest(due, pace_.due(queued_state()));
}

SinkPath PartitionQueues::path() const {
  // Exactly-once mode needs room for twice as many unacknowledged batches, because batches also
  // queue inside librdkafka.
  const std::int64_t batches = kBatchesInWindow * (transactional_ ? 2 : 1);
  const std::int64_t bytes =
      std::min(busy_partitions_, kPartitionsInWindowMax) * batches * BatchPace::kBatchBytes;
  // After a request timeout, unacknowledged bytes are capped. Exactly-once mode doubles that cap,
  // so that only an oversized PostgreSQL transaction reaches it.
  const std::uint64_t window = pace_.window_bytes_max() * (transactional_ ? 2 : 1);
  return {round_trip(), static_cast<std::uint64_t>(bytes), window};
}

ErrorHandle PartitionQueues::send_batches(MonoTime now) {
  pace_.turn(now);
  for (auto& [id, broker] : brokers_) broker.meter.drive(now, pace_.ticks());
  limit_merged_requests();
  if (client_full_) return nullptr;
  if (now >= sweep_at_) sweep(now);
  if (!ready_.empty() && now >= pace_.due(queued_state())) {
    pace_.sent(now);
    for (Partition* partition : ready_) {
      partition->due_at = now;
      broker_of(*partition).waiting.push_back(partition);
    }
    waiting_ += ready_.size();
    ready_.clear();
    batch_full_ = false;
  }
  vacated_ = false;
  if (waiting_ == 0) return nullptr;
  std::vector<Route> routes;
  for (auto& [id, broker] : brokers_) route_waiting(broker, routes, now);
  ErrorHandle error = merging_ ? send_held(*merging_, routes) : send_routed(routes, now);
  for (const Route& unsent : routes) {
    if (unsent.partition->in_flight > 0) continue;
    vacate(*unsent.partition);
    pool_.batch_ended(unsent.producer);
    ready_.push_back(unsent.partition);
  }
  client_full_ = rd_kafka_error_code(error.get()) == RD_KAFKA_RESP_ERR__QUEUE_FULL;
  return client_full_ ? nullptr : std::move(error);
}

// Assigns a broker's waiting batches to connections. Batches beyond the connections' limits stay in
// our queue, which is fair across partitions, unlike librdkafka's. If the broker has stopped
// acknowledging, all are sent, so that healthy partitions do not queue behind stuck ones. Merged
// requests have room for all.
void PartitionQueues::route_waiting(Broker& broker, std::vector<Route>& routes, MonoTime now) {
  const bool regardless = std::exchange(broker.silent, false) || transactional_ || merging_;
  broker.meter.note_load(broker.batches_total + std::ssize(broker.waiting));
  std::int64_t room = broker.meter.connection_batches();
  const bool gathered = pace_.gathers();
  if (gathered) room = std::max(room, kGatheredBatches);
  std::int64_t most = room * static_cast<std::int64_t>(pool_.size());
  if (!gathered) most = std::min(most, broker.meter.broker_batches());
  if (regardless) room = most = INT64_MAX;
  auto kept = broker.waiting.begin();
  auto next = kept;
  for (; next != broker.waiting.end() && broker.batches_total < most; ++next) {
    const Route found = route(**next);
    if (broker.batches[found.producer] >= room) {
      *kept++ = *next;
      continue;
    }
    routes.push_back(found);
    occupy(*found.partition, found.producer, now);
    --waiting_;
  }
  broker.waiting.erase(kept, next);
}

ErrorHandle PartitionQueues::send_routed(std::vector<Route>& routes, MonoTime now) {
  std::ranges::stable_sort(routes, {}, &Route::producer);
  ErrorHandle error;
  for (auto first = routes.begin(); first != routes.end() && error == nullptr;) {
    const auto end =
        std::ranges::upper_bound(first, routes.end(), first->producer, {}, &Route::producer);
    PausedPartitions paused(pool_.client(first->producer));
    bool connected = true;
    for (auto each = first; each != end; ++each) {
      connected = connected && now < each->partition->counted_at->connected_until[each->producer];
      if (each->partition->queue.size() > 1) paused.add(each->handle, each->partition->number);
    }
    paused.pause();
    for (; first != end && error == nullptr; ++first) error = send_batch(*first);
    paused.resume(connected);
  }
  return error;
}

ErrorHandle PartitionQueues::send_held(const RequestMerging& merging,
                                       const std::vector<Route>& routes) {
  ErrorHandle error;
  merging.hold(pool_.client(0));
  for (auto each = routes.begin(); each != routes.end() && error == nullptr; ++each) {
    error = send_batch(*each);
  }
  merging.release(pool_.client(0));
  return error;
}

// A merged request gets the same share of the allowance as a batch that goes alone. Smaller batches
// would not suffice, because each has at least one record, and there may be thousands.
void PartitionQueues::limit_merged_requests() {
  if (merging_) merging_->limit(pool_.client(0), pace_.merged_bytes(requests_under_way_max()));
}

void PartitionQueues::hung_up(MonoTime now) {
  const std::int64_t allowed = pace_.merged_bytes(requests_under_way_max());
  pace_.hung_up(std::min({allowed, in_flight_bytes_, batch_max_.bytes}), now);
  limit_merged_requests();
}

std::int64_t PartitionQueues::requests_under_way_max() const {
  const std::size_t connections = pool_.numbers() * std::max<std::size_t>(brokers_.size(), 1);
  return kRequestsOfConnection * static_cast<std::int64_t>(connections);
}

ErrorHandle PartitionQueues::send_batch(const Route& route) {
  Partition& partition = *route.partition;
  rd_kafka_t* const client = pool_.client(route.producer);
  partition.full_at_bytes = batch_bytes(partition);
  std::int64_t largest = 0;
  TimestampSpan& span = partition.timestamps = {INT64_MAX, INT64_MIN};
  while (!partition.queue.empty() && partition.in_flight < batch_max_.records) {
    Queued& next = partition.queue.front();
    const std::int64_t bytes = partition.batch.bytes + next.batch_bytes;
    if (partition.in_flight > 0 && bytes > partition.full_at_bytes) break;
    if (auto error = next.record.hand_over(client, route.handle, partition.number, next.opaque)) {
      return error;
    }
    if (next.batch_bytes > largest) {
      largest = next.batch_bytes;
      partition.largest = next.opaque;
    }
    span = {std::min(span.earliest_ms, next.record.timestamp_ms()),
            std::max(span.latest_ms, next.record.timestamp_ms())};
    partition.batch.bytes = bytes;
    partition.queued_bytes -= next.batch_bytes;
    in_flight_bytes_ += next.batch_bytes;
    queued_.bytes -= next.batch_bytes;
    --queued_.records;
    partition.queue.pop_front();
    ++partition.in_flight;
  }
  partition.batch.full = !partition.queue.empty();
  return nullptr;
}

// Returns the size limit of the partition's next batch. A broker rejects an oversized batch whole,
// including its valid records.
std::int64_t PartitionQueues::batch_bytes(const Partition& partition) const {
  const std::string_view topic = rd_kafka_topic_name(partition.topic);
  const std::int64_t under_way = std::min(busy_partitions_, requests_under_way_max());
  return std::min({batch_max_.bytes - std::ssize(topic), partition.topic_batch_bytes,
                   pace_.batch_bytes(topic, under_way)});
}

void PartitionQueues::note_if_full(const Partition& partition) {
  if (partition.queued_bytes >= partition.full_at_bytes ||
      std::ssize(partition.queue) >= batch_max_.records) {
    batch_full_ = true;
  }
}

bool PartitionQueues::refused_for_size(const rd_kafka_message_t& message, MonoTime now) {
  const Partition& partition =
      topics_.at(pool_.first_handle(message.rkt)).at(static_cast<std::size_t>(message.partition));
  if (reinterpret_cast<std::uintptr_t>(message._private) != partition.largest) return false;
  if (partition.in_flight > 1) {
    pace_.too_large(rd_kafka_topic_name(partition.topic), partition.batch.bytes, now);
  }
  return true;
}

TimestampSpan PartitionQueues::timestamps_of(const rd_kafka_message_t& message) const {
  const Partitions& partitions = topics_.at(pool_.first_handle(message.rkt));
  return partitions.at(static_cast<std::size_t>(message.partition)).timestamps;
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
  broker.connected_until[partition.producer] = now + kActiveFor;
  broker.silent = false;
  broker.meter.acknowledged(partition.due_at, partition.batch.sent_at, now);
  pace_.acknowledged(rd_kafka_topic_name(partition.topic), partition.batch, now);
  in_flight_bytes_ -= partition.batch.bytes;
  vacate(partition);
  vacated_ = true;
  pool_.batch_ended(partition.producer);
  partition.active_until = now + kActiveFor;
  if (partition.queue.empty()) return;
  ready_.push_back(&partition);
  note_if_full(partition);
}

const rd_kafka_topic_t* PartitionQueues::topic_of_aged_batch(MonoTime now) const {
  for (const auto& [topic, partitions] : topics_) {
    for (const Partition& each : partitions) {
      const auto waited = std::chrono::floor<std::chrono::milliseconds>(now - each.batch.sent_at);
      if (each.in_flight > 0 && waited > each.topic_queue_time) return topic;
    }
  }
  return nullptr;
}

std::optional<BatchInFlight> PartitionQueues::oldest_in_flight() const {
  const Partition* oldest = nullptr;
  for (const auto& topic : topics_) {
    for (const Partition& partition : topic.second) {
      if (partition.in_flight == 0) continue;
      if (oldest == nullptr || partition.batch.sent_at < oldest->batch.sent_at) oldest = &partition;
    }
  }
  if (oldest == nullptr) return std::nullopt;
  return BatchInFlight{rd_kafka_topic_name(oldest->topic), oldest->number, oldest->batch.sent_at,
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
