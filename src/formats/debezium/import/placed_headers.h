// The headers that a connector's transforms add, where the sink gives their names a meaning.
//
// Debezium Server passes every header on. The relay's sinks withhold or rename those that the
// broker takes as commands, so the key that names one is not honoured in full. Pure.
#pragma once

#include <string>

#include "formats/debezium/import/import_draft.h"

namespace outrider {

/// Sets the sink's options for the headers that `key` adds. Returns a warning, or an empty text.
std::string take_placed_headers(ImportDraft& draft, const std::string& key,
                                const std::string& value);

}  // namespace outrider
