// RabbitAccess: the settings for a connection to RabbitMQ, with their secrets resolved.
//
// The struct is rebuilt for each connection so that a rotated secret is picked up. An invalid
// setting gives a `configuration` error that does not quote the value.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

using RabbitSecrets = std::function<Result<std::string>(const SecretText&)>;

struct AmqpLogin {
  std::string vhost;
  std::string username;
  std::string password;
  std::string connection_name;     ///< The name shown in the broker's connection list.
  std::chrono::seconds heartbeat;  ///< Zero disables heartbeats.
  bool has_certificate = false;    ///< True if the TLS connection presents a client certificate.
};

struct RabbitAccess {
  RabbitMqConfig config;
  std::vector<std::string> addresses;  ///< The brokers as host:port; never empty.
  std::string key_password;
  AmqpLogin login;
  /// A fingerprint that changes with any secret, host or TLS file. It contains secrets: never log
  /// it.
  std::string version;
};

/// Parses rabbitmq.hosts into host:port addresses.
Result<std::vector<std::string>> rabbit_addresses(std::string_view hosts, bool tls);

Result<RabbitAccess> rabbit_access(const PipelineConfig& pipeline, const RabbitSecrets& resolve);

/// Prefixes a socket or connection error with the broker's address.
Error at_rabbit_address(const std::string& address, Error error);

}  // namespace outrider
