// An amqp:// or amqps:// URI, read as RabbitMQ's Java client reads it. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// Returns the URI's parts under the Java client's property names: username, password, host, port,
/// virtual.host, ssl.enabled, connection.heartbeat, connection.timeout. Returns nothing for an
/// invalid URI.
std::optional<std::map<std::string, std::string>> read_amqp_uri(std::string_view uri);

}  // namespace outrider
