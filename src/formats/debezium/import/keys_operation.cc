// Errors, limits, topics: how a connector is run, and the producer under it.
#include <algorithm>

#include "base/parse_number.h"
#include "formats/debezium/import/connector_keys.h"
#include "formats/debezium/import/import_login.h"
#include "formats/debezium/import/import_sink.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr KeyForm kSecret = KeyForm::secret;
constexpr KeyForm kClient = KeyForm::client;

constexpr std::string_view kConfirmed = "positions are confirmed within milliseconds";
constexpr std::string_view kSlotKnows = "the slot holds the position";
constexpr std::string_view kByLog = "see the log, /status and /metrics";
constexpr std::string_view kBuiltIn = "is how the relay always produces";
constexpr std::string_view kNoSignals =
    "no signal starts a snapshot; outrider republish sends rows again";
constexpr std::string_view kLimits =
    "limits.in_flight_bytes_max and in_flight_records_max bound it";

KeyVerdict take_tolerance(ImportDraft& draft, const std::string& value) {
  const bool all = is_word(value, "all");
  draft.yaml.set_text("dead_letters.on_poison", all ? "dead_letter" : "stop", "errors.tolerance");
  if (!all && !is_word(value, "none")) {
    return {kIgnored, "is neither none nor all, so a bad row stops the relay", true};
  }
  if (!all) {
    return {kMapped, "dead_letters.on_poison: stop"};
  }
  return {kMapped, "dead_letters.on_poison: dead_letter; what Debezium skips is kept there"};
}

KeyVerdict warn_if_fail(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, is_word(value, "fail")};
}

KeyVerdict warn_unless_fail(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, !is_word(value, "fail")};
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
  return parse_number(interval).value_or(1) > 0;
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
  KeyVerdict verdict =
      draft.set_number("source.heartbeat_interval_ms", value, "heartbeat.interval.ms", kMapped);
  verdict.matters = true;
  return verdict;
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
  return draft.set_number("limits.in_flight_bytes_max", value, "max.queue.size.in.bytes", kMapped);
}

KeyVerdict take_sink_type(ImportDraft& draft, const std::string& value) {
  if (is_word(value, draft.sink)) return {kHonoured, "events go to " + draft.sink};
  const bool is_ours = find_server_sink(to_lower(trimmed(value))) != nullptr;
  return {kIgnored,
          "the sink \"" + value + "\" is not written to: events go to Kafka, and its readers get " +
              "nothing any more" +
              (is_ours ? "; leave out --bootstrap-servers and the file's Kafka brokers to keep it"
                       : ""),
          true};
}

KeyVerdict take_serializer(ImportDraft& /*draft*/, const std::string& value) {
  if (value.ends_with(".StringSerializer") || value.ends_with(".ByteArraySerializer")) return {};
  return {kIgnored, "is Java code; records have the converter's bytes, not this class's", true};
}

KeyVerdict take_store_type(ImportDraft& /*draft*/, const std::string& value) {
  return is_word(value, "pem") ? KeyVerdict{kHonoured, {}}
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
  const std::string word = value.empty() ? "none" : to_lower(value);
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
    secret_key("bootstrap.servers", kHonoured, "kafka.bootstrap_servers"),
    ignored_key("tasks.max", "a slot has only one reader"),
    {.key = "errors.tolerance",
     .bin = kMapped,
     .note = "dead_letters.on_poison: none becomes stop, all becomes dead_letter, or stop with a "
             "warning while the dead-letter table is missing",
     .standard = "none",
     .take = take_tolerance},
    text_key("errors.deadletterqueue.topic.name", kHonoured, "dead_letters.topic"),
    ignored_key("errors.deadletterqueue.*", "each dead letter records its error"),
    ignored_key("errors.log.*", "a refused row is always logged, its payload never"),
    custom_key("event.processing.failure.handling.mode", kIgnored,
               "errors.tolerance decides whether a bad row stops the relay", warn_unless_fail),
    custom_key("event.converting.failure.handling.mode", kIgnored,
               "a value that cannot be converted counts as NULL, as with warn", warn_if_fail),
    {.key = "exactly.once.support",
     .bin = kMapped,
     .note = "delivery.guarantee: exactly_once, if required",
     .take = take_exactly_once,
     .words = "requested required"},
    ignored_key("transaction.boundary*", "delivery.transaction_ms bounds a Kafka transaction"),
    number_key("topic.creation.default.partitions", kHonoured, "kafka.topics.partitions"),
    number_key("topic.creation.default.replication.factor", kHonoured,
               "kafka.topics.replication_factor"),
    {.key = "topic.creation.default.*",
     .bin = kHonoured,
     .note = "kafka.topics.config",
     .form = KeyForm::topic},
    ignored_key("topic.creation.*",
                "there is one rule for all topics; create those that differ yourself"),
    number_key("max.queue.size", kMapped, "limits.in_flight_records_max"),
    custom_key("max.queue.size.in.bytes", kMapped, "limits.in_flight_bytes_max", take_queue_bytes),
    ignored_key("max.batch.size", "a row is sent as soon as it is read"),
    ignored_key("poll.*", "a row is sent as soon as it is read"),
    ignored_key("query.fetch.size", "rows come by the stream"),
    ignored_key("queue.provider.type", "there is no queue to keep"),
    ignored_key("offset.flush.*", kConfirmed),
    ignored_key("offset.*", kSlotKnows),
    ignored_key("offsets.storage.topic", kSlotKnows),
    custom_key("heartbeat.action.query", kHonoured, "source.heartbeat_sql", take_heartbeat_query),
    custom_key("heartbeat.interval.ms", kMapped,
               "source.heartbeat_interval_ms, for heartbeat.action.query; no record goes to the "
               "heartbeat topic",
               take_heartbeat),
    ignored_key("topic.heartbeat.*",
                "nothing is written there; positions are confirmed without it"),
    ignored_key("heartbeat.topics.prefix", "nothing is written there"),
    custom_key("signal.data.collection", kIgnored, kNoSignals, warn_of_key),
    custom_key("signal.enabled.channels", kIgnored, kNoSignals, warn_of_key),
    ignored_key("signal.*", "signal tables are not read"),
    ignored_key("incremental.snapshot.*", "no signal asks for one"),
    ignored_key("notification.*", kByLog),
    ignored_key("statistics.metrics.enabled", kByLog),
    ignored_key("advanced.metrics.enable", kByLog),
    ignored_key("custom.metric.tags", "Prometheus adds labels where it scrapes"),
    ignored_key("custom.sanitize.pattern", "secrets are never shown"),
    ignored_key("executor.shutdown.timeout.ms", "use limits.shutdown_timeout_ms"),
    ignored_key("openlineage.*", "no lineage is reported"),
    ignored_key("internal.*", "is internal to Debezium"),
    ignored_key("config.*", "is for Kafka Connect; providers are recognised by their class"),
    ignored_key("schema.history.*", "PostgreSQL's connector keeps none"),
    ignored_key("database.history*", "PostgreSQL's connector keeps none"),
    custom_key("driver.ssl*", kIgnored, "is not a TLS setting that libpq has", warn_of_key),
    ignored_key("driver.*", "is for Java's driver, unless database.* has a row of that name"),
    custom_key("debezium.sink.type", kHonoured,
               "kafka, rabbitmq, sqs, http or nats-jetstream; with another sink, or with "
               "--bootstrap-servers, events go to Kafka, with a warning",
               take_sink_type),
    ignored_key("debezium.*", "is for Debezium Server itself"),
    ignored_key("quarkus.*", "is for Debezium Server itself"),
};

constexpr KeyRule kProducerKeys[] = {
    ignored_key("acks", kBuiltIn),
    ignored_key("enable.idempotence", kBuiltIn),
    ignored_key("retries", "a record is retried until the broker accepts or rejects it"),
    ignored_key("delivery.timeout.ms",
                "a record is retried until the broker accepts or rejects it"),
    ignored_key("max.block.ms", "a full queue pauses the reading"),
    ignored_key("buffer.memory", kLimits),
    ignored_key("transactional.id", "it is made from the slot's name"),
    number_key("transaction.timeout.ms", kMapped, "delivery.transaction_timeout_ms"),
    custom_key("key.serializer", kIgnored, "converters make the bytes", take_serializer),
    custom_key("value.serializer", kIgnored, "converters make the bytes", take_serializer),
    custom_key("partitioner.class", kHonoured,
               "keys go where Java's own partitioner puts them; another one is refused",
               take_partitioner),
    custom_key("partitioner.ignore.keys", kIgnored, "the key always chooses the partition",
               warn_if_true),
    ignored_key("partitioner.*", "is about records without a key"),
    rejected_key("interceptor.classes", "is Java code"),
    ignored_key("metric*", kByLog),
    custom_key("max.in.flight.requests.per.connection", kHonoured, "1 to 5, which keeps the order",
               take_requests),
    client_key("max.request.size", "message.max.bytes"),
    client_key("compression.type", "compression.codec"),
    {.key = "metadata.max.age.ms", .bin = kMapped, .form = kClient, .to = "metadata.max.age.ms"},
    client_key("send.buffer.bytes", "socket.send.buffer.bytes"),
    client_key("receive.buffer.bytes", "socket.receive.buffer.bytes"),
    client_key("batch.size"),
    client_key("linger.ms"),
    client_key("client.id"),
    client_key("client.dns.lookup"),
    client_key("request.timeout.ms"),
    client_key("retry.backoff.ms"),
    client_key("reconnect.backoff.ms"),
    client_key("reconnect.backoff.max.ms"),
    client_key("connections.max.idle.ms"),
    client_key("security.protocol"),
    {.key = "sasl.mechanism",
     .bin = kHonoured,
     .note = "kafka.properties; AWS_MSK_IAM becomes kafka.aws_iam",
     .form = kClient,
     .take = take_sasl_mechanism},
    {.key = "sasl.jaas.config",
     .bin = kMapped,
     .note = "the password or OIDC client in kafka.properties, or kafka.aws_iam and aws_profile",
     .form = kSecret,
     .take = take_jaas},
    custom_key("sasl.login.callback.handler.class", kMapped,
               "Kafka's and Strimzi's for OIDC, and AWS's for MSK; others are refused",
               take_callback_handler),
    custom_key("sasl.client.callback.handler.class", kMapped, "AWS's becomes kafka.aws_iam",
               take_callback_handler),
    custom_key("sasl.oauthbearer.token.endpoint.url", kHonoured,
               "kafka.properties, with method oidc; a file: URL becomes kafka.oauth.token_file",
               take_token_endpoint),
    client_key("sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"),
    hidden_key(client_key("sasl.oauthbearer.client.credentials.client.secret",
                          "sasl.oauthbearer.client.secret")),
    client_key("sasl.oauthbearer.scope"),
    ignored_key("sasl.login.refresh.*", "a token is renewed after four fifths of its lifetime"),
    client_key("sasl.kerberos.service.name"),
    rejected_key("sasl.*", "is for a login in Java; see kafka.oauth for tokens"),
    client_key("ssl.truststore.location", "ssl.ca.location"),
    client_key("ssl.truststore.certificates", "ssl.ca.pem"),
    custom_key("ssl.truststore.type", kHonoured, "PEM; others have to be converted",
               take_store_type),
    ignored_key("ssl.truststore.password", "a PEM file has none"),
    custom_key("ssl.keystore.location", kMapped,
               "ssl.certificate.location and ssl.key.location in kafka.properties", take_keystore),
    client_key("ssl.keystore.certificate.chain", "ssl.certificate.pem"),
    hidden_key(client_key("ssl.keystore.key", "ssl.key.pem")),
    custom_key("ssl.keystore.type", kHonoured, "PEM; others have to be converted", take_store_type),
    ignored_key("ssl.keystore.password", "a PEM file has none"),
    hidden_key(client_key("ssl.key.password")),
    client_key("ssl.cipher.suites"),
    custom_key("ssl.endpoint.identification.algorithm", kHonoured,
               "kafka.properties; empty becomes none", take_endpoint_check),
    custom_key("ssl.*", kIgnored, "is for Java's TLS; OpenSSL's defaults apply", warn_of_key),
};

}  // namespace

std::span<const KeyRule> operation_keys() { return kOperationKeys; }
std::span<const KeyRule> producer_keys() { return kProducerKeys; }

}  // namespace outrider
