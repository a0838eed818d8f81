// RabbitAccess: the settings for a connection to RabbitMQ, with their secrets resolved.
//
// Plain data, made anew for each connection so that a rotated secret is picked up. Errors:
// `configuration`, without the value at fault.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

using RabbitSecrets = std::function<Result<std::string>(const SecretText&)>;

struct AmqpLogin {
  std::string vhost;
  std::string username;
  std::string password;
  std::string connection_name;     ///< Shown in the broker's connection list.
  std::chrono::seconds heartbeat;  ///< Zero disables heartbeats.
  bool has_certificate = false;    ///< The TLS connection presents a client certificate.
};

struct RabbitAccess {
  RabbitMqConfig config;
  std::vector<std::string> addresses;  ///< host:port; at least one.
  std::string key_password;
  AmqpLogin login;
  /// Differs once a secret, a host or a TLS file has changed. It holds secrets: only compare it.
  std::string version;
};

/// Parses rabbitmq.hosts into host:port addresses.
Result<std::vector<std::string>> rabbit_addresses(std::string_view hosts, bool tls);

Result<RabbitAccess> rabbit_access(const PipelineConfig& pipeline, const RabbitSecrets& resolve);

/// Prefixes a socket or connection error with the broker's address.
Error at_rabbit_address(const std::string& address, Error error);

}  // namespace outrider
