// Coverage records since when the slot has delivered every row of the outbox tables.
//
// Only newer rows are known to be published (published_rows.h). Coverage restarts with a new slot,
// with every gap that the catalog watch reports, and with a changed row filter (coverage_update.h).
// It is stored in the checkpoint. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "outrider/base/lsn.h"

namespace outrider {

/// A moment on the server, as an xid and a time that rows can be compared with.
struct ServerMoment {
  std::int64_t next_xid = 0;  ///< Includes the epoch; zero if the moment is unknown.
  std::int64_t time_ms = 0;

  bool operator==(const ServerMoment&) const = default;
};

/// What is known about the rows that predate the coverage. The numeric values are persisted.
enum class OlderRows : std::uint8_t {
  unknown = 0,
  none = 1,      ///< The tables were empty.
  snapshot = 2,  ///< The slot was made with a snapshot, which publishes them first.
};

class Coverage {
 public:
  Lsn since;  ///< Invalid until it is known.
  /// The times of the rows that predate the coverage (NotedTime); empty until the first survey.
  std::string rows_after;
  /// The coverage restarted because rows may have been missed. If false, no loss is known.
  bool gap = true;
  OlderRows older = OlderRows::unknown;
  ServerMoment origin = {};       ///< The moment of the first catalog check after `since`.
  std::uint32_t row_filters = 0;  ///< A digest of the active row filters, or zero for none.
  std::string time_columns = {};  ///< Which columns `rows_after` was read from (NotedTime).

  /// Restarts the coverage, because rows committed before `lsn` may never have arrived.
  void restart(Lsn lsn, bool after_gap);
  /// Adopts a stored coverage if it starts later, so that no gap is forgotten.
  void adopt(const Coverage& stored);

  /// Encodes the first three members, in the format that every release reads.
  std::string encode() const;
  /// Encodes the other members, which earlier releases ignore. The text has no '@' or ';', and is
  /// empty if none is set.
  std::string encode_premises() const;
  /// Text that cannot be read covers nothing. Earlier releases stored no `premises`.
  static Coverage decode(std::string_view text, std::string_view premises);

  bool operator==(const Coverage&) const = default;
};

}  // namespace outrider
