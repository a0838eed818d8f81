// The settings and capabilities of the RabbitMQ sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <string>

#include "config/secret_text.h"
#include "config/sink_info.h"

namespace outrider {

struct RabbitMqConfig {
  static constexpr SinkWords kWords{.section = "rabbitmq", .name = "RabbitMQ"};
  static constexpr SinkCapabilities kCapabilities{};

  SecretText hosts;  ///< A comma-separated list of host[:port].
  std::string vhost = "/";
  SecretText username{"guest"};
  SecretText password{"guest"};
  // The exchange and the routing key may contain ${topic}, ${key} and ${header:NAME}.
  std::string exchange = "${topic}";  ///< An empty name selects the default exchange.
  std::string routing_key = "${topic}";
  /// The header that carries the record's key; if empty, the key is not sent.
  std::string key_header = "key";
  std::string null_body;     ///< The message body for a record with a null value.
  std::string content_type;  ///< If empty, messages have no content_type property.
  bool tls = false;
  bool tls_verify = true;
  std::string ca_file;  ///< If empty, the system's CA certificates are used.
  std::string certificate_file;
  std::string key_file;
  SecretText key_password;
  std::int64_t heartbeat_ms = 10'000;  ///< Zero disables heartbeats.
  std::int64_t connect_timeout_ms = 10'000;
  std::int64_t confirm_timeout_ms = 30'000;
};

}  // namespace outrider
