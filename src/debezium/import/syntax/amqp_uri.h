// An amqp:// or amqps:// URI, read as RabbitMQ's Java client reads it. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// The parts that it has, under the names of that client's properties: username, password, host,
/// port, virtual.host, ssl.enabled, connection.heartbeat, connection.timeout. Nothing if it is no
/// such URI.
std::optional<std::map<std::string, std::string>> read_amqp_uri(std::string_view uri);

}  // namespace outrider
