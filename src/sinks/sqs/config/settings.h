// The settings and capabilities of the SQS sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <string>

#include "outrider/config/sink_info.h"

namespace outrider {

struct SqsConfig {
  static constexpr SinkWords kWords{.section = "sqs", .name = "SQS"};
  static constexpr SinkCapabilities kCapabilities{.deduplicates = true};

  std::string queue_url;         ///< Its last segment may name ${topic}.
  std::string endpoint;          ///< Empty: scheme and host of queue_url.
  std::string aws_region;        ///< Empty: from the host or the environment.
  std::string aws_profile;       ///< Empty: the usual sources of credentials.
  std::string message_group_id;  ///< Empty: the record's key.
  std::int64_t requests_max = 32;
  std::int64_t timeout_ms = 30'000;
};

}  // namespace outrider
