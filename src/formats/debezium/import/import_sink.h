// Chooses the sink of an imported connector, and imports the settings of Debezium Server's sinks.
//
// debezium.sink.type decides, unless Kafka's brokers are given on the command line. Each sink's
// keys are in a file of their own, such as keys_sqs.cc. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "formats/debezium/import/connector_keys.h"
#include "formats/debezium/import/connector_setting.h"

namespace outrider {

inline constexpr std::string_view kRabbitMqPrefix = "debezium.sink.rabbitmq.";
inline constexpr std::string_view kSqsPrefix = "debezium.sink.sqs.";
inline constexpr std::string_view kHttpPrefix = "debezium.sink.http.";
inline constexpr std::string_view kNatsPrefix = "debezium.sink.nats-jetstream.";

/// A sink of Debezium Server, other than Kafka's, that the relay can stand in for.
struct ServerSink {
  std::string_view type;  ///< The value of debezium.sink.type.
  std::string_view prefix;
  std::string_view required_key;  ///< Without the prefix; empty if all keys have defaults.
  void (*finish)(ImportDraft& draft);
};

/// Returns null for Kafka, and for a sink that the relay lacks.
const ServerSink* find_server_sink(std::string_view type);

/// Returns the type of the sink that `key` belongs to; empty if the key applies to every sink.
std::string_view sink_of_key(std::string_view key);

std::span<const KeyRule> rabbitmq_keys();
std::span<const KeyRule> sqs_keys();
std::span<const KeyRule> http_keys();
std::span<const KeyRule> nats_keys();

/// Returns the sink to use: "kafka" or a ServerSink's type. Flags the `settings` that belong to
/// other sinks as ignored. Errors: an HTTP or NATS sink beside Kafka's brokers.
Result<std::string> choose_sink(ConnectorSettings& settings, bool is_kafka_asked_for);

/// Flags the HTTP sink's login keys as ignored, except those of its authentication.type.
void leave_out_unused_logins(ConnectorSettings& settings);

/// Restores the camel case of a lower-cased sink key, such as "debezium.sink.rabbitmq.routingKey".
/// Also restores the dash in NATS's keys. Other keys are returned unchanged.
std::string spelled_sink_key(const std::string& key);

/// Rejects a value with "${", which Debezium Server takes literally but the relay would expand.
KeyVerdict refuse_placeholders(ImportDraft& draft, const std::string& value);

/// These run after the individual keys are imported. They set the sink's options that
/// depend on several keys, or on a key's absence.
void finish_rabbitmq(ImportDraft& draft);
void finish_sqs(ImportDraft& draft);
void finish_http(ImportDraft& draft);
void finish_nats(ImportDraft& draft);

}  // namespace outrider
