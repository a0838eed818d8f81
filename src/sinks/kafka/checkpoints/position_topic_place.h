// Lets CLI commands read and delete the checkpoints in Kafka's position topic.
//
// Each call connects and blocks. Errors are described in sinks/driver/checkpoint_place.h.
#pragma once

#include <memory>

#include "sinks/driver/checkpoint_place.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

std::unique_ptr<CheckpointPlace> make_position_topic_place(ProducerSettings settings);

}  // namespace outrider
