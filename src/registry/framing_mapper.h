// Framing: puts a registered schema's id before payloads that are Avro, Protobuf or JSON already.
//
// A RecordMapper around another, which it owns; `ids` outlives it. The payload is not compared with
// the schema, and a tombstone stays one. Thread: loop. Errors: make: `configuration`; map: those of
// route/schema_ids.h.
#pragma once

#include <memory>

#include "outrider/config/config.h"
#include "outrider/route/record_mapper.h"
#include "outrider/route/schema_ids.h"

namespace outrider {

Result<std::unique_ptr<RecordMapper>> make_framing_mapper(std::unique_ptr<RecordMapper> inner,
                                                          const SchemaRegistryConfig& config,
                                                          SchemaIds& ids);

}  // namespace outrider
