// KafkaProducerSink: the EventSink that hands records to librdkafka's idempotent producer.
//
// Everything comes back as events on one queue, drained by the loop thread: delivery reports,
// client errors, log lines, answers about topics. A record's opaque is its sequence number, so
// nothing can dangle. After a refused or doubtful record the producer is fatal by design (gapless
// guarantee): SinkLost follows its real cause, the reports of records purged on the way are
// swallowed. Under at least once, the records of a topic that fails then wait in the sink, and are
// probed by another producer. Limits: as many records in flight as the client's queue holds (twice
// the flow gate's limits). Thread: loop; librdkafka's threads only renew tokens. The loop outlives
// it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/loop/event_loop.h"
#include "base/result.h"
#include "config/config.h"
#include "sinks/driver/pipeline_sink.h"
#include "sinks/kafka/client/producer_config.h"
#include "sinks/kafka/sink_stats.h"

namespace outrider {

/// Takes log lines; already limited in rate, never with a payload.
using LogFunction = std::function<void(LogLevel, std::string_view)>;

/// Yields the settings with their secrets resolved; called for every new producer, so that a
/// rotated secret is picked up.
using SettingsProvider = std::function<Result<ProducerSettings>()>;

struct TopicPartitions {
  std::int32_t count = 0;
  std::vector<std::int32_t> with_leader;
  std::vector<std::int32_t> leaders = {};  ///< Broker ids, by partition.

  std::int32_t leader_of(std::int32_t partition) const {
    return partition < std::ssize(leaders) ? leaders[static_cast<std::size_t>(partition)] : -1;
  }
};

/// What a topic's settings say about records; empty where the broker did not tell.
struct TopicLimits {
  std::optional<std::int64_t> message_bytes_max;  ///< A batch, as compressed.
  std::optional<std::int64_t> timestamp_after_max_ms;
  std::optional<std::int64_t> timestamp_before_max_ms;
  std::optional<std::int64_t> retention_ms;  ///< -1: for ever.
  bool log_append_time = false;
  std::optional<bool> compacts;  ///< cleanup.policy has "compact".
  bool deletes = true;           ///< cleanup.policy has "delete".
  TopicPartitions partitions = {};
  std::optional<std::int64_t> in_sync_min = {};
  bool settings_denied = false;  ///< No DESCRIBE_CONFIGS.
  std::optional<std::int64_t> retention_bytes = {};
};

class KafkaProducerSink : public EventSink, public PipelineSink {
 public:
  static Result<std::unique_ptr<KafkaProducerSink>> create(EventLoop& loop,
                                                           SettingsProvider settings,
                                                           LogFunction log);

  EventSink& events() final { return *this; }
  Trouble broker_trouble() const final { return trouble(); }
  const DeliveryCounts* counts() const final { return &stats(); }
  const KafkaProducerSink* kafka() const final { return this; }

  /// Nothing before the topic was first produced to.
  virtual const TopicLimits* topic_limits(std::string_view topic) const = 0;

  /// Why the topic's records wait in the sink, if they do.
  virtual Trouble topic_trouble(std::string_view topic) const = 0;

  /// Records handed over with a time that their topic would not keep or accept.
  virtual std::uint64_t expired_records() const = 0;

  /// The producers that take batches at the moment.
  virtual std::size_t producers() const = 0;

  /// What was acknowledged, how long it took, what failed and what the client says about itself.
  virtual const SinkStats& stats() const = 0;

  /// The partition of a record whose key has this murmur2 hash; nothing while the topic's size is
  /// not known, or where another partitioner is configured.
  virtual std::optional<std::int32_t> partition_of(std::string_view topic,
                                                   std::uint32_t key_hash) const = 0;
};

}  // namespace outrider
