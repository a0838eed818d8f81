// Decides when a wal2json stream has so many transactions without an event that pgoutput would pay,
// and has the words for the status and doctor.
//
// wal2json sends a begin and a commit for every transaction of the database, unless the relay can
// have 2.7 or later leave them out. Pure.
#pragma once

#include <cstdint>

#include "base/result.h"

namespace outrider {

/// From this server version on, pgoutput sends nothing for a transaction without published rows.
inline constexpr int kSkipsEmptyTransactions = 150000;

/// The transactions that a stream has carried in a period.
struct TransactionCounts {
  std::uint64_t without_event = 0;
  std::uint64_t with_event = 0;
  std::uint64_t seconds = 0;
};

/// Returns a notice if most transactions had no event, and they were many enough to matter.
Trouble empty_transactions_notice(const TransactionCounts& counts, int server_version_num);

}  // namespace outrider
