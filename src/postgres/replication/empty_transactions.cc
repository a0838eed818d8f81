#include "postgres/replication/empty_transactions.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace outrider {
namespace {

/// Fewer transactions than this may be a single job, and say little about the database.
constexpr std::uint64_t kEmptyTransactionsMin = 100'000;
/// Below this rate they cost too little to be worth a change. The rate also keeps the relay's own
/// writes, such as receipts, from adding up to a notice on a quiet database.
constexpr std::uint64_t kEmptyPerSecondMin = 500;

}  // namespace

Trouble empty_transactions_notice(const TransactionCounts& counts, int server_version_num) {
  const std::uint64_t empty = counts.without_event;
  const std::uint64_t per_second = empty / std::max<std::uint64_t>(counts.seconds, 1);
  if (empty <= counts.with_event || empty < kEmptyTransactionsMin ||
      per_second < kEmptyPerSecondMin) {
    return std::nullopt;
  }
  const std::string message = fmt::format(
      "most transactions have no event ({} of {}, about {} a second), and wal2json sends two "
      "messages for each; that costs CPU and slows a catch-up, but loses no event",
      empty, empty + counts.with_event, per_second);
  const std::string saving =
      server_version_num >= kSkipsEmptyTransactions
          ? "pgoutput would save those messages"
          : "pgoutput would save those messages, but only from PostgreSQL 15 on";
  return Error{ErrorKind::configuration, message,
               saving + "; see docs/guides/plugins.md, \"Changing the plugin\"", ""};
}

}  // namespace outrider
