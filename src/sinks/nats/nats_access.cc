#include "sinks/nats/nats_access.h"

#include "base/text.h"
#include "config/secrets.h"
#include "sinks/nats/nats_message.h"

namespace outrider {

Result<NatsAccess> NatsAccess::of(const NatsConfig& config) {
  const int signers = int{!config.nkey.empty()} + int{!config.jwt.empty()};
  if (signers + int{!config.credentials_file.empty()} > 1 ||
      (signers == 0) != config.seed.empty() ||
      (config.username.empty() && !config.password.empty()) ||
      (config.certificate_file.empty() && !config.key_file.empty())) {
    return fail(
        ErrorKind::configuration, "the login in the section nats is incomplete or ambiguous",
        "password needs username, key_file needs certificate_file, and seed goes with either "
        "nkey or jwt, in place of credentials_file");
  }
  NatsAccess access{config, {}, !config.ca_file.empty() || !config.certificate_file.empty(), {}};
  NatsConfig& own = access.config;
  for (SecretText* secret :
       {&own.servers, &own.username, &own.password, &own.token, &own.nkey, &own.jwt, &own.seed}) {
    OUTRIDER_TRY(secret->raw, resolve_secret(*secret));
    access.version.append(secret->raw).push_back('\0');
  }
  for (const auto* path :
       {&own.credentials_file, &own.ca_file, &own.certificate_file, &own.key_file}) {
    if (path->empty()) continue;
    OUTRIDER_TRY(const std::string content, read_secret_file(*path));
    // OpenSSL would ask for the password on the terminal.
    if (content.find("ENCRYPTED PRIVATE") != content.npos ||
        content.find("4,ENCRYPTED") != content.npos) {
      return fail(ErrorKind::configuration, "the key in \"" + *path + "\" is encrypted",
                  "decrypt it with openssl pkey: nats.c takes no password");
    }
    access.version += content;
  }
  for (std::string_view server : split_at(own.servers.raw, ',')) {
    server = trim(server, " \t\r\n/");
    const bool tls = server.starts_with("tls://");
    if (tls || server.starts_with("nats://")) server.remove_prefix(server.find('/') + 2);
    if (server.empty() || server.front() == ':' || !is_alnum_or(server, ".-_:[]")) {
      return fail(ErrorKind::configuration, "nats.servers is not a list of servers",
                  "write host, nats://host:port or tls://host:port, several with commas; a login "
                  "goes into nats.username and nats.password, or nats.token");
    }
    access.tls = access.tls || tls;
    access.addresses.emplace_back(server);
  }
  if (!is_nats_subject(own.inbox_prefix)) {
    return fail(ErrorKind::configuration, "nats.inbox_prefix is not a subject", kNatsSubjectHint);
  }
  if (!own.domain.empty() &&
      (!is_nats_subject(own.domain) || own.domain.find('.') != own.domain.npos)) {
    return fail(ErrorKind::configuration, "nats.domain is not the name of a JetStream domain",
                "write the one word that the hub has as jetstream.domain");
  }
  return access;
}

}  // namespace outrider
