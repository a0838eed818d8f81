// VerifiedPoint is what was true of an outbox table at a moment that the stream has since passed.
//
// Whatever left the table before that moment took no unsent row along, so a gap is judged only by
// what has changed since (table_census.h). The point is stored as JSON in a second row of
// outrider.receipt_tables, whose slot name no pipeline can have. That needs no migration.
// Pure. Rules: docs/internals/design/receipts.md.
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

/// What the server's statistics say about the table's deletes. They count those that were rolled
/// back too, arrive late, and begin anew after a crash. So they can only raise a doubt.
struct DeleteCount {
  std::int64_t reset_us = 0;  ///< When the server's statistics began.
  std::int64_t deleted = 0;
  std::int64_t explained = 0;  ///< So many of the oldest receipts have no row.
  /// Moves when rows leave whose receipts cannot be counted; zero while there is nothing to leave.
  Second front = 0;
  Second front_moved_at = 0;  ///< Zero once the count has had the time to catch up.

  std::int64_t unexplained() const { return deleted - explained; }
  bool operator==(const DeleteCount&) const = default;
};

/// A gap in which no delete was counted, though one may be yet.
struct Recheck {
  /// The server counts a delete within ten seconds, or within a minute under contention.
  static constexpr Second kCountLag = 60;

  Second from = 0;
  Second until = 0;

  bool is_pending() const { return until != 0; }
  bool is_due(Second now) const { return is_pending() && now > until + kCountLag; }
  bool operator==(const Recheck&) const = default;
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
  std::vector<RowStorage> storage;      ///< Without the partitions for past times.
  std::vector<std::int64_t> key_files;  ///< Of the primary key's indexes that were rebuilt.
  std::map<Second, GoneRows> gone;
  bool gone_were_old = false;  ///< The last rows to leave had been there for long, as in a purge.
  bool rows_have_stayed = false;
  /// The second of the last rows that left at once and are no longer in `gone`. It is zero again
  /// once the rows of a day have stayed.
  Second left_at_once = 0;
  DeleteCount deletes;  ///< While there is a recheck, they stay those from before its gap.
  Recheck recheck;

  std::string encode() const;
  /// Nothing if the text is damaged, or of another format.
  static std::optional<VerifiedPoint> decode(std::string_view text);

  bool operator==(const VerifiedPoint&) const = default;
};

/// A jsonb expression for the members of a point that come from the catalog. The arguments are
/// expressions for the table's OID and the name of its time column. It locks no outbox table.
std::string present_point_sql(std::string_view oid, std::string_view time);
/// An array of the OIDs of the primary key's indexes, in the table with this OID and its
/// partitions.
std::string key_indexes_sql(std::string_view oid);
/// An expression for DeleteCount::deleted of the table with this OID, and one for its reset_us.
std::string deleted_count_sql(std::string_view oid);
inline constexpr char kCountResetSql[] =
    "coalesce((pg_catalog.date_part('epoch', pg_catalog.pg_stat_get_bgwriter_stat_reset_time()) "
    "* 1000000)::bigint, 0)";

/// Notes in the points of these tables a recheck of the gap that ends now.
std::string order_recheck_sql(const std::string& slot, const std::vector<std::string>& tables,
                              WallTime gap_from);

}  // namespace outrider
