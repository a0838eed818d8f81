// A librdkafka client that logs nothing, for the demo's own use.
#pragma once

#include <map>
#include <string>

#include "base/result.h"
#include "sinks/kafka/client/handles.h"

namespace outrider::demo {

Result<KafkaHandle> make_quiet_client(rd_kafka_type_t type,
                                      const std::map<std::string, std::string>& properties);

}  // namespace outrider::demo
