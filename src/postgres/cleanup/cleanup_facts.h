// CleanupFacts holds catalog metadata about the outbox tables, their partitions and child tables.
//
// CleanupSql queries this metadata. The clean-up uses it to plan its table scans, and
// receipted_rows.h uses it to decide which rows may be deleted.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "core/model/change.h"
#include "core/route/outbox_layout.h"
#include "postgres/cleanup/polled_marks.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/table/column_traits.h"

namespace outrider {

/// The unit that the clean-up scans: a table, a partition, or a group of children or hash
/// partitions that cannot be read separately (table_parts.h).
struct CleanupLeaf {
  std::size_t table = 0;  ///< An index into CleanupFacts::tables.
  std::string name;       ///< The schema-qualified SQL name of the first table in `members`.
  std::string oid;
  std::vector<std::string> members;  ///< The OIDs of its physical tables.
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

/// The current catalog metadata of the column that the cleanup.time_column setting names.
struct TimeColumn {
  std::string name;
  std::int64_t type = 0;  ///< The column's type OID, or zero if the table has no such column.
  std::int64_t number = 0;

  bool is_time() const { return is_timestamp_type(type); }
  /// Returns whether the type is timestamp without time zone, which is read as UTC.
  bool lacks_zone() const { return type == kTimestampOid; }
};

/// A pipeline that reads a table, and the evidence by which it shows that it has sent a row.
struct TableReader {
  std::string name;               ///< For messages.
  std::string slot;               ///< Empty if the pipeline polls.
  std::string selected = "true";  ///< The SQL condition that its filter selects the row `o`.
  /// For a pipeline with a slot, the marks from the time when it polled.
  std::optional<PolledMarks> marks = {};
  std::optional<TableReceipts> receipts = {};
  /// True if the pipeline's DSN has another address. It then counts only if its slot is here.
  bool may_be_elsewhere = false;
  bool has_other_file = false;  ///< A poller that only outrider.owners shows.
};

struct CleanupTable {
  QualifiedName name;
  std::string oid;
  std::string owner;
  TimeColumn time;
  bool by_time = false;  ///< True if the table is range-partitioned by the time column.
  std::optional<PolledMarks> marks;
  std::optional<PolledMarks> default_marks;  ///< For a poller of another file.
  bool is_partitioned = false;
  /// True if a pattern in outbox.tables selected the table. An error on such a table does not stop
  /// the clean-up of the others.
  bool is_match = false;
  /// True if this clean-up round skips the table because it is locked, dropped or failing. Only
  /// tables selected by a pattern are skipped.
  bool skipped = false;
  std::optional<Error> fault;
  /// The SQL condition that some pipeline's filter, or cleanup.other_types, selects the row `o`.
  std::string selected = "true";
  /// The pipeline that cleans up comes first.
  std::vector<TableReader> readers;
  /// True if a row must also be behind the mark: a slot in cleanup.other_slots has no receipts, or
  /// the table has inheritance children, whose rows its primary key does not tell apart.
  bool needs_mark = false;
  /// True if this pipeline keeps receipts, but has not registered the table yet.
  bool awaits_receipts = false;
  /// The statement with which a person removes the rows that are older than the retention now.
  std::string removal_by_hand;

  bool has_receipts() const {
    return std::ranges::any_of(readers, [](const auto& each) { return each.receipts.has_value(); });
  }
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
  bool has_receipts = false;  ///< True if the database has receipts that our role may read.
  bool has_owners = false;    ///< The same for outrider.owners.
};

}  // namespace outrider
