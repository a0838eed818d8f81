#include "formats/debezium/import/import_producer.h"

#include <string>

#include "base/text.h"

namespace outrider {

void take_producer_defaults(ImportDraft& draft, bool is_of_server) {
  const auto take = [&draft](const std::string& key, const char* name, const std::string& value) {
    if (draft.values.contains("producer.override." + key)) return;
    const std::string text = replace_all(value, "${", "$${");
    draft.yaml.set_entry("kafka.properties", name, {text, text}, key + ", by default");
  };
  // Some consumers, such as KafkaJS, cannot read LZ4 without a further package.
  take("compression.type", "compression.codec", "none");
  // Brokers apply quotas by client id.
  const std::string connector = draft.value_of("name", "debezium");
  take("client.id", "client.id",
       is_of_server ? "producer-1" : "connector-producer-" + connector + "-0");
  if (!draft.value_of("transforms." + draft.router + ".table.field.event.timestamp").empty()) {
    draft.yaml.set_text("delivery.on_expired", "warn", "Debezium always sends the column's time");
  }
}

}  // namespace outrider
