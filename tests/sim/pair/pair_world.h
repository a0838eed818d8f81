// Two real relays on one simulated slot, with freezes, kills, late writes, compaction, a slot that
// a restart rewinds, and an operator who pauses, retries and discards. Odd seeds run exactly once.
#pragma once

#include <cstdint>
#include <string>

namespace outrider::sim::pair {

/// Returns the first breach of the contract, or nothing. `narrates` prints each fault.
std::string run_seed(std::uint64_t seed, bool narrates);

}  // namespace outrider::sim::pair
