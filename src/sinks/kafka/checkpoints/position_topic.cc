#include "sinks/kafka/checkpoints/position_topic.h"

#include "sinks/kafka/topic_creation.h"

namespace outrider {

std::vector<TopicConfig> position_topic_configs(const ProducerSettings& settings, bool create) {
  TopicConfig least;
  least.create = create;
  least.partitions = 1;
  least.replication_factor = settings.topics.replication_factor;
  least.config = {{"cleanup.policy", "compact"}};
  const auto& written = settings.topics.config;
  if (const auto in_sync = written.find(kInSyncSetting); in_sync != written.end()) {
    least.config.insert(*in_sync);
  }
  // The broker refuses times too far from its own clock, and ours may be wrong.
  TopicConfig stamped = least;
  stamped.config.emplace("message.timestamp.type", "LogAppendTime");
  TopicConfig best = stamped;
  best.config.insert({{"segment.bytes", "1048576"},
                      {"segment.ms", "600000"},
                      {"min.cleanable.dirty.ratio", "0.01"}});
  return {best, stamped, least};
}

}  // namespace outrider
