// Coverage: since when the slot has delivered every row of the outbox tables.
//
// Only rows that are newer than that are known to be published (published_rows.h). Coverage begins
// anew with another slot, with every gap that the catalog watch reports, and with another row
// filter (coverage_update.h). It is stored with the position. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "outrider/base/lsn.h"

namespace outrider {

/// A moment on the server, in the two measures that a row can be compared with.
struct ServerMoment {
  std::int64_t next_xid = 0;  ///< With its epoch; 0: the moment is not known.
  std::int64_t time_ms = 0;

  bool operator==(const ServerMoment&) const = default;
};

/// The rows that were there when the coverage began. The numbers are stored.
enum class OlderRows : std::uint8_t {
  unknown = 0,
  none = 1,      ///< The tables were empty.
  snapshot = 2,  ///< The slot was made with a snapshot, which publishes them first.
};

class Coverage {
 public:
  Lsn since;  ///< Invalid: not known yet.
  /// The times of the rows that were there then (NotedTime); empty until the clean-up has looked.
  std::string rows_after;
  /// It began anew because rows may have been passed by; else nothing is known against older ones.
  bool gap = true;
  OlderRows older = OlderRows::unknown;
  ServerMoment origin = {};       ///< Of the first look at the catalog since.
  std::uint32_t row_filters = 0;  ///< A digest of those that are in force; 0: none.
  std::string time_columns = {};  ///< Which columns `rows_after` was read from (NotedTime).

  /// Rows committed before `lsn` may never have arrived.
  void restart(Lsn lsn, bool after_gap);
  /// Takes over a stored coverage if it is the younger, so that no gap is forgotten.
  void adopt(const Coverage& stored);

  /// The first three members, as every release stores them.
  std::string encode() const;
  /// The others, which earlier releases pass over. The text has no '@' and no ';', and is empty
  /// if none is set.
  std::string encode_premises() const;
  /// Text that cannot be read covers nothing. Earlier releases stored no `premises`.
  static Coverage decode(std::string_view text, std::string_view premises);

  bool operator==(const Coverage&) const = default;
};

}  // namespace outrider
