// Any text as a connector's file: it is imported or refused, and what is imported is YAML, whatever
// its keys and values hold.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "config/yaml.h"
#include "config/yaml_json.h"
#include "formats/debezium/connector_import.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  outrider::ImportRequest request;
  const std::string text(reinterpret_cast<const char*>(data), size);
  // With brokers, the keys of other sinks would not be read.
  if (text.find("debezium.sink.rabbitmq") == std::string::npos &&
      text.find("debezium.sink.nats") == std::string::npos &&
      text.find("debezium.sink.sqs") == std::string::npos &&
      text.find("debezium.sink.http") == std::string::npos) {
    request.bootstrap_servers = "127.0.0.1:1";
  }
  request.environment = {{"USER", "relay"}, {"LOOP", "${LOOP}${LOOP}"}};
  request.yaml_as_json = outrider::yaml_as_json;
  const auto import = outrider::import_connector(text, request);
  if (import && import->check()) {
    OUTRIDER_CHECK(outrider::parse_yaml(import->yaml).has_value(), "an import is YAML");
    OUTRIDER_CHECK(outrider::parse_yaml(import->shown_yaml).has_value(), "what is shown is YAML");
  }
  return 0;
}
