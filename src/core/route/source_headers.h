// Source headers: `outrider.schema` and `outrider.table` say which outbox an event came from.
//
// Ids are unique only within their table, so consumers of several outboxes need these two to tell
// events apart. They work with any router. The names are views into the change that is mapped, so
// nothing is kept per table. Thread: loop. No errors of its own.
#pragma once

#include <memory>

#include "core/route/record_mapper.h"

namespace outrider {

/// Wraps `inner` so that each event gets the headers `outrider.schema` and `outrider.table`.
std::unique_ptr<RecordMapper> with_source_headers(std::unique_ptr<RecordMapper> inner);

}  // namespace outrider
