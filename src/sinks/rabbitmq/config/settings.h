// The settings and capabilities of the RabbitMQ sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <string>

#include "outrider/config/secret_text.h"
#include "outrider/config/sink_info.h"

namespace outrider {

struct RabbitMqConfig {
  static constexpr SinkWords kWords{.section = "rabbitmq", .name = "RabbitMQ"};
  static constexpr SinkCapabilities kCapabilities{};

  SecretText hosts;  ///< host[:port], several with commas.
  std::string vhost = "/";
  SecretText username{"guest"};
  SecretText password{"guest"};
  // These two may name ${topic}, ${key} and ${header:NAME}.
  std::string exchange = "${topic}";  ///< Empty: the default exchange.
  std::string routing_key = "${topic}";
  std::string key_header = "key";  ///< Empty: the key is not sent.
  std::string null_body;           ///< Of a record without a value.
  std::string content_type;        ///< Empty: none.
  bool tls = false;
  bool tls_verify = true;
  std::string ca_file;  ///< Empty: the host's authorities.
  std::string certificate_file;
  std::string key_file;
  SecretText key_password;
  std::int64_t heartbeat_ms = 10'000;  ///< 0: none.
  std::int64_t connect_timeout_ms = 10'000;
  std::int64_t confirm_timeout_ms = 30'000;
};

}  // namespace outrider
