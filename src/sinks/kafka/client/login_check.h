// Login check: whether kafka.properties hold all that their SASL mechanism needs.
//
// librdkafka finds that out only when a client is made, which may start to fetch a token or run
// kinit; so the rules are here, for check-config and run alike. Pure. Errors are `configuration`
// and name properties, never their values. Thread: any.
#pragma once

#include <map>
#include <string>

#include "outrider/base/result.h"

namespace outrider {

/// Stands for a secret that is not on this machine: the property is set, to anything.
inline constexpr char kUnknownProperty[] = "${}";

Result<> check_kafka_login(const std::map<std::string, std::string>& properties);

}  // namespace outrider
