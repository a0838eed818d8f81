// The conversion of position record 1, which releases up to 0.6.0 wrote.
//
// That record packed most of its facts into the texts `writer` and `catalog`. Nothing else knows
// their layout. Pure. Both records: docs/internals/stored-formats.md.
#pragma once

#include <cstdint>
#include <optional>

#include "core/ports/position.h"

namespace outrider {

/// Takes a position whose `writer` and `catalog` are the texts of record 1, and returns it as
/// record 2 would give it; nothing if its history mark is malformed. `tenure` is for a writer that
/// drew no number. A witness keeps its margin, since the slot may stand anywhere within it.
std::optional<StoredPosition> convert_record_1(StoredPosition packed, std::uint64_t tenure);

}  // namespace outrider
