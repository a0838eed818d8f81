// VerifiedPoint is what was true of an outbox table at a moment that the stream has since passed.
//
// Whatever left the table before that moment took no unsent row along, so a gap is judged only by
// what has changed since (table_census.h). The point is stored as JSON in a second row of
// outrider.receipt_tables, whose slot name no pipeline can have. That needs no migration, and older
// releases ignore it. Pure. Rules: docs/internals/design/receipts.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "postgres/receipts/receipt_definition.h"

namespace outrider {

/// Follows the pipeline's slot in the rows of outrider.receipt_tables that hold its points.
inline constexpr char kPointSuffix[] = "/verified";

/// A table or partition that holds rows. TRUNCATE and a rewrite both give it another file.
struct RowStorage {
  std::int64_t oid = 0;
  std::int64_t file = 0;
  std::string name;

  bool operator==(const RowStorage&) const = default;
};

/// The sent rows of one second that have left the table, and not by a clean-up.
struct GoneRows {
  std::int64_t count = 0;
  /// Some left before any point had seen them, as when an application deletes its rows at once.
  bool left_at_once = false;

  bool operator==(const GoneRows&) const = default;
};

struct VerifiedPoint {
  /// The OID of outrider.receipt_tables. After a dump and restore it differs, and `storage` and
  /// `xid` mean nothing.
  std::int64_t catalog = 0;
  std::int64_t xid = 0;                ///< Every older transaction had ended.
  std::int64_t receipts_until_us = 0;  ///< When the last receipt that the point saw was written.
  std::string key_types;               ///< As CandidateTable has them, like `activity`.
  std::string activity;
  /// When the key was last found to have another type, and so its rows other ids; zero if never.
  Second converted_at = 0;
  /// The table has joined a running pipeline, and nobody has looked for rows that it brought along.
  bool is_new = false;
  std::vector<RowStorage> storage;  ///< Without the partitions for past times.
  std::map<Second, GoneRows> gone;

  std::string encode() const;
  /// Nothing if the text is damaged, or of another format.
  static std::optional<VerifiedPoint> decode(std::string_view text);

  bool operator==(const VerifiedPoint&) const = default;
};

/// A jsonb expression for the members of a point that come from the catalog. The arguments are
/// expressions for the table's OID and the name of its time column. It locks no outbox table.
std::string present_point_sql(std::string_view oid, std::string_view time);

}  // namespace outrider
