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
  /// The latest of those transactions, or empty if its xid is too old to compare.
  std::string since_xid = {};
};

/// A part of an outbox table, as table_parts.h describes it.
struct CleanupLeaf {
  std::size_t table = 0;  ///< An index into CleanupFacts::tables.
  std::string name;       ///< The first member's schema-qualified SQL name.
  std::string oid;
  std::vector<CleanupMember> members;
  /// Changes when rows may have moved, or their eligibility may have changed.
  std::string version;
  std::int64_t pages = 0;  ///< The size of the largest member.
  std::int64_t writes = 0;
  std::int64_t deletes = 0;
  std::string ends_at;        ///< The partition's upper time bound; empty if it has none.
  bool is_default = false;    ///< This is the default partition.
  bool is_day = false;        ///< It has an upper time bound, so it can be dropped whole.
  bool is_over = false;       ///< That bound is older than the retention.
  bool is_young = false;      ///< Its bounds exclude rows older than the retention.
  bool has_triggers = false;  ///< A trigger may suppress a DELETE.
  bool through_root = false;  ///< Our role has privileges only on the outbox table.
  std::string bounds;         ///< The result of part_bounds_sql(), once it has run.

  bool lacks_bounds() const { return through_root && bounds.empty(); }
};

/// How a table that matches a pattern joined the publication. Rows that the same transaction wrote
/// earlier are not relayed.
struct CleanupMembership {
  std::string xid;  ///< Empty if the table has no publication entry of its own.
  /// The range of command ids between creating and publishing the table, if one transaction did
  /// both.
  std::int64_t first_command = 0;
  std::int64_t end_command = 0;
};

/// The column of cleanup.time_column, as the catalog has it now.
struct TimeColumn {
  std::string name;
  std::int64_t type = 0;  ///< Zero if the table has no such column.
  std::int64_t number = 0;
  std::uint32_t altered_by = 0;  ///< The last transaction that wrote its row of pg_attribute.
  /// The column was altered and the table rewritten, so ALTER TYPE may have changed its values.
  bool may_be_converted = false;

  bool is_time() const { return type == kTimestamptzOid || type == kTimestampOid; }
  bool lacks_zone() const { return type == kTimestampOid; }  ///< Such values are read as UTC.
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
  bool is_match = false;      ///< The table matches a pattern, so its errors block no other table.
  bool skipped = false;  ///< A match that is locked, dropped or failing is skipped for a round.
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
  std::vector<CleanupLeaf> leaves;  ///< Grouped by table, with the oldest time partition first.
  std::optional<Error> missing;     ///< Names a listed table that does not exist.
  std::int64_t now_ms = 0;
  std::int64_t next_xid = 0;  ///< Includes the epoch.
};

}  // namespace outrider
