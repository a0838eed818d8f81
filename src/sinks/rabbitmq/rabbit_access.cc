#include "sinks/rabbitmq/rabbit_access.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <cstdint>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {
namespace {

std::optional<std::string> with_port(std::string_view text, bool tls) {
  const bool bracketed = text.starts_with('[');
  const std::string_view host = text.substr(0, bracketed ? text.find(']') + 1 : text.find(':'));
  const bool valid = bracketed
                         ? host.size() > 2 && is_alnum_or(host.substr(1, host.size() - 2), ":.")
                         : !host.empty() && is_alnum_or(host, ".-_");
  if (!valid) return std::nullopt;
  text.remove_prefix(host.size());
  if (text.empty()) return std::string(host) + (tls ? ":5671" : ":5672");
  const std::uint16_t port = parse_number<std::uint16_t>(text.substr(1)).value_or(0);
  if (text.front() != ':' || port == 0) return std::nullopt;
  return std::string(host) + ":" + std::to_string(port);
}

std::string file_version(const std::string& path) {
  struct stat file = {};
  if (path.empty() || ::stat(path.c_str(), &file) != 0) return {};
  return fmt::format("{} {} {}.{}", file.st_ino, file.st_size, file.st_mtim.tv_sec,
                     file.st_mtim.tv_nsec);
}

}  // namespace

Result<std::vector<std::string>> rabbit_addresses(std::string_view hosts, bool tls) {
  std::vector<std::string> addresses;
  for (const std::string_view part : split_at(hosts, ',')) {
    std::optional<std::string> address = with_port(trim(part, " \t\r\n"), tls);
    if (!address) {
      return fail(ErrorKind::configuration, "rabbitmq.hosts is not a list of hosts",
                  "write host or host:port, several with commas; the parts of an amqp:// URI go "
                  "into hosts, username, password, vhost and tls");
    }
    addresses.push_back(std::move(*address));
  }
  return addresses;
}

Result<RabbitAccess> rabbit_access(const PipelineConfig& pipeline, const RabbitSecrets& resolve) {
  const RabbitMqConfig& config = pipeline.rabbitmq;
  RabbitAccess access = {};
  access.config = config;
  OUTRIDER_TRY(const std::string hosts, resolve(config.hosts));
  OUTRIDER_TRY(access.addresses, rabbit_addresses(hosts, config.tls));
  OUTRIDER_TRY(access.key_password, resolve(config.key_password));
  OUTRIDER_TRY(access.login.username, resolve(config.username));
  OUTRIDER_TRY(access.login.password, resolve(config.password));
  access.login.vhost = config.vhost;
  access.login.connection_name = "outrider " + pipeline.name;
  access.login.heartbeat =
      std::chrono::ceil<std::chrono::seconds>(std::chrono::milliseconds(config.heartbeat_ms));
  access.login.has_certificate = !config.certificate_file.empty();
  for (const std::string& part : {hosts, access.login.username, access.login.password,
                                  access.key_password, file_version(config.certificate_file),
                                  file_version(config.key_file), file_version(config.ca_file)}) {
    access.version.append(part).push_back('\0');
  }
  return access;
}

Error at_rabbit_address(const std::string& address, Error error) {
  error.message = "no connection to RabbitMQ at \"" + address + "\": " + error.message;
  error.cause = error.code == "TLS"                      ? ErrorCause::tls
                : error.kind == ErrorKind::configuration ? ErrorCause::login
                                                         : ErrorCause::unreachable;
  return error;
}

}  // namespace outrider
