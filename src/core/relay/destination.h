// destination_of identifies a record's topic or route (topic, key and headers), so that a broker's
// error is cached for exactly the records that it affects.
//
// Destinations are hashes, because keys and headers may be large. They are never persisted. Pure.
#pragma once

#include <cstdint>

#include "core/ports/sink.h"

namespace outrider {

using Destination = std::uint64_t;

/// Hashes the record's topic or route. A route is everything by which a broker may choose a queue:
/// the topic, the key and the headers. The event id is left out, since no two records would share a
/// route otherwise.
Destination destination_of(const Record& record, FaultScope scope);

}  // namespace outrider
