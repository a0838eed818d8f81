#include "sinks/kafka/batches/partition_queues.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "outrider/base/large_buffers.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/record_size.h"

namespace outrider {
namespace {

/// For so long after an acknowledgement, a partition's records are collected until the next turn.
constexpr std::chrono::seconds kActiveFor{1};
/// The most that is gathered: a small part of the default in-flight limit, so that reading goes on.
constexpr std::chrono::milliseconds kGatherFor{50};
constexpr std::int64_t kGatherBytes = 512 * 1024;
/// The fixed fields of a Produce request and its batch, which the client counts against batch.size.
constexpr std::int64_t kRequestFieldsBytes = 160;
constexpr std::int64_t kCopyBytesMax = 1 << 20;

std::int64_t property_bytes(const rd_kafka_conf_t* conf, const char* name) {
  std::size_t size = 0;
  static_cast<void>(rd_kafka_conf_get(conf, name, nullptr, &size));
  return static_cast<std::int64_t>(size);
}

class PausedPartitions {
 public:
  explicit PausedPartitions(rd_kafka_t* client) : client_(client) {}

  void add(rd_kafka_topic_t* topic, std::int32_t number) {
    rd_kafka_topic_partition_list_add(list_.get(), rd_kafka_topic_name(topic), number);
    partitions_.emplace_back(topic, number);
  }

  void pause() {
    if (!partitions_.empty()) static_cast<void>(rd_kafka_pause_partitions(client_, list_.get()));
  }

  void resume() {
    if (partitions_.empty()) return;
    static_cast<void>(rd_kafka_resume_partitions(client_, list_.get()));
    // Resuming wakes no thread. A purge that names no queue wakes them all and removes nothing;
    // a flush would miss those without a connection, and override linger.ms.
    static_cast<void>(rd_kafka_purge(client_, RD_KAFKA_PURGE_F_NON_BLOCKING));
    // Each pause and resume leaves a marker in the partition's fetch queue, which a producer never
    // reads, and takes longer for every marker that is there. Reading the queue frees them.
    for (const auto& [topic, number] : partitions_) {
      static_cast<void>(rd_kafka_consume(topic, number, 0));
    }
  }

 private:
  rd_kafka_t* client_;
  PartitionListHandle list_{rd_kafka_topic_partition_list_new(0)};
  std::vector<std::pair<rd_kafka_topic_t*, std::int32_t>> partitions_;
};

}  // namespace

PartitionQueues::PartitionQueues(rd_kafka_t* client, Partitioner partitioner)
    : client_(client), partitioner_(partitioner) {
  const rd_kafka_conf_t* const conf = rd_kafka_conf(client);
  record_bytes_max_ = get_number(conf, "message.max.bytes");
  batch_max_.records = get_number(conf, "batch.num.messages");
  batch_max_.bytes = std::min(get_number(conf, "batch.size"), record_bytes_max_) -
                     kRequestFieldsBytes - property_bytes(conf, "client.id") -
                     property_bytes(conf, "transactional.id");
  open_max_.records = get_number(conf, "queue.buffering.max.messages");
  if (open_max_.records == 0) open_max_.records = INT64_MAX;
  open_max_.bytes = get_number(conf, "queue.buffering.max.kbytes") * 1024;
  copy_bytes_max_ = std::min({kCopyBytesMax, record_bytes_max_, open_max_.bytes});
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
  if (std::ssize(all) != partitions.count && !resize(all, topic, partitions.count)) return false;
  Partition& partition =
      all.at(static_cast<std::size_t>(partitioner_.choose(record, partitions, now)));
  const std::int64_t bytes = lone_batch_bytes(record);
  // A record that the client may refuse for its size must be refused here, where its row is known.
  const bool large = bytes > copy_bytes_max_;
  if (partition.idle() && (large || now >= partition.active_until)) {
    if (ErrorHandle error = hand_over(client_, topic, partition.number, record, opaque)) {
      return tl::unexpected(std::move(error));
    }
    ++partition.in_flight;
    partition.sent_at = now;
  } else if (large) {
    return false;
  } else {
    if (partition.idle()) ready_.push_back(&partition);
    partition.queue.push_back({RecordCopy(record), opaque, bytes});
    ++queued_;
    queued_bytes_ += bytes;
  }
  ++open_.records;
  open_.bytes += value_bytes;
  return true;
}

// Added partitions move keys. A record that is still open on a key's old partition might be sent
// again on the new one, behind its successor, so the topic drains first.
bool PartitionQueues::resize(Partitions& partitions, rd_kafka_topic_t* topic, std::int32_t count) {
  if (!std::ranges::all_of(partitions, &Partition::idle)) return false;
  partitions.clear();
  for (std::int32_t number = 0; number < count; ++number) {
    partitions.push_back({.topic = topic, .number = number});
  }
  return true;
}

bool PartitionQueues::batches_due(MonoTime now) const {
  if (ready_.empty() || client_full_) return false;
  return !gathering_ || now >= batches_sent_at_ + kGatherFor || queued_bytes_ >= kGatherBytes;
}

// The client's threads send whatever they find, so records that are handed over one by one would be
// cut into several batches. A paused partition gives them nothing until its batch is complete.
ErrorHandle PartitionQueues::send_batches(MonoTime now) {
  if (!batches_due(now)) return nullptr;
  batches_sent_at_ = now;
  PausedPartitions paused(client_);
  for (const Partition* partition : ready_) {
    if (partition->queue.size() > 1) paused.add(partition->topic, partition->number);
  }
  paused.pause();
  ErrorHandle error;
  for (Partition* partition : ready_) {
    partition->sent_at = now;
    error = send_batch(*partition);
    if (error != nullptr) break;
  }
  paused.resume();
  std::erase_if(ready_, [](const Partition* partition) { return partition->in_flight > 0; });
  client_full_ = rd_kafka_error_code(error.get()) == RD_KAFKA_RESP_ERR__QUEUE_FULL;
  return client_full_ ? nullptr : std::move(error);
}

ErrorHandle PartitionQueues::send_batch(Partition& partition) {
  auto bytes = static_cast<std::int64_t>(std::strlen(rd_kafka_topic_name(partition.topic)));
  while (!partition.queue.empty() && partition.in_flight < batch_max_.records) {
    Queued& next = partition.queue.front();
    bytes += next.batch_bytes;
    if (partition.in_flight > 0 && bytes > batch_max_.bytes) break;
    if (auto error =
            next.record.hand_over(client_, partition.topic, partition.number, next.opaque)) {
      return error;
    }
    queued_bytes_ -= next.batch_bytes;
    partition.queue.pop_front();
    --queued_;
    ++partition.in_flight;
  }
  return nullptr;
}

void PartitionQueues::acknowledged(const rd_kafka_message_t& message, MonoTime now) {
  Partition& partition = topics_.at(message.rkt).at(static_cast<std::size_t>(message.partition));
  --open_.records;
  open_.bytes -= static_cast<std::int64_t>(message.len);
  discard_if_large({static_cast<const char*>(message.payload), message.len});
  if (--partition.in_flight > 0) return;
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
  return BatchInFlight{rd_kafka_topic_name(oldest->topic), oldest->number, oldest->sent_at};
}

bool PartitionQueues::open_beyond(const rd_kafka_topic_t* topic, std::int32_t count) const {
  const auto found = topics_.find(topic);
  return found != topics_.end() &&
         std::ranges::any_of(found->second, [count](const Partition& partition) {
           return partition.number >= count && !partition.idle();
         });
}

}  // namespace outrider
