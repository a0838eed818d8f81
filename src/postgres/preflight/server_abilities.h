// What follows from a server's version and wal_level.
//
// From PostgreSQL 19 on, a primary with wal_level = replica logs for logical decoding while it has
// a valid logical slot. Its standbys follow it, and cannot turn decoding on themselves. Pure.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

inline constexpr int kNewestTestedMajor = 19;

inline bool decodes_on_demand(int version_num) {
  constexpr int kSince = 190000;
  return version_num >= kSince;
}

/// The lowest wal_level at which a primary can have a logical slot.
inline const char* needed_wal_level(int version_num) {
  return decodes_on_demand(version_num) ? "replica" : "logical";
}

inline bool can_decode(const ServerFacts& facts) {
  return facts.wal_level == "logical" ||
         (facts.wal_level == needed_wal_level(facts.version_num) && !facts.in_recovery);
}

inline constexpr char kDecodeOnPrimaryHint[] =
    "point source.dsn at the primary (target_session_attrs=read-write), or set wal_level = "
    "'logical' there and restart it";

inline std::optional<Error> untested_version_warning(int version_num) {
  const int major = version_num / 10000;
  if (major <= kNewestTestedMajor) return std::nullopt;
  return transient(
      "PostgreSQL " + std::to_string(major) + " is newer than what Outrider was tested with",
      "look for a newer Outrider, or try this one on a test database and run outrider verify");
}

}  // namespace outrider
