// Normalises a connector's settings as Kafka Connect and Debezium would, before they are imported.
//
// Afterwards keys have their current names, class names include their packages, config provider
// aliases are replaced by env, dir or file, and insignificant white space is trimmed. Pure; no
// errors.
#pragma once

#include "formats/debezium/import/connector_file.h"

namespace outrider {

/// Applies the Connect worker's settings: default converters, brokers and the delivery guarantee.
void apply_worker_rules(ConnectorFile& file);

void use_current_names(ConnectorFile& file);

}  // namespace outrider
