#include "debezium/import/connector_keys.h"

#include <algorithm>

#include "debezium/import/import_sink.h"
#include "debezium/import/keys_avro.h"

namespace outrider {

std::span<const KeySection> key_sections() {
  static const KeySection kSections[] = {
      {"Connector and database", "Together they are the connection string, source.dsn.", "",
       connection_keys()},
      {"Slot, publication, snapshot", "", "", slot_keys()},
      {"Tables and columns", "", "", table_keys()},
      {"Records", "What stands in debezium.properties has Debezium's own meaning.", "",
       record_keys()},
      {"AvroConverter",
       "Where a converter is Confluent's ([Schema registry](../guides/schema-registry.md)); the "
       "same behind `key.converter.` and a `delegate.converter.type.`.",
       "value.converter.", avro_keys()},
      {"Outbox Event Router",
       "The router is found by its class; `outbox` stands for whatever the file calls it.",
       "transforms.outbox.", router_keys()},
      {"Debezium Server's RabbitMQ sink",
       "With `debezium.sink.type=rabbitmq`; see [Other sinks](#other-sinks).", kRabbitMqPrefix,
       rabbitmq_keys()},
      {"Debezium Server's SQS sink", "With `debezium.sink.type=sqs`.", kSqsPrefix, sqs_keys()},
      {"Debezium Server's HTTP sink", "With `debezium.sink.type=http`.", kHttpPrefix, http_keys()},
      {"Debezium Server's NATS sink", "With `debezium.sink.type=nats-jetstream`.", kNatsPrefix,
       nats_keys()},
      {"Running", "", "", operation_keys()},
      {"Producer",
       "Into kafka.properties, by librdkafka's names. Keys that the file lacks get "
       "[Debezium's defaults](../guides/migrating.md#producer-settings).",
       "producer.override.", producer_keys()},
  };
  return kSections;
}

bool is_unread_converter_key(std::string_view key) {
  const KeyRule* rule = find_rule(record_keys(), key);
  const auto read = {".schemas.enable", ".replace.null.with.default", ".decimal.format",
                     ".delegate.converter.type"};
  return rule != nullptr && rule->key.ends_with(".converter.*") &&
         std::none_of(read.begin(), read.end(),
                      [key](const char* end) { return key.ends_with(end); });
}

const KeyRule* find_rule(std::span<const KeyRule> rules, std::string_view key) {
  const auto found = std::find_if(rules.begin(), rules.end(), [key](const KeyRule& rule) {
    return rule.key.ends_with('*') ? key.starts_with(rule.key.substr(0, rule.key.size() - 1))
                                   : rule.key == key;
  });
  return found == rules.end() ? nullptr : &*found;
}

}  // namespace outrider
