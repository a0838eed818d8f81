// A connector's keys as Kafka Connect and Debezium read them, before the table of keys sees them.
//
// Afterwards each key has its present name, classes have their packages, references their usual
// providers, and blanks round a value are gone unless they count. Pure; no errors.
#pragma once

#include "debezium/import/connector_file.h"

namespace outrider {

/// Applies the Connect worker's settings: default converters, brokers and the delivery guarantee.
void apply_worker_rules(ConnectorFile& file);

void use_current_names(ConnectorFile& file);

}  // namespace outrider
