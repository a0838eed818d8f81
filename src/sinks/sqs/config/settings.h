// The settings and capabilities of the SQS sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <string>

#include "config/sink_info.h"

namespace outrider {

struct SqsConfig {
  static constexpr SinkWords kWords{.section = "sqs", .name = "SQS"};
  static constexpr SinkCapabilities kCapabilities{.deduplicates = true};

  std::string queue_url;    ///< The URL of the destination queue, whose name may contain ${topic}.
  std::string endpoint;     ///< If empty, requests go to the scheme and host of queue_url.
  std::string aws_region;   ///< If empty, the region comes from the host name or the environment.
  std::string aws_profile;  ///< If no profile is set, the standard AWS credential sources are used.
  /// A fixed FIFO message group for all records. If empty, each record's key is its group.
  std::string message_group_id;
  std::int64_t requests_max = 32;
  std::int64_t timeout_ms = 30'000;
};

}  // namespace outrider
