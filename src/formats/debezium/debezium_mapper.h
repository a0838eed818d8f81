// DebeziumMapper: rows of the outbox table to the records that Debezium would send, byte for byte.
//
// A RecordMapper (route/record_mapper.h says what lives how long) made of three parts of this room:
// the connector's columns, the outbox event router, Kafka Connect's converters. All settings are
// Debezium's own, from DebeziumConfig; the tables and message prefixes are OutboxConfig's. Where
// Debezium would take its own clock, the transaction's commit time stands. Thread: loop. Errors:
// make: `configuration`; map: `poison` where Debezium's task would end, and those of
// route/schema_ids.h.
#pragma once

#include <memory>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "core/route/record_mapper.h"
#include "core/route/schema_ids.h"

namespace outrider {

/// `run_id` goes into the header __debezium.context.runId. `ids` outlives the mapper.
Result<std::unique_ptr<RecordMapper>> make_debezium_mapper(const OutboxConfig& outbox,
                                                           const RouteConfig& route,
                                                           const DebeziumConfig& debezium,
                                                           std::string run_id,
                                                           SchemaIds& ids = no_schema_ids());

bool needs_schema_registry(const DebeziumConfig& debezium);

/// Another one at each call: a version-7 UUID, as Debezium makes one for each start of its task.
std::string make_run_id(WallTime now);

}  // namespace outrider
