#include "debezium/import/import_sink.h"

#include "debezium/property_word.h"

namespace outrider {
namespace {

/// Returns the sink that `key` belongs to; empty if the key applies to every sink.
std::string_view sink_of_key(std::string_view key) {
  if (key.starts_with(kRabbitMqPrefix)) return "rabbitmq";
  if (key.starts_with(kSqsPrefix)) return "sqs";
  const bool is_for_kafka = key == "bootstrap.servers" || key.starts_with("producer.override.") ||
                            key.starts_with("topic.creation.") ||
                            key == "errors.deadletterqueue.topic.name";
  return is_for_kafka ? "kafka" : "";
}

}  // namespace

std::string choose_sink(ConnectorSettings& settings, bool is_kafka_asked_for) {
  const ConnectorSetting* type = find_setting(settings, "debezium.sink.type");
  std::string sink = type == nullptr ? "" : to_lower(trimmed(type->value));
  if (is_kafka_asked_for || (sink != "rabbitmq" && sink != "sqs")) sink = "kafka";
  for (ConnectorSetting& setting : settings) {
    const std::string_view own = sink_of_key(setting.key);
    if (!setting.is_read || own.empty() || own == sink) continue;
    setting.leave_out("is for " + std::string(own) + ", and events go to " + sink,
                      setting.key == "bootstrap.servers");
  }
  return sink;
}

std::string spelled_sink_key(const std::string& key) {
  if (!key.starts_with(kRabbitMqPrefix)) return key;
  for (const KeyRule& rule : rabbitmq_keys()) {
    std::string spelled = std::string(kRabbitMqPrefix) + std::string(rule.key);
    if (to_lower(spelled) == key) return spelled;
  }
  return key;
}

KeyVerdict refuse_placeholders(ImportDraft& /*draft*/, const std::string& value) {
  if (value.find("${") == std::string::npos) return {};
  return {kRejected, "has a ${…}, which Debezium Server takes as text and the relay would fill in"};
}

}  // namespace outrider
