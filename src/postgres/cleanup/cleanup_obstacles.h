// CleanupObstacle says why the clean-up leaves old rows in an outbox table, for status and metrics.
//
// No obstacle endangers an event. Pure: OutboxCleaner finds the causes, and these functions build
// the messages.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "outrider/base/lsn.h"
#include "postgres/cleanup/published_rows.h"

namespace outrider {

struct CleanupObstacle {
  enum class Reason : std::uint8_t {
    error,
    relay_behind,
    open_transaction,
    lock,
    trigger,
    not_known_published,
    snapshot,
    no_time,
    future_time,
  };
  Reason reason = Reason::error;
  std::string message;
  std::string hint;
  std::int64_t rows = 0;  ///< The rows counted so far that are kept permanently for this reason.
};

/// In the order of CleanupObstacle::Reason.
inline constexpr std::array kCleanupReasons = {"error",    "relay_behind", "open_transaction",
                                               "lock",     "trigger",      "not_known_published",
                                               "snapshot", "no_time",      "future_time"};

inline const char* to_string(CleanupObstacle::Reason reason) {
  return kCleanupReasons.at(static_cast<std::size_t>(reason));
}

/// What a round has left in one outbox table.
struct TableLeftovers {
  std::int64_t unknown = 0;
  std::int64_t undated = 0;
  bool ahead = false;
  bool locked = false;
  bool swallowed = false;  ///< A DELETE succeeded and left its rows.
  bool behind_mark = false;
  bool is_polled = false;
  bool of_snapshot = false;    ///< The rows that are kept were there when a snapshot was published.
  std::string partition = {};  ///< An expired partition with a row that must stay.
};

/// `verifiable` means that `outrider verify` can read the sink.
std::vector<CleanupObstacle> table_obstacles(const CleanupTable& table, const TableLeftovers& left,
                                             const CoveredRows& covered, bool verifiable);
/// How to send the rows that are not known to be published, and what to do then.
std::string kept_rows_remedy(const CleanupTable& table, bool verifiable);
/// "up to TIME", with the span of future times if there is one.
std::string kept_times_text(const KeptTimes& times);

CleanupObstacle open_transaction_obstacle(const std::string& consequence);
CleanupObstacle relay_behind_obstacle(Lsn mark);

}  // namespace outrider
