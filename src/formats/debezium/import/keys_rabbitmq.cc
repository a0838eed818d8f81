// Imports the settings of Debezium Server's RabbitMQ sink (RabbitMqStreamChangeConsumer), which
// passes its "connection.*" keys to the Java client's ConnectionFactoryConfigurator.
#include <cstdint>

#include "base/parse_number.h"
#include "formats/debezium/import/import_sink.h"
#include "formats/debezium/import/syntax/amqp_uri.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

std::optional<std::string> rabbit_value(const ImportDraft& draft, const std::string& name) {
  return find_property(draft.values, std::string(kRabbitMqPrefix) + name);
}

std::optional<std::string> uri_value(const ImportDraft& draft, const std::string& name) {
  const auto parts = read_amqp_uri(rabbit_value(draft, "connection.uri").value_or(""));
  return parts ? find_property(*parts, name) : std::nullopt;
}

/// Returns the setting "connection.<name>", falling back to the matching component of
/// connection.uri, and then to an empty string.
std::string connection_value(const ImportDraft& draft, const std::string& name) {
  return rabbit_value(draft, "connection." + name).value_or(uri_value(draft, name).value_or(""));
}

bool names_store(const ImportDraft& draft) {
  return !connection_value(draft, "ssl.trust.store").empty() ||
         !connection_value(draft, "ssl.key.store").empty();
}

bool uses_tls(const ImportDraft& draft) {
  const std::string enabled = connection_value(draft, "ssl.enabled");
  return (enabled.empty() ? names_store(draft) : is_true(enabled)) ||
         uri_value(draft, "ssl.enabled");
}

/// Escapes "${" in an already expanded value, so that the relay does not expand it again.
NativeYaml::Secret as_literal(const std::string& value) {
  const std::string text = replace_all(value, "${", "$${");
  return {text, text};
}

KeyVerdict take_key_source(ImportDraft& /*draft*/, const std::string& value) {
  if (value == "static" || value == "topic" || value == "key") return {};
  return {kRejected, "is none of static, topic, key; Debezium Server then sends no routing key"};
}

KeyVerdict take_routing_key(ImportDraft& draft, const std::string& value) {
  if (rabbit_value(draft, "routingKey.source").value_or("static") != "static") {
    return {kIgnored, "routingKey.source is not static"};
  }
  return refuse_placeholders(draft, value);
}

KeyVerdict take_key_from_topic(ImportDraft& draft, const std::string& value) {
  if (!is_true(value) || rabbit_value(draft, "routingKey.source") == "topic") {
    return {kIgnored, "routingKey.source decides"};
  }
  return {kRejected, {}};
}

KeyVerdict take_queue_creation(ImportDraft& /*draft*/, const std::string& value) {
  return is_true(value) ? KeyVerdict{kIgnored, {}, true} : KeyVerdict{kIgnored, "is off"};
}

KeyVerdict take_delivery_mode(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, value != "2"};
}

KeyVerdict take_rabbit_timeout(ImportDraft& draft, const std::string& value, const char* option,
                               const char* key) {
  if (value == "0") return {kIgnored, "0 is no limit; " + std::string(option) + " is one"};
  return draft.set_number(option, value, key, kMapped);
}

KeyVerdict take_ack_timeout(ImportDraft& draft, const std::string& value) {
  return take_rabbit_timeout(draft, value, "rabbitmq.confirm_timeout_ms", "ackTimeout");
}

KeyVerdict take_connect_timeout(ImportDraft& draft, const std::string& value) {
  return take_rabbit_timeout(draft, value, "rabbitmq.connect_timeout_ms", "connection.timeout");
}

KeyVerdict take_amqp_heartbeat(ImportDraft& draft, const std::string& value) {
  const std::optional<std::uint16_t> seconds = parse_number<std::uint16_t>(value);
  if (!seconds) return {kRejected, "is not a number of seconds from 0 to 65535"};
  return draft.set_number("rabbitmq.heartbeat_ms", std::to_string(*seconds * 1000),
                          "connection.heartbeat", kMapped);
}

KeyVerdict take_amqp_port(ImportDraft& /*draft*/, const std::string& value) {
  if (parse_number<std::uint16_t>(value).value_or(0) != 0) return {};
  return {kRejected, "is no port from 1 to 65535"};
}

KeyVerdict take_amqp_uri(ImportDraft& draft, const std::string& value) {
  if (!read_amqp_uri(value)) {
    return {kRejected,
            "is not a URI like amqp://user:password@host:port/vhost; write other characters than "
            "letters and digits in its parts as %XX"};
  }
  for (const auto& [name, take] :
       {std::pair{"port", &take_amqp_port}, std::pair{"connection.heartbeat", &take_amqp_heartbeat},
        std::pair{"connection.timeout", &take_connect_timeout}}) {
    const std::optional<std::string> part = uri_value(draft, name);
    if (!part || rabbit_value(draft, std::string("connection.") + name)) continue;
    if (const KeyVerdict verdict = take(draft, *part); verdict.bin == kRejected) {
      return {kRejected, std::string("its ") + name + " " + verdict.note};
    }
  }
  return {};
}

constexpr const char* kTlsIsOff = "TLS is off";

KeyVerdict take_pem_store(ImportDraft& draft, const std::string& value, const std::string& key,
                          std::initializer_list<const char*> options) {
  if (!uses_tls(draft)) return {kIgnored, kTlsIsOff};
  if (!is_word(connection_value(draft, key + ".type"), "pem")) {
    return {kRejected,
            "only PEM is read; convert the store with keytool and openssl, name the PEM "
            "file, and set connection." +
                key + ".type to PEM"};
  }
  for (const char* option : options) draft.yaml.set_text(option, value, "connection." + key);
  return {};
}

KeyVerdict take_trust_store(ImportDraft& draft, const std::string& value) {
  return take_pem_store(draft, value, "ssl.trust.store", {"rabbitmq.ca_file"});
}

KeyVerdict take_key_store(ImportDraft& draft, const std::string& value) {
  return take_pem_store(draft, value, "ssl.key.store",
                        {"rabbitmq.certificate_file", "rabbitmq.key_file"});
}

KeyVerdict take_key_store_password(ImportDraft& draft, const std::string& value) {
  if (!uses_tls(draft)) return {kIgnored, kTlsIsOff};
  if (!rabbit_value(draft, "connection.ssl.key.store")) return {kIgnored, "there is no key store"};
  const Result<NativeYaml::Secret> secret = import_secret("rabbitmq.key_password", value);
  if (!secret) return {kRejected, secret.error().message + "; " + secret.error().hint};
  draft.yaml.set_secret("rabbitmq.key_password", *secret, "connection.ssl.key.store.password");
  return {};
}

constexpr std::string_view kReconnects = "a lost connection is always made again";
constexpr std::string_view kJavaClient = "is for the Java client";

constexpr KeyRule kRabbitMqKeys[] = {
    custom_key("exchange", kHonoured, "rabbitmq.exchange; without it, the topic",
               refuse_placeholders),
    custom_key("routingKey", kHonoured, "rabbitmq.routing_key; without it, none", take_routing_key),
    custom_key("routingKey.source", kHonoured, "rabbitmq.routing_key: static, topic or key",
               take_key_source),
    custom_key("routingKeyFromTopicName", kRejected,
               "true makes the topic the routing key up to Debezium Server 3.5, and does nothing "
               "in 3.6; write routingKey.source=topic, or remove it",
               take_key_from_topic),
    custom_key("autoCreateRoutingKey", kIgnored,
               "no queue is declared; one for a new routing key has to be made and bound first",
               take_queue_creation),
    ignored_key("routingKeyDurable", "no queue is declared"),
    custom_key("deliveryMode", kIgnored, "messages are always persistent", take_delivery_mode),
    custom_key("ackTimeout", kMapped, "rabbitmq.confirm_timeout_ms", take_ack_timeout),
    {.key = "null.value", .bin = kHonoured, .note = "rabbitmq.null_body; without it, default"},
    custom_key("connection.uri", kHonoured, "its parts, where they have no key of their own",
               take_amqp_uri),
    {.key = "connection.host", .bin = kHonoured, .note = "rabbitmq.hosts"},
    custom_key("connection.port", kHonoured, "rabbitmq.hosts", take_amqp_port),
    {.key = "connection.virtual.host", .bin = kHonoured, .note = "rabbitmq.vhost"},
    {.key = "connection.username", .bin = kHonoured, .note = "rabbitmq.username"},
    hidden_key(secret_key("connection.password", kHonoured, "rabbitmq.password")),
    custom_key("connection.connection.heartbeat", kMapped, "rabbitmq.heartbeat_ms",
               take_amqp_heartbeat),
    custom_key("connection.connection.timeout", kMapped, "rabbitmq.connect_timeout_ms",
               take_connect_timeout),
    ignored_key("connection.handshake.timeout", "rabbitmq.connect_timeout_ms includes the login"),
    ignored_key("connection.shutdown.timeout", "use limits.shutdown_timeout_ms"),
    ignored_key("connection.connection.channel.max", "is agreed with the broker"),
    ignored_key("connection.connection.frame.max", "is agreed with the broker"),
    ignored_key("connection.connection.recovery.*", kReconnects),
    ignored_key("connection.topology.recovery.enabled", "nothing is declared"),
    ignored_key("connection.client.properties.*", "the relay names its connection itself"),
    ignored_key("connection.channel.*", kJavaClient),
    ignored_key("connection.use.nio", kJavaClient),
    ignored_key("connection.nio.*", kJavaClient),
    {.key = "connection.ssl.enabled", .bin = kHonoured, .note = "rabbitmq.tls"},
    {.key = "connection.ssl.validate.server.certificate",
     .bin = kMapped,
     .note = "rabbitmq.tls_verify, with the host name; off only if this is false and no store is "
             "named"},
    {.key = "connection.ssl.verify.hostname",
     .bin = kMapped,
     .note = "rabbitmq.tls_verify, which includes the certificate"},
    custom_key("connection.ssl.trust.store", kMapped,
               "rabbitmq.ca_file; PEM, others have to be converted", take_trust_store),
    custom_key("connection.ssl.key.store", kMapped,
               "rabbitmq.certificate_file and key_file; PEM, others have to be converted",
               take_key_store),
    {.key = "connection.ssl.trust.store.type", .bin = kHonoured, .note = "has to be PEM"},
    {.key = "connection.ssl.key.store.type", .bin = kHonoured, .note = "has to be PEM"},
    {.key = "connection.ssl.key.store.password",
     .bin = kMapped,
     .note = "rabbitmq.key_password",
     .form = KeyForm::secret,
     .take = take_key_store_password},
    ignored_key("connection.ssl.trust.store.password", "a PEM file has none"),
    ignored_key("connection.ssl.trust.store.algorithm", kJavaClient),
    ignored_key("connection.ssl.key.store.algorithm", kJavaClient),
    custom_key("connection.ssl.algorithm", kIgnored, "is for Java's TLS; OpenSSL's defaults apply",
               warn_of_key),
    custom_key("*", kIgnored, "is not a key that Debezium Server's sink reads", warn_of_key),
};

void finish_rabbit_login(ImportDraft& draft) {
  std::string host = connection_value(draft, "host");
  if (host.empty()) host = "localhost";
  if (host.find(':') != std::string::npos && !host.starts_with('[')) host = "[" + host + "]";
  if (const std::string port = connection_value(draft, "port"); !port.empty()) host += ":" + port;
  draft.yaml.set_secret("rabbitmq.hosts", as_literal(host), "connection.host and port");
  if (const std::string vhost = connection_value(draft, "virtual.host"); !vhost.empty()) {
    draft.yaml.set_text("rabbitmq.vhost", vhost, "connection.virtual.host");
  }
  if (const std::string user = connection_value(draft, "username"); !user.empty()) {
    draft.yaml.set_secret("rabbitmq.username", as_literal(user), "connection.username");
  }
  const std::optional<std::string> password = uri_value(draft, "password");
  if (password && !rabbit_value(draft, "connection.password")) {
    draft.yaml.set_secret("rabbitmq.password",
                          {as_literal(*password).raw, "${env:RABBITMQ_PASSWORD}"},
                          "connection.uri");
  }
}

void finish_rabbit_tls(ImportDraft& draft) {
  if (!uses_tls(draft)) return;
  draft.yaml.set_plain("rabbitmq.tls", "true", "connection.ssl.enabled, a store, or amqps");
  const bool checks_name = is_true(connection_value(draft, "ssl.verify.hostname"));
  // Debezium Server trusts every certificate by default, which only a written `false` does here.
  const std::string validates = connection_value(draft, "ssl.validate.server.certificate");
  const bool verifies =
      checks_name || validates.empty() || is_true(validates) || names_store(draft);
  draft.yaml.set_plain("rabbitmq.tls_verify", verifies ? "true" : "false", "connection.ssl.*");
  if (verifies && !checks_name) {
    draft.notices.emplace_back(
        "RabbitMQ's certificate has to be trusted and to name its host, which Debezium Server may "
        "not have checked");
  }
}

}  // namespace

std::span<const KeyRule> rabbitmq_keys() { return kRabbitMqKeys; }

void finish_rabbitmq(ImportDraft& draft) {
  finish_rabbit_login(draft);
  finish_rabbit_tls(draft);
  const std::string exchange = rabbit_value(draft, "exchange").value_or("");
  draft.yaml.set_text("rabbitmq.exchange", exchange.empty() ? "${topic}" : exchange, "exchange");
  const std::string source = rabbit_value(draft, "routingKey.source").value_or("static");
  draft.yaml.set_text(
      "rabbitmq.routing_key",
      source == "static" ? rabbit_value(draft, "routingKey").value_or("") : "${" + source + "}",
      "routingKey and its source");
  draft.yaml.set_text("rabbitmq.key_header", "", "Debezium Server sends none");
  draft.yaml.set_text("rabbitmq.null_body", rabbit_value(draft, "null.value").value_or("default"),
                      "null.value");
  draft.notices.emplace_back(
      "RabbitMQ gets the events of each key in order, not those of different keys, and a message "
      "that no queue takes waits for one, where Debezium Server dropped it");
}

}  // namespace outrider
