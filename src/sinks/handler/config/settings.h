// The settings and capabilities of the handler sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/sink_info.h"

namespace outrider {

struct HandlerConfig {
  static constexpr SinkWords kWords{
      .section = "handler", .name = "the handler", .destinations = "topics"};
  static constexpr SinkCapabilities kCapabilities{.only_in_service = true};

  std::int64_t batch_events_max = 1;
  std::int64_t batches_max = 256;
  std::int64_t patience_ms = 30'000;
  std::int64_t timeout_ms = 30'000;
  std::vector<std::string> reject_ids;
};

}  // namespace outrider
