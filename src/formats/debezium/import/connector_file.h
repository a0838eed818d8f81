// The keys and values of a connector's configuration, whatever form the file has.
//
// JSON, YAML, properties and lists of variables, of Kafka Connect or of Debezium Server: all become
// the keys of today's connector here. Pure. Errors: `configuration`, with the place and never a
// value.
#pragma once

#include <string>
#include <vector>

#include "formats/debezium/connector_import.h"
#include "formats/debezium/import/connector_setting.h"

namespace outrider {

struct ConnectorFile {
  ConnectorSettings settings;
  ConnectorSettings worker = {};  ///< Of Kafka Connect, where the file has its resource too.
  std::vector<std::string> notices = {};
  bool is_of_server = false;  ///< Debezium Server reads it, not Kafka Connect.
};

/// In the result, `settings` includes what the worker adds.
Result<ConnectorFile> read_connector_file(const std::string& file, const ImportRequest& request);

/// A text of properties or of variables, with its keys as they are written.
Result<ConnectorSettings> read_setting_lines(const std::string& text);

}  // namespace outrider
