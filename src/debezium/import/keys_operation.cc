// Errors, limits, topics: how a connector is run, and the producer under it.
#include <algorithm>

#include "debezium/import/connector_keys.h"
#include "outrider/base/parse_number.h"

namespace outrider {
namespace {

constexpr KeyForm kNumber = KeyForm::number;
constexpr KeyForm kSecret = KeyForm::secret;
constexpr KeyForm kClient = KeyForm::client;

constexpr std::string_view kConfirmed = "positions are confirmed within milliseconds";
constexpr std::string_view kSlotKnows = "the slot knows where to go on";
constexpr std::string_view kByLog = "the log, /status and /metrics tell it";
constexpr std::string_view kBuiltIn = "is how the relay always produces";
constexpr std::string_view kLimits =
    "limits.in_flight_bytes_max and in_flight_records_max bound it";

KeyVerdict take_tolerance(ImportDraft& draft, const std::string& value) {
  const bool all = value == "all";
  draft.yaml.set_text("dead_letters.on_poison", all ? "dead_letter" : "stop", "errors.tolerance");
  if (!all) {
    return {kMapped, "dead_letters.on_poison: stop"};
  }
  return {kMapped, "dead_letters.on_poison: dead_letter; what Debezium skips is kept there"};
}

KeyVerdict take_exactly_once(ImportDraft& draft, const std::string& value) {
  if (value != "required") {
    return {kIgnored, "only required asks for a guarantee"};
  }
  draft.yaml.set_text("delivery.guarantee", "exactly_once", "exactly.once.support");
  return {kMapped, "delivery.guarantee: exactly_once"};
}

bool beats(const ImportDraft& draft) {
  const std::string interval = draft.value_of("heartbeat.interval.ms", "0");
  return interval != "0";
}

// Its records tell of the connector and of no event, and their bytes depend on Debezium's version.
KeyVerdict take_heartbeat(ImportDraft& draft, const std::string& value) {
  if (!beats(draft)) {
    return {KeyBin::ignored, "is off"};
  }
  if (draft.value_of("heartbeat.action.query").empty()) {
    return {KeyBin::ignored,
            "no record goes to the heartbeat topic, and positions are confirmed without it; for "
            "readers that want a sign of life set source.heartbeat_sql",
            true};
  }
  draft.yaml.set_plain("source.heartbeat_interval_ms", value, "heartbeat.interval.ms");
  return {KeyBin::mapped, {}, true};
}

KeyVerdict take_heartbeat_query(ImportDraft& draft, const std::string& value) {
  if (!beats(draft)) {
    return {KeyBin::ignored, "heartbeat.interval.ms is 0, so that Debezium does not run it either"};
  }
  draft.yaml.set_text("source.heartbeat_sql", value, "heartbeat.action.query");
  return {};
}

KeyVerdict take_queue_bytes(ImportDraft& draft, const std::string& value) {
  if (value == "0") {
    return {kIgnored, "0 is no limit; limits.in_flight_bytes_max is one"};
  }
  draft.yaml.set_plain("limits.in_flight_bytes_max", value, "max.queue.size.in.bytes");
  return {kMapped, "limits.in_flight_bytes_max"};
}

/// The value of `name="…"` in a JAAS line; a backslash takes the next character.
std::string jaas_option(const std::string& line, const std::string& name) {
  std::size_t at = line.find(name + "=");
  if (at == std::string::npos) {
    return {};
  }
  at += name.size() + 1;
  const bool quoted = at < line.size() && line[at] == '"';
  std::string value;
  for (at += quoted ? 1 : 0; at < line.size(); ++at) {
    if (quoted ? line[at] == '"' : line[at] == ' ' || line[at] == ';') {
      break;
    }
    at += line[at] == '\\' && at + 1 < line.size() ? 1 : 0;
    value += line[at];
  }
  return value;
}

KeyVerdict take_jaas(ImportDraft& draft, const std::string& value) {
  const std::string user = jaas_option(value, "username");
  const std::string password = jaas_option(value, "password");
  if (user.empty() || password.empty()) {
    return {kRejected,
            "has no username and password; for a token set kafka.oauth.token_file, for "
            "Kerberos sasl.kerberos.keytab and sasl.kerberos.principal in "
            "kafka.properties"};
  }
  const Result<NativeYaml::Secret> name = import_secret("kafka.username", user);
  const Result<NativeYaml::Secret> secret = import_secret("kafka.password", password);
  if (!name || !secret) {
    return {kRejected, (name ? secret.error() : name.error()).message};
  }
  draft.yaml.set_entry("kafka.properties", "sasl.username", {name->raw, name->raw},
                       "sasl.jaas.config");
  draft.yaml.set_entry("kafka.properties", "sasl.password", *secret, "sasl.jaas.config");
  return {kMapped, "sasl.username and sasl.password in kafka.properties"};
}

KeyVerdict take_store_type(ImportDraft& /*draft*/, const std::string& value) {
  return value == "PEM" ? KeyVerdict{kHonoured, {}}
                        : KeyVerdict{kRejected,
                                     "only PEM is read; convert the store with keytool "
                                     "and openssl, and name the PEM file"};
}

// Java's PEM store has key and certificates in one file.
KeyVerdict take_keystore(ImportDraft& draft, const std::string& value) {
  for (const char* name : {"ssl.certificate.location", "ssl.key.location"}) {
    draft.yaml.set_entry("kafka.properties", name, {value, value}, "ssl.keystore.location");
  }
  return {kMapped, {}};
}

KeyVerdict take_endpoint_check(ImportDraft& draft, const std::string& value) {
  const std::string word = value.empty() ? "none" : value;
  draft.yaml.set_entry("kafka.properties", "ssl.endpoint.identification.algorithm", {word, word},
                       "ssl.endpoint.identification.algorithm");
  return {};
}

KeyVerdict take_partitioner(ImportDraft& /*draft*/, const std::string& value) {
  if (value.empty() || value.ends_with(".DefaultPartitioner")) {
    return {};
  }
  return {kRejected, "is Java code; keys go to the partition that Java's own partitioner chooses"};
}

KeyVerdict take_requests(ImportDraft& draft, const std::string& value) {
  const std::string kept = std::to_string(std::clamp(parse_number<int>(value).value_or(5), 1, 5));
  draft.yaml.set_entry("kafka.properties", "max.in.flight.requests.per.connection", {kept, kept},
                       "max.in.flight.requests.per.connection");
  return kept == value ? KeyVerdict{} : KeyVerdict{kMapped, "5, the most that keeps the order"};
}

constexpr KeyRule kOperationKeys[] = {
    {.key = "bootstrap.servers",
     .bin = kHonoured,
     .form = kSecret,
     .to = "kafka.bootstrap_servers"},
    {.key = "tasks.max", .bin = kIgnored, .note = "a slot has one reader, there as here"},
    {.key = "errors.tolerance",
     .bin = kMapped,
     .note = "dead_letters.on_poison: none becomes stop, all becomes dead_letter",
     .standard = "none",
     .take = take_tolerance},
    {.key = "errors.deadletterqueue.topic.name",
     .bin = kHonoured,
     .form = KeyForm::text,
     .to = "dead_letters.topic"},
    {.key = "errors.deadletterqueue.*",
     .bin = kIgnored,
     .note = "a dead letter says what went wrong by itself"},
    {.key = "errors.log.*",
     .bin = kIgnored,
     .note = "a refused row is always logged, its payload never"},
    {.key = "event.processing.failure.handling.mode",
     .bin = kIgnored,
     .note = "errors.tolerance decides"},
    {.key = "event.converting.failure.handling.mode",
     .bin = kIgnored,
     .note = "errors.tolerance decides"},
    {.key = "exactly.once.support",
     .bin = kMapped,
     .note = "delivery.guarantee: exactly_once, if required",
     .take = take_exactly_once},
    {.key = "transaction.boundary*",
     .bin = kIgnored,
     .note = "delivery.transaction_ms bounds a Kafka transaction"},
    {.key = "topic.creation.default.partitions",
     .bin = kHonoured,
     .form = kNumber,
     .to = "kafka.topics.partitions"},
    {.key = "topic.creation.default.replication.factor",
     .bin = kHonoured,
     .form = kNumber,
     .to = "kafka.topics.replication_factor"},
    {.key = "topic.creation.default.*",
     .bin = kHonoured,
     .note = "kafka.topics.config",
     .form = KeyForm::topic},
    {.key = "topic.creation.*",
     .bin = kIgnored,
     .note = "there is one rule for all topics; create those that differ yourself"},
    {.key = "max.queue.size",
     .bin = kMapped,
     .form = kNumber,
     .to = "limits.in_flight_records_max"},
    {.key = "max.queue.size.in.bytes",
     .bin = kMapped,
     .note = "limits.in_flight_bytes_max",
     .take = take_queue_bytes},
    {.key = "max.batch.size", .bin = kIgnored, .note = "a row is sent as soon as it is read"},
    {.key = "poll.*", .bin = kIgnored, .note = "a row is sent as soon as it is read"},
    {.key = "query.fetch.size", .bin = kIgnored, .note = "rows come by the stream"},
    {.key = "queue.provider.type", .bin = kIgnored, .note = "there is no queue to keep"},
    {.key = "offset.flush.*", .bin = kIgnored, .note = kConfirmed},
    {.key = "offset.*", .bin = kIgnored, .note = kSlotKnows},
    {.key = "offsets.storage.topic", .bin = kIgnored, .note = kSlotKnows},
    {.key = "heartbeat.action.query",
     .bin = kHonoured,
     .note = "source.heartbeat_sql",
     .take = take_heartbeat_query},
    {.key = "heartbeat.interval.ms",
     .bin = kMapped,
     .note = "source.heartbeat_interval_ms, for heartbeat.action.query; no record goes to the "
             "heartbeat topic",
     .take = take_heartbeat},
    {.key = "topic.heartbeat.*",
     .bin = kIgnored,
     .note = "nothing is written there; positions are confirmed without it"},
    {.key = "signal.*", .bin = kIgnored, .note = "no row of a signal table is looked at"},
    {.key = "incremental.snapshot.*", .bin = kIgnored, .note = "no signal asks for one"},
    {.key = "notification.*", .bin = kIgnored, .note = kByLog},
    {.key = "statistics.metrics.enabled", .bin = kIgnored, .note = kByLog},
    {.key = "advanced.metrics.enable", .bin = kIgnored, .note = kByLog},
    {.key = "custom.metric.tags",
     .bin = kIgnored,
     .note = "Prometheus adds labels where it scrapes"},
    {.key = "custom.sanitize.pattern", .bin = kIgnored, .note = "secrets are never shown"},
    {.key = "executor.shutdown.timeout.ms",
     .bin = kIgnored,
     .note = "limits.shutdown_timeout_ms is its like"},
    {.key = "openlineage.*", .bin = kIgnored, .note = "no lineage is reported"},
    {.key = "internal.*", .bin = kIgnored, .note = "is Debezium's own affair"},
    {.key = "driver.*", .bin = kIgnored, .note = "is for Java's driver"},
    {.key = "debezium.*", .bin = kIgnored, .note = "is for Debezium Server itself"},
    {.key = "quarkus.*", .bin = kIgnored, .note = "is for Debezium Server itself"},
};

constexpr KeyRule kProducerKeys[] = {
    {.key = "acks", .bin = kIgnored, .note = kBuiltIn},
    {.key = "enable.idempotence", .bin = kIgnored, .note = kBuiltIn},
    {.key = "retries", .bin = kIgnored, .note = "a record is sent again until the broker decides"},
    {.key = "delivery.timeout.ms",
     .bin = kIgnored,
     .note = "a record is sent again until the broker decides"},
    {.key = "max.block.ms", .bin = kIgnored, .note = "a full queue pauses the reading"},
    {.key = "buffer.memory", .bin = kIgnored, .note = kLimits},
    {.key = "transactional.id", .bin = kIgnored, .note = "it is made from the slot's name"},
    {.key = "transaction.timeout.ms",
     .bin = kMapped,
     .form = kNumber,
     .to = "delivery.transaction_timeout_ms"},
    {.key = "key.serializer", .bin = kIgnored, .note = "converters make the bytes"},
    {.key = "value.serializer", .bin = kIgnored, .note = "converters make the bytes"},
    {.key = "partitioner.class",
     .bin = kHonoured,
     .note = "keys go where Java's own partitioner puts them; another one is refused",
     .take = take_partitioner},
    {.key = "partitioner.*", .bin = kIgnored, .note = "is about records without a key"},
    {.key = "interceptor.classes", .bin = kRejected, .note = "is Java code"},
    {.key = "metric*", .bin = kIgnored, .note = kByLog},
    {.key = "max.in.flight.requests.per.connection",
     .bin = kHonoured,
     .note = "1 to 5, which keeps the order",
     .take = take_requests},
    {.key = "max.request.size", .bin = kMapped, .form = kClient, .to = "message.max.bytes"},
    {.key = "compression.type", .bin = kMapped, .form = kClient, .to = "compression.codec"},
    {.key = "metadata.max.age.ms", .bin = kMapped, .form = kClient, .to = "metadata.max.age.ms"},
    {.key = "send.buffer.bytes", .bin = kMapped, .form = kClient, .to = "socket.send.buffer.bytes"},
    {.key = "receive.buffer.bytes",
     .bin = kMapped,
     .form = kClient,
     .to = "socket.receive.buffer.bytes"},
    {.key = "batch.size", .bin = kHonoured, .form = kClient, .to = "batch.size"},
    {.key = "linger.ms", .bin = kHonoured, .form = kClient, .to = "linger.ms"},
    {.key = "client.id", .bin = kHonoured, .form = kClient, .to = "client.id"},
    {.key = "client.dns.lookup", .bin = kHonoured, .form = kClient, .to = "client.dns.lookup"},
    {.key = "request.timeout.ms", .bin = kHonoured, .form = kClient, .to = "request.timeout.ms"},
    {.key = "retry.backoff.ms", .bin = kHonoured, .form = kClient, .to = "retry.backoff.ms"},
    {.key = "reconnect.backoff.ms",
     .bin = kHonoured,
     .form = kClient,
     .to = "reconnect.backoff.ms"},
    {.key = "reconnect.backoff.max.ms",
     .bin = kHonoured,
     .form = kClient,
     .to = "reconnect.backoff.max.ms"},
    {.key = "connections.max.idle.ms",
     .bin = kHonoured,
     .form = kClient,
     .to = "connections.max.idle.ms"},
    {.key = "security.protocol", .bin = kHonoured, .form = kClient, .to = "security.protocol"},
    {.key = "sasl.mechanism", .bin = kHonoured, .form = kClient, .to = "sasl.mechanism"},
    {.key = "sasl.jaas.config",
     .bin = kMapped,
     .note = "sasl.username and sasl.password in kafka.properties",
     .form = kSecret,
     .take = take_jaas},
    {.key = "sasl.kerberos.service.name",
     .bin = kHonoured,
     .form = kClient,
     .to = "sasl.kerberos.service.name"},
    {.key = "sasl.*",
     .bin = kRejected,
     .note = "is for a login in Java; see kafka.oauth for tokens"},
    {.key = "ssl.truststore.location", .bin = kMapped, .form = kClient, .to = "ssl.ca.location"},
    {.key = "ssl.truststore.certificates", .bin = kMapped, .form = kClient, .to = "ssl.ca.pem"},
    {.key = "ssl.truststore.type",
     .bin = kHonoured,
     .note = "PEM; others have to be converted",
     .take = take_store_type},
    {.key = "ssl.truststore.password", .bin = kIgnored, .note = "a PEM file has none"},
    {.key = "ssl.keystore.location",
     .bin = kMapped,
     .note = "ssl.certificate.location and ssl.key.location in kafka.properties",
     .take = take_keystore},
    {.key = "ssl.keystore.certificate.chain",
     .bin = kMapped,
     .form = kClient,
     .to = "ssl.certificate.pem"},
    {.key = "ssl.keystore.key",
     .bin = kMapped,
     .form = kClient,
     .to = "ssl.key.pem",
     .hidden = true},
    {.key = "ssl.keystore.type",
     .bin = kHonoured,
     .note = "PEM; others have to be converted",
     .take = take_store_type},
    {.key = "ssl.keystore.password", .bin = kIgnored, .note = "a PEM file has none"},
    {.key = "ssl.key.password",
     .bin = kHonoured,
     .form = kClient,
     .to = "ssl.key.password",
     .hidden = true},
    {.key = "ssl.cipher.suites", .bin = kHonoured, .form = kClient, .to = "ssl.cipher.suites"},
    {.key = "ssl.endpoint.identification.algorithm",
     .bin = kHonoured,
     .note = "kafka.properties; empty becomes none",
     .take = take_endpoint_check},
    {.key = "ssl.*", .bin = kIgnored, .note = "is for Java's TLS"},
};

}  // namespace

std::span<const KeyRule> operation_keys() { return kOperationKeys; }
std::span<const KeyRule> producer_keys() { return kProducerKeys; }

}  // namespace outrider
