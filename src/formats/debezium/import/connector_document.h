// Finds a Debezium connector's settings in a JSON document, or in YAML converted to JSON.
//
// They may be the whole document, or be in a Connect REST response, one of several Kubernetes
// resources, a ConfigMap's file or a container's environment. If there are several connectors, the
// one with the Outbox Event Router is chosen. Pure. Errors: `configuration`. Limit: kJsonDepthMax.
#pragma once

#include <string>

#include "formats/debezium/import/connector_file.h"

namespace outrider {

/// Extracts the connector's settings from a JSON object or array, without normalising the keys.
Result<ConnectorFile> read_connector_document(const std::string& json);

}  // namespace outrider
