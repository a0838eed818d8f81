// Framing prefixes a schema id to payloads that are already Avro, Protobuf or JSON.
//
// The framing mapper wraps and owns an inner mapper; `ids` must outlive it. Payloads are not
// validated against the schema, and tombstones are unchanged. Thread: loop. Errors: `configuration`
// on creation, and those of route/schema_ids.h when mapping.
#pragma once

#include <memory>

#include "config/config.h"
#include "core/route/record_mapper.h"
#include "core/route/schema_ids.h"

namespace outrider {

Result<std::unique_ptr<RecordMapper>> make_framing_mapper(std::unique_ptr<RecordMapper> inner,
                                                          const SchemaRegistryConfig& config,
                                                          SchemaIds& ids);

}  // namespace outrider
