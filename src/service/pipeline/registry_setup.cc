#include "service/pipeline/registry_setup.h"

#include <utility>

#include "config/secrets.h"
#include "formats/debezium/debezium_mapper.h"

namespace outrider {

Result<RegistryTransport> connect_registry(
    const SchemaRegistryConfig& config,
    const std::function<Result<std::string>(const SecretText&)>& resolve) {
  RegistryAccess access;
  OUTRIDER_TRY(access.urls, resolve(config.url));
  OUTRIDER_TRY(access.user_info, resolve(config.user_info));
  OUTRIDER_TRY(access.token, resolve(config.token));
  OUTRIDER_TRY(access.key_password, resolve(config.key_password));
  for (const auto& [name, value] : config.headers) {
    OUTRIDER_TRY(access.headers[name], resolve(value));
  }
  access.ca_file = config.ca_file;
  access.certificate_file = config.certificate_file;
  access.key_file = config.key_file;
  access.timeout_ms = config.timeout_ms;
  return make_registry_transport(std::move(access));
}

std::unique_ptr<SchemaRegistry> make_schema_registry(const PipelineConfig& config, bool read_only) {
  SchemaRegistry::Options options;
  options.connect = [own = config.schema_registry] {
    return connect_registry(own, resolve_secret);
  };
  options.read_only = read_only;
  options.waits_for_schemas =
      !read_only && config.dead_letters.on_topic_error == OnTopicError::wait;
  options.latest_ttl = std::chrono::milliseconds(config.schema_registry.latest_ttl_ms);
  return std::make_unique<SchemaRegistry>(std::move(options));
}

Result<> check_registry_use(const PipelineConfig& config) {
  const SchemaRegistryConfig& registry = config.schema_registry;
  const bool frames = registry.framing != Framing::none;
  const bool is_used = frames || needs_schema_registry(config.debezium);
  if (is_used && registry.url.empty()) {
    return fail(ErrorKind::configuration,
                std::string(frames ? "schema_registry.framing" : "AvroConverter") +
                    " needs a schema registry",
                "set schema_registry.url; in a connector's file, the converter's "
                "schema.registry.url");
  }
  if (!is_used && !registry.url.empty()) {
    return fail(ErrorKind::configuration, "schema_registry.url is set, and nothing uses it",
                "set schema_registry.framing, or AvroConverter in debezium.properties");
  }
  if (!registry.user_info.empty() && !registry.token.empty()) {
    return fail(ErrorKind::configuration, "schema_registry has both user_info and token",
                "keep the one that the registry asks for");
  }
  if (frames && registry.framing != Framing::json && !config.outbox.envelope.empty()) {
    return fail(ErrorKind::configuration,
                "outbox.envelope makes the value JSON, and schema_registry.framing says otherwise",
                "move the columns to outbox.headers");
  }
  return {};
}

}  // namespace outrider
