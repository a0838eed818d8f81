// MetadataRefresh keeps one client's partition metadata up to date for the topics in use.
//
// It refreshes every topic.metadata.refresh.interval.ms, every second while a partition has no
// leader or access to it is denied, and every 1 to 5 s while a batch is overdue. The overdue
// batch's topic may have been deleted or lost its ACL. librdkafka never reports that for a
// partition that was once paused, and the sink pauses partitions to form batches. Thread: loop.
#pragma once

#include <chrono>
#include <optional>

#include "base/result.h"
#include "sinks/kafka/batches/partition_queues.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/topic_catalog.h"

namespace outrider {

class MetadataRefresh {
 public:
  explicit MetadataRefresh(rd_kafka_t* client);

  /// Refreshes the metadata when due. Fails with a transient error if a partition with
  /// unacknowledged records is gone or no longer authorised; the producer must then be replaced.
  Result<> drive(TopicCatalog& catalog, const PartitionQueues& queues, bool connected, bool stalled,
                 MonoTime now);
  /// Returns the latest metadata response if it arrived after `time`, else null.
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
