// The settings and capabilities of the NATS JetStream sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <string>

#include "config/secret_text.h"
#include "config/sink_info.h"

namespace outrider {

struct NatsConfig {
  static constexpr SinkWords kWords{.section = "nats", .name = "NATS", .destinations = "streams"};
  static constexpr SinkCapabilities kCapabilities{.deduplicates = true};

  SecretText servers;  ///< A comma-separated list of [nats:// or tls://]host[:port].
  SecretText username;
  SecretText password;
  SecretText token;
  SecretText nkey;
  SecretText jwt;
  SecretText seed;  ///< Signs the server's nonce, for `nkey` or `jwt`.
  std::string credentials_file;
  std::string ca_file;
  std::string certificate_file;
  std::string key_file;
  std::string domain;  ///< The streams' JetStream domain; if empty, that of the server.
  std::string inbox_prefix = "_INBOX";
  std::string key_header = "key";  ///< If empty, the key is not sent.
  std::string id_header;           ///< If empty, Nats-Msg-Id is always our own id.
  bool tombstones = true;
  std::int64_t in_flight_max = 1'024;
  std::int64_t timeout_ms = 5'000;
};

}  // namespace outrider
