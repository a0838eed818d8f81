// Coverage records the point from which the slot has delivered every row of the outbox tables.
//
// Only newer rows are known to be published (published_rows.h). The point moves forward when the
// slot is recreated and when a row filter changes (coverage_update.h). A table that may lack rows
// is left out by itself. The coverage is stored in the checkpoint. Nothing here does I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/lsn.h"

namespace outrider {

/// The server's next xid and clock at one instant. Comparing them with a row's xmin and timestamp
/// shows whether the row was written later.
struct ServerMoment {
  /// The next transaction id with its epoch; zero if the moment is unknown.
  std::int64_t next_xid = 0;
  std::int64_t time_ms = 0;

  bool operator==(const ServerMoment&) const = default;
};

/// What is known about the rows that predate Coverage::since, the LSN from which the slot has
/// delivered every row. The numeric values are persisted.
enum class OlderRows : std::uint8_t {
  unknown = 0,
  none = 1,      ///< No older rows exist, because the outbox tables were empty.
  snapshot = 2,  ///< The slot was created with a snapshot, which publishes the older rows first.
};

class Coverage {
 public:
  Lsn since;  ///< The LSN from which the slot has delivered every row; invalid until it is known.
  /// The encoded time range of the rows that the slot may have missed, which the clean-up must
  /// keep. Empty until the clean-up has first scanned the tables.
  std::string rows_after;
  /// True if the slot may have missed rows before the LSN `since`; false if no loss is known.
  bool gap = true;
  OlderRows older = OlderRows::unknown;
  /// The server's xid and time at the first catalog check after the LSN `since`. Rows store no LSN,
  /// so they are compared with this instead.
  ServerMoment origin = {};
  /// A hash of the publication's row filters and the pipeline's filter, or zero for none.
  std::uint32_t row_filters = 0;
  /// The catalog version of each table's cleanup.time_column when the clean-up first scanned the
  /// tables. It is used to detect that the column was later altered or replaced.
  std::string time_columns = {};
  /// What the clean-up knows of cleanup.other_slots (other_slots.h); empty if it knows nothing.
  std::string other_slots = {};

  /// Resets the coverage to start at `lsn`, because earlier rows may never have reached the relay.
  void restart(Lsn lsn, bool after_gap);
  /// Takes the present rows of one table out of the coverage, until the clean-up has noted their
  /// times. Returns false, and changes nothing, if it has nothing to tell other rows by yet.
  bool leave_out(const std::string& oid, const std::string& time_column);
  /// Replaces this coverage with `stored` if that starts at a later LSN. The later start is the
  /// safe one, because the slot may have missed rows before it. With the same start, it leaves out
  /// the tables that `stored` leaves out.
  void adopt(const Coverage& stored);

  /// Serialises `since`, `gap` and `rows_after`, in the format that every release reads.
  std::string encode() const;
  /// Serialises the members that encode() omits; earlier releases ignore them. The text has no '@'
  /// or ';', and is empty if none is set.
  std::string encode_premises() const;
  /// Parses the output of encode() and encode_premises(); the latter is empty in checkpoints of
  /// earlier releases. If `text` is malformed, no row counts as delivered.
  static Coverage decode(std::string_view text, std::string_view premises);

  bool operator==(const Coverage&) const = default;
};

}  // namespace outrider
