// Sends HTTP requests to a schema registry through libcurl.
//
// The transport blocks, owns its data, and may run on any thread. It tries each URL until one
// returns a status below 500, follows no redirect and uses no proxy. Invalid settings give a
// `configuration` error that omits their value. Replies are limited to kRegistryReplyBytesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/result.h"
#include "formats/registry/registry_protocol.h"

namespace outrider {

inline constexpr std::size_t kRegistryReplyBytesMax = std::size_t{8} << 20U;

/// SchemaRegistryConfig with its secrets resolved.
struct RegistryAccess {
  std::string urls;
  std::string user_info;
  std::string token;
  std::map<std::string, std::string> headers;
  std::string ca_file;
  std::string certificate_file;
  std::string key_file;
  std::string key_password;
  std::int64_t timeout_ms = 10'000;
};

using RegistryTransport = std::function<RegistryReply(const RegistryRequest&)>;

Result<RegistryTransport> make_registry_transport(RegistryAccess access);

}  // namespace outrider
