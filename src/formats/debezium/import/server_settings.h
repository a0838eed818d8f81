// Converts Debezium Server's configuration to that of a connector in Kafka Connect.
//
// As in Debezium Server, DEBEZIUM_ variables override the file, keys of the active Quarkus profile
// override plain keys, ${…} is expanded, and debezium.format.* chooses the converters. Pure; no
// errors.
#pragma once

#include "formats/debezium/import/connector_setting.h"
#include "formats/debezium/import/server_expressions.h"

namespace outrider {

bool is_of_debezium_server(const ConnectorSettings& written);

/// Whether the settings name a connector class, in Kafka Connect's form or Debezium Server's.
bool names_connector_class(const ConnectorSettings& written);

ConnectorSettings from_debezium_server(ConnectorSettings written, const NamedTexts& environment);

}  // namespace outrider
