// CleanupFacts holds catalog metadata about the outbox tables, their partitions and child tables.
//
// CleanupSql queries this metadata. The clean-up uses it to plan its table scans, and
// published_rows.h uses it to decide which rows are known to be published.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "core/model/change.h"
#include "core/route/outbox_layout.h"
#include "postgres/cleanup/polled_marks.h"
#include "postgres/cleanup/removal_rule.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/table/column_traits.h"

namespace outrider {

/// One physical table with outbox rows: the outbox table itself, a partition or a child.
struct CleanupMember {
  std::string oid;
  /// The xids of the transactions that attached this partition or child to its parent, and each
  /// ancestor to its own parent, separated by commas. Empty for the outbox table itself.
  std::string attached_by;
  /// The latest xid that attached this table, or an ancestor, to its parent. Rows written before it
  /// may be unpublished. Empty if the xid is too old to compare with a row's xmin.
  std::string since_xid = {};
};

/// The unit that the clean-up scans: a table, a partition, or a group of children or hash
/// partitions that cannot be read separately (table_parts.h).
struct CleanupLeaf {
  std::size_t table = 0;  ///< An index into CleanupFacts::tables.
  std::string name;       ///< The schema-qualified SQL name of the first table in `members`.
  std::string oid;
  std::vector<CleanupMember> members;
  /// A fingerprint that changes when rows may have moved to other pages, or more rows may have
  /// become removable. The clean-up then discards its earlier scan results.
  std::string version;
  std::int64_t pages = 0;  ///< The page count of the largest table in `members`.
  std::int64_t writes = 0;
  std::int64_t deletes = 0;
  std::string ends_at;  ///< The partition's upper time bound; empty if it has none.
  bool is_default = false;
  /// True if the partition has an upper time bound, so that it can be dropped whole.
  bool is_day = false;
  /// True if the partition's upper time bound is older than the retention period.
  bool is_over = false;
  /// True if the partition's bounds are too recent for it to hold expired rows.
  bool is_young = false;
  bool has_triggers = false;  ///< True if the table has triggers, which may suppress a DELETE.
  /// True if queries must go through the parent outbox table, because our role has privileges only
  /// on the parent.
  bool through_root = false;
  std::string bounds;  ///< The partition constraint as an SQL condition; empty until it is queried.

  bool lacks_bounds() const { return through_root && bounds.empty(); }
};

/// Records when a table that matches an outbox.tables pattern was added to the publication. Rows
/// written earlier in the same transaction are not relayed.
struct CleanupMembership {
  /// The xid that added the table to the publication; empty if it is not listed there individually.
  std::string xid;
  /// The range of command ids (cmin) between creating the table and adding it to the publication,
  /// if one transaction did both. Rows written by these commands were not relayed.
  std::int64_t first_command = 0;
  std::int64_t end_command = 0;
};

/// The current catalog metadata of the column that the cleanup.time_column setting names.
struct TimeColumn {
  std::string name;
  std::int64_t type = 0;  ///< The column's type OID, or zero if the table has no such column.
  std::int64_t number = 0;
  std::uint32_t altered_by = 0;  ///< The last transaction that wrote the column's pg_attribute row.
  /// True if the column was altered and the table rewritten, so that ALTER TYPE may have changed
  /// the column's values.
  bool may_be_converted = false;

  bool is_time() const { return is_timestamp_type(type); }
  /// Returns whether the type is timestamp without time zone, which is read as UTC.
  bool lacks_zone() const { return type == kTimestampOid; }
  /// Returns a version string, "attnum.atttypid.xmin", which changes when the column is replaced or
  /// altered.
  std::string stamp() const {
    return std::to_string(number) + '.' + std::to_string(type) + '.' + std::to_string(altered_by);
  }
};

/// A pipeline that keeps receipts for a table.
struct ReceiptReader {
  TableReceipts receipts;
  Unreceipted unreceipted = Unreceipted::earlier_inferred;
};

struct CleanupTable {
  QualifiedName name;
  std::string oid;
  std::string owner;
  TimeColumn time;
  bool by_time = false;  ///< True if the table is range-partitioned by the time column.
  std::optional<PolledMarks> marks;
  bool is_partitioned = false;
  /// True if outrider.polling_refusals, which tracks the rows that polling failed to send, may list
  /// rows of this table.
  bool has_refusals = false;
  /// True if a pattern in outbox.tables selected the table. An error on such a table does not stop
  /// the clean-up of the others.
  bool is_match = false;
  /// True if this clean-up round skips the table because it is locked, dropped or failing. Only
  /// tables selected by a pattern are skipped.
  bool skipped = false;
  std::optional<Error> fault;
  CleanupMembership membership;
  /// The SQL condition that some pipeline's filter, or cleanup.other_types, selects the row `o`.
  std::string selected = "true";
  /// True if other slots need the rows too, about which a mark by polling says nothing.
  bool is_shared = false;
  std::vector<ReceiptReader> readers;
  /// True if this pipeline, or one in cleanup.other_slots, is not among the `readers`, or if the
  /// table has inheritance children, whose rows its primary key does not tell apart.
  bool needs_inference = true;
  /// True if this pipeline keeps receipts, but has not registered the table yet.
  bool awaits_receipts = false;
};

/// The bounds of a partition in UTC, each like "2026-01-31 00:00:00".
struct TimeRange {
  std::string begins;
  std::string ends;
  std::string partition;  ///< The name that it is to get.
};

struct CleanupFacts {
  std::vector<CleanupTable> tables;
  /// The tables and partitions to scan, grouped by outbox table, oldest time partition first.
  std::vector<CleanupLeaf> leaves;
  /// The error to report if a table named in outbox.tables does not exist.
  std::optional<Error> missing;
  std::int64_t now_ms = 0;
  std::int64_t next_xid = 0;  ///< The server's next transaction id, including the epoch.
};

}  // namespace outrider
