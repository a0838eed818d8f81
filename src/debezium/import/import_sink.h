// Which broker an import sends to, and the section for Debezium Server's RabbitMQ or SQS sink.
//
// debezium.sink.type decides, unless Kafka's brokers are given on the command line. The keys of
// the two sinks are in keys_rabbitmq.cc and keys_sqs.cc. Pure.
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

/// "kafka", "rabbitmq" or "sqs". Leaves out the keys of the others.
std::string choose_sink(ConnectorSettings& settings, bool is_kafka_asked_for);

/// "debezium.sink.rabbitmq.routingKey" for its spelling in lower case; other keys stay.
std::string spelled_sink_key(const std::string& key);

/// For a text that goes to an option with placeholders, where Debezium Server has none.
KeyVerdict refuse_placeholders(ImportDraft& draft, const std::string& value);

/// What depends on several keys, or on the lack of one.
void finish_rabbitmq(ImportDraft& draft);
void finish_sqs(ImportDraft& draft);

}  // namespace outrider
