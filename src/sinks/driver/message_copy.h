// Copies a record for a sink that keeps it beyond the call of produce(). The copy owns all its
// bytes. Thread: any. Pure.
#pragma once

#include <string>

#include "core/ports/sink.h"

namespace outrider {

/// Returns a message that owns a deep copy of `record` and `row`.
MessagePtr make_message(const Record& record, std::string identity = {},
                        const RowDetails& row = {});

}  // namespace outrider
