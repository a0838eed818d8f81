// Chooses the sink of an imported connector, and imports the settings of Debezium Server's RabbitMQ
// or SQS sink.
//
// debezium.sink.type decides, unless Kafka's brokers are given on the command line. The keys of the
// two sinks are in keys_rabbitmq.cc and keys_sqs.cc. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "debezium/import/connector_keys.h"
#include "debezium/import/connector_setting.h"

namespace outrider {

inline constexpr std::string_view kRabbitMqPrefix = "debezium.sink.rabbitmq.";
inline constexpr std::string_view kSqsPrefix = "debezium.sink.sqs.";

std::span<const KeyRule> rabbitmq_keys();
std::span<const KeyRule> sqs_keys();

/// Returns the sink to use: "kafka", "rabbitmq" or "sqs". Flags the `settings` that belong to other
/// sinks as ignored.
std::string choose_sink(ConnectorSettings& settings, bool is_kafka_asked_for);

/// Restores the camel case of a lower-cased sink key, such as "debezium.sink.rabbitmq.routingKey".
/// Other keys are returned unchanged.
std::string spelled_sink_key(const std::string& key);

/// Rejects a value with "${", which Debezium Server takes literally but the relay would expand.
KeyVerdict refuse_placeholders(ImportDraft& draft, const std::string& value);

/// These run after the individual keys are imported. They set the RabbitMQ or SQS options that
/// depend on several keys, or on a key's absence.
void finish_rabbitmq(ImportDraft& draft);
void finish_sqs(ImportDraft& draft);

}  // namespace outrider
