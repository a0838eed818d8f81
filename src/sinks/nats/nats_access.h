// NatsAccess: the settings for a connection to NATS, with their secrets resolved.
//
// It is rebuilt regularly, so that a rotated secret is picked up. An invalid setting gives a
// `configuration` error that does not quote the value.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

struct NatsAccess {
  static Result<NatsAccess> of(const NatsConfig& config);

  NatsConfig config;                   ///< Each SecretText holds its value.
  std::vector<std::string> addresses;  ///< As host[:port]; never empty.
  bool tls = false;
  std::string version;  ///< Changes with any secret or file. It contains them: never log it.
};

}  // namespace outrider
