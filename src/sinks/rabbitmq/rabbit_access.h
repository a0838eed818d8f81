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
  std::string connection_name;     ///< As the broker lists it.
  std::chrono::seconds heartbeat;  ///< Zero: none.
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

/// Of rabbitmq.hosts, each with its port.
Result<std::vector<std::string>> rabbit_addresses(std::string_view hosts, bool tls);

Result<RabbitAccess> rabbit_access(const PipelineConfig& pipeline, const RabbitSecrets& resolve);

/// An error of a socket or a connection, with the broker's address before it.
Error at_rabbit_address(const std::string& address, Error error);

}  // namespace outrider
