// The keys and values of a connector's configuration, whatever form the file has.
//
// Kafka Connect takes one JSON object of texts, or {"name": …, "config": {…}}; Debezium Server has
// a properties file whose keys carry prefixes. All become the connector's own keys here. Pure.
// Errors: `configuration`, with the place and never a value.
#pragma once

#include <string>
#include <vector>

#include "outrider/base/result.h"

namespace outrider {

struct ConnectorSetting {
  std::string key;      ///< "slot.name"
  std::string value;    ///< Numbers and booleans as their text; null as the empty text.
  std::string written;  ///< The key as it stands in the file: "debezium.source.slot.name".
};

Result<std::vector<ConnectorSetting>> read_connector_file(const std::string& file);

}  // namespace outrider
