// The order of PostgreSQL's 32-bit transaction ids.
//
// They wrap around, so they are compared as the server compares them: modulo 2^32, with the special
// ids of frozen rows before all others.
#pragma once

#include <cstdint>

namespace outrider {

constexpr bool xid_precedes(std::uint32_t one, std::uint32_t other) {
  constexpr std::uint32_t kFirstNormal = 3;
  if (one < kFirstNormal || other < kFirstNormal) return one < other;
  return static_cast<std::int32_t>(one - other) < 0;
}

}  // namespace outrider
