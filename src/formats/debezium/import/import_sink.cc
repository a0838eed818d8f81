#include "formats/debezium/import/import_sink.h"

#include <fmt/format.h>

#include <algorithm>

#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr ServerSink kServerSinks[] = {
    {"rabbitmq", kRabbitMqPrefix, "", finish_rabbitmq},
    {"sqs", kSqsPrefix, "queue.url", finish_sqs},
    {"http", kHttpPrefix, "url", finish_http},
    {"nats-jetstream", kNatsPrefix, "url", finish_nats},
};

}  // namespace

const ServerSink* find_server_sink(std::string_view type) {
  const auto* sink = std::ranges::find(kServerSinks, type, &ServerSink::type);
  return sink == std::end(kServerSinks) ? nullptr : sink;
}

std::string_view sink_of_key(std::string_view key) {
  for (const ServerSink& sink : kServerSinks) {
    if (key.starts_with(sink.prefix)) return sink.type;
  }
  const bool is_for_kafka = key == "bootstrap.servers" || key.starts_with("producer.override.") ||
                            key.starts_with("topic.creation.") ||
                            key == "errors.deadletterqueue.topic.name";
  return is_for_kafka ? "kafka" : "";
}

Result<std::string> choose_sink(ConnectorSettings& settings, bool is_kafka_asked_for) {
  const ConnectorSetting* type = find_setting(settings, "debezium.sink.type");
  std::string sink = type == nullptr ? "" : to_lower(trimmed(type->value));
  if (is_kafka_asked_for || find_server_sink(sink) == nullptr) sink = "kafka";
  // Such a file may have been in use for either destination, so any choice could move its events.
  const ConnectorSetting* brokers = find_setting(settings, "bootstrap.servers");
  if (brokers != nullptr && (sink == "http" || sink == "nats-jetstream")) {
    return fail(
        ErrorKind::configuration,
        fmt::format("names two destinations: \"{}\" is {}, and \"{}\" names Kafka's brokers",
                    type->written, sink, brokers->written),
        fmt::format("to keep sending to Kafka, set \"{}\" to kafka; to send to {}, remove "
                    "\"{}\"",
                    type->written, sink, brokers->written));
  }
  for (ConnectorSetting& setting : settings) {
    const std::string_view own = sink_of_key(setting.key);
    if (!setting.is_read || own.empty() || own == sink) continue;
    setting.leave_out("is for " + std::string(own) + ", and events go to " + sink,
                      setting.key == "bootstrap.servers");
  }
  leave_out_unused_logins(settings);
  return sink;
}

std::string spelled_sink_key(const std::string& key) {
  if (key.starts_with("debezium.sink.nats.jetstream.")) {
    const std::string dashed = replace_all(key, "nats.jetstream", "nats-jetstream");
    return replace_all(replace_all(dashed, "create.stream", "create-stream"), "stream.name",
                       "stream-name");
  }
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
