// The columns that Debezium's router reads, said by the options of the native one.
//
// Checks of the database (preflight, the catalogue watch, doctor, init) know an outbox table by
// OutboxConfig and RouteConfig. With `route.router: debezium` its columns stand in
// debezium.properties instead; this brings them over, so that these checks need not know Debezium.
// The records are made from the properties alone. Pure; no errors: a placement that makes no sense
// is refused where the router is made.
#pragma once

#include "config/config.h"

namespace outrider {

/// The same pipeline for a native router.
PipelineConfig with_native_columns(PipelineConfig pipeline);

}  // namespace outrider
