// CleanupFacts: what the catalog says about the outbox tables and their parts.
//
// CleanupSql asks for them. The clean-up reads its tables by them, and published_rows.h needs them
// to say which rows are known to be published. Plain data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/model/change.h"
#include "outrider/route/outbox_layout.h"

namespace outrider {

/// One table that holds rows.
struct CleanupMember {
  std::string oid;
  /// The transactions that attached it and its ancestors; empty: it is the outbox table itself.
  std::string attached_by;
  /// The last of these, unless it is so old that its number says nothing any more.
  std::string since_xid = {};
};

/// A part of an outbox table, as table_parts.h describes it.
struct CleanupLeaf {
  std::size_t table = 0;  ///< Index into the tables of the same facts.
  std::string name;       ///< Of the first member, as SQL names it, with its schema.
  std::string oid;
  std::vector<CleanupMember> members;
  std::string version;     ///< Changes when its rows may have moved, or are judged differently.
  std::int64_t pages = 0;  ///< Of the largest member.
  std::int64_t writes = 0;
  std::int64_t deletes = 0;
  std::string ends_at;        ///< Its rows are older than this; empty: it has no end in time.
  bool is_default = false;    ///< The partition for rows of days that nobody made.
  bool is_day = false;        ///< Has an end in time, so that it can go as a whole.
  bool is_over = false;       ///< That end is older than the retention.
  bool is_young = false;      ///< By its bounds it cannot have a row that is old enough.
  bool has_triggers = false;  ///< One of them may keep a row that is deleted.
  bool through_root = false;  ///< Our role has its rights on the outbox table only.
  std::string bounds;         ///< The answer to part_bounds_sql(), once it was asked.

  bool lacks_bounds() const { return through_root && bounds.empty(); }
};

/// How a match joined the publication. Rows that the same transaction wrote before are not relayed.
struct CleanupMembership {
  std::string xid;  ///< Empty: the table has no entry of its own.
  /// The commands of that transaction between the table's creation and the entry, if it made both.
  std::int64_t first_command = 0;
  std::int64_t end_command = 0;
};

/// The column of cleanup.time_column, as the catalog has it now.
struct TimeColumn {
  std::string name;
  std::int64_t type = 0;  ///< 0: the table has no such column.
  std::int64_t number = 0;
  std::uint32_t altered_by = 0;  ///< The last transaction that wrote its row of pg_attribute.
  /// It was altered and the table was rewritten, so ALTER TYPE may have given it other values.
  bool may_be_converted = false;

  bool is_time() const { return type == kTimestamptzOid || type == kTimestampOid; }
  bool lacks_zone() const { return type == kTimestampOid; }  ///< It is then read as UTC.
  /// "number.type.altered_by"
  std::string stamp() const;
};

struct CleanupTable {
  QualifiedName name;
  std::string oid;
  std::string owner;
  TimeColumn time;
  bool by_time = false;  ///< Partitioned by ranges of the time column.
  bool has_processed_at = false;
  bool has_refusals = false;  ///< outrider.polling_refusals may name rows of it.
  bool is_match = false;      ///< Of a pattern: whatever is wrong with it holds up no other table.
  bool skipped = false;       ///< A match that is locked, gone or at fault is left out of a round.
  std::optional<Error> fault;
  CleanupMembership membership;
};

/// The bounds of a partition in UTC, each like "2026-01-31 00:00:00".
struct TimeRange {
  std::string begins;
  std::string ends;
};

struct CleanupFacts {
  std::vector<CleanupTable> tables;
  std::vector<CleanupLeaf> leaves;  ///< Of each table in turn; partitions by time, oldest first.
  std::optional<Error> missing;     ///< Names a listed table that does not exist.
  std::int64_t now_ms = 0;
  std::int64_t next_xid = 0;  ///< With its epoch.
};

}  // namespace outrider
