// How the position topic is made: one partition, compacted, small segments where that is allowed.
//
// Small segments are compacted soon, which keeps the topic small (Kafka's least size since 4.0 is
// a mebibyte). Used by the session, which makes the topic, and by the doctor, which only asks
// whether it could be made. Pure. Rules: docs/internals/design/checkpoints.md.
#pragma once

#include <cstdint>
#include <vector>

#include "config/config.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

/// The only one it has.
inline constexpr std::int32_t kPositionPartition = 0;

/// The best first. Each has fewer settings, for a provider whose rules refuse the one before.
std::vector<TopicConfig> position_topic_configs(const ProducerSettings& settings, bool create);

}  // namespace outrider
