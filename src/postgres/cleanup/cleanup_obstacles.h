// CleanupObstacle says why the clean-up leaves old rows in an outbox table, for status and metrics.
//
// An obstacle only prevents deletion; it never loses an event. OutboxCleaner finds the causes, and
// these functions build the messages without any I/O.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "base/lsn.h"
#include "postgres/cleanup/cleanup_facts.h"

namespace outrider {

struct CleanupObstacle {
  enum class Reason : std::uint8_t {
    error,
    relay_behind,
    open_transaction,
    lock,
    trigger,
    not_known_published,
    no_time,
    future_time,
    other_slot,
    unselected,
  };
  Reason reason = Reason::error;
  std::string message;
  std::string hint;
  /// The number of rows found so far that the clean-up will never delete for this reason.
  std::int64_t rows = 0;
};

/// The names of the reasons, in the order of CleanupObstacle::Reason.
inline constexpr std::array kCleanupReasons = {
    "error",   "relay_behind", "open_transaction", "lock",      "trigger", "not_known_published",
    "no_time", "future_time",  "other_slot",       "unselected"};

inline const char* to_string(CleanupObstacle::Reason reason) {
  return kCleanupReasons.at(static_cast<std::size_t>(reason));
}

/// Describes the rows that a clean-up round could not remove from one outbox table.
struct TableLeftovers {
  std::int64_t unknown = 0;
  std::int64_t undated = 0;
  bool ahead = false;
  bool locked = false;
  bool swallowed = false;  ///< True if a DELETE succeeded but left its rows in the table.
  bool behind_mark = false;
  /// The name of an expired partition that cannot be dropped, because one of its rows must be kept.
  std::string partition = {};
  std::int64_t unselected = 0;
};

/// Returns the reasons why old rows remain in `table`. `verifiable` means that `outrider verify`
/// can read the sink.
std::vector<CleanupObstacle> table_obstacles(const CleanupTable& table, const TableLeftovers& left,
                                             bool verifiable);
/// Returns a hint on how to send the rows that are not known to be published, or to remove them.
std::string kept_rows_remedy(const CleanupTable& table, bool verifiable);

CleanupObstacle open_transaction_obstacle(const std::string& consequence);
CleanupObstacle unselected_obstacle(const CleanupTable& table, std::int64_t rows);
CleanupObstacle relay_behind_obstacle(Lsn mark);

}  // namespace outrider
