// Asks a server whether a slot that nobody reads would deliver every commit after its position.
//
// The trial advances the slot to where it already is. The server then reads the WAL up to there,
// and names its consistent point, as at the start of a stream. That works on a standby of any
// version, needs only the right to replicate, and consumes no event. Blocks for a few seconds at
// most. Errors are those of the connection.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

struct SlotTrial {
  enum class Finding : std::uint8_t {
    unknown,
    /// The slot has stayed in use, or the server was still building its snapshot at the timeout.
    stalls,
    whole,
    skips_commits,      ///< The consistent point lies beyond the slot's position.
    cuts_transactions,  ///< See SnapshotNotices.
  };
  Finding finding = Finding::unknown;
  std::string obstacle = {};  ///< Why the finding is unknown, as a clause.
};

/// Whether the slot that a relay would stream from is free for a trial.
bool may_try_own_slot(const ServerFacts& server);

/// Waits up to `timeout` for a slot that is in use. The session must not be in a transaction.
Result<SlotTrial> try_slot(SqlSession& session, const std::string& slot,
                           std::chrono::milliseconds timeout = {});

}  // namespace outrider
