// MetadataRefresh: keeps the partitions of the topics in use current, for one client.
//
// It asks every topic.metadata.refresh.interval.ms, every second while the catalog is unsettled,
// and every 1 to 5 s while a batch is overdue. That batch may belong to a topic that was deleted or
// forbidden: the client never reports on those for a partition that it has once paused.
// Thread: loop.
#pragma once

#include <chrono>
#include <optional>

#include "outrider/base/result.h"
#include "sinks/kafka/batches/partition_queues.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/topic_catalog.h"

namespace outrider {

class MetadataRefresh {
 public:
  explicit MetadataRefresh(rd_kafka_t* client);

  /// Fails with a transient error if unacknowledged records have lost their partition; the producer
  /// must then be replaced.
  Result<> drive(TopicCatalog& catalog, const PartitionQueues& queues, bool connected, bool stalled,
                 MonoTime now);
  /// The last answer if it came after that time, else null.
  const rd_kafka_metadata_t* answer_since(MonoTime time) const {
    return answered_at_ > time ? answer_.get() : nullptr;
  }
  std::optional<MonoTime> deadline(bool records_open) const;

 private:
  rd_kafka_t* client_;
  std::chrono::milliseconds interval_;
  std::chrono::milliseconds stall_pause_{};
  MonoTime refreshed_at_{};
  MonoTime check_at_{};
  std::optional<MetadataRequest> request_;
  MetadataHandle answer_;
  MonoTime answered_at_{};
};

}  // namespace outrider
