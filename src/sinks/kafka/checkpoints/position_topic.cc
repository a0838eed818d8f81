#include "sinks/kafka/checkpoints/position_topic.h"

namespace outrider {

TopicConfig position_topic_config(const ProducerSettings& settings, bool create) {
  TopicConfig config;
  config.create = create;
  config.partitions = 1;
  config.replication_factor = settings.topics.replication_factor;
  // LogAppendTime: the broker refuses times too far from its own clock, and ours may be wrong.
  config.config = {{"cleanup.policy", "compact"},
                   {"message.timestamp.type", "LogAppendTime"},
                   {"segment.bytes", "1048576"},
                   {"segment.ms", "600000"},
                   {"min.cleanable.dirty.ratio", "0.01"}};
  return config;
}

}  // namespace outrider
