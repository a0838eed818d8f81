#include "formats/debezium/import/connector_keys.h"

#include <algorithm>

#include "formats/debezium/import/import_sink.h"
#include "formats/debezium/import/keys_avro.h"

namespace outrider {

std::span<const KeySection> key_sections() {
  static const KeySection kSections[] = {
      {"connection", "", connection_keys()},
      {"slot", "", slot_keys()},
      {"tables", "", table_keys()},
      {"records", "", record_keys()},
      {"avro", "value.converter.", avro_keys()},
      {"router", "transforms.outbox.", router_keys()},
      {"rabbitmq", kRabbitMqPrefix, rabbitmq_keys()},
      {"sqs", kSqsPrefix, sqs_keys()},
      {"http", kHttpPrefix, http_keys()},
      {"nats", kNatsPrefix, nats_keys()},
      {"running", "", operation_keys()},
      {"producer", "producer.override.", producer_keys()},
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
