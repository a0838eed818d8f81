// Defines which outbox rows are known to be published. The clean-up, `outrider change-over`
// and `outrider verify` all use this definition.
//
// A row is known to be published (or dead-lettered) if polling has marked it as sent, or if it
// was written within the slot's coverage (the period in which it delivered every row) and the slot
// has advanced past it. A row stores no LSN, and an UPDATE or a rewrite changes its xmin, so its
// timestamp decides whether it falls in that period (docs/internals/design/receipts.md). These
// functions do no I/O; they build SQL conditions on the table alias `o`.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "postgres/catalog/coverage.h"
#include "postgres/catalog/noted_time.h"
#include "postgres/cleanup/cleanup_facts.h"

namespace outrider {

/// The criteria that identify rows written since the slot began to deliver every row. Of `all`,
/// `noted` and `origin`, the first that is set applies; if none is set, no row qualifies.
struct CoveredRows {
  bool all = false;
  /// The time ranges of the rows that existed at the clean-up's first full scan. A row dated
  /// outside these ranges was written later, so the slot delivers it.
  NotedTime noted = {};
  /// A row whose xmin and timestamp are both after this moment is delivered by the slot.
  ServerMoment origin = {};

  bool is_surveyed() const { return all || !noted.time.empty(); }
};

/// Returns the criteria that identify rows written since the slot began to deliver every row. The
/// time ranges saved in `coverage` are ignored if the time column was later replaced, or ALTER TYPE
/// may have changed its values. The result includes the current version of each time column.
CoveredRows covered_rows(const Coverage& coverage, const CleanupFacts& facts,
                         const std::string& time_column);

/// Returns which rows the clean-up may treat as delivered. Deletion is irreversible, so rows that
/// existed at the first full scan are excluded, even if the server's clock or an initial snapshot
/// suggests that they were published.
CoveredRows removable_rows(const Coverage& coverage, const CleanupFacts& facts,
                           const std::string& time_column);

/// Forgets the memberships that began with the transaction `since` or later. The relay has examined
/// those tables, and left out each that had a row from before its ALTER PUBLICATION.
void trust_examined_memberships(CleanupFacts& facts, std::int64_t since);

/// Returns whether `covered` can identify any row of this table as delivered by the slot.
bool covers_some(const CoveredRows& covered, const CleanupTable& table);

/// Returns the SQL condition that a row in `members`, the physical tables of `table`, is known to
/// be published. To remove rows, pass `mark`: an xid before which the slot has delivered every
/// transaction (empty when polling). The condition then also verifies, in the statement's own
/// snapshot, that the catalog entries it relies on are unchanged.
std::string published_sql(const CleanupTable& table, std::span<const CleanupMember> members,
                          const CoveredRows& covered, const std::optional<std::string>& mark = {});
/// Returns the SQL condition that a row anywhere in the table is known to be published, assuming
/// that the slot has advanced past the row's transaction.
std::string published_sql(const CleanupFacts& facts, std::size_t table, const CoveredRows& covered);
/// Returns an SQL boolean that is true if the current row is known to be published. Unlike
/// published_sql(), it does not require the table to have the alias `o`.
std::string published_value_sql(const CleanupFacts& facts, std::size_t table,
                                const CoveredRows& covered);

/// Returns the SQL condition that the row was written by a transaction before `mark`.
std::string behind_mark_sql(const std::string& mark);

/// Returns the SQL expression for the row's time column as a timestamptz.
std::string row_time_sql(const CleanupTable& table);
/// Returns an SQL expression that lists the xids that attached table `oid` to its parent, and each
/// ancestor to its own parent (the xmin of their pg_inherits rows).
std::string attached_by_sql(const std::string& oid);
/// Returns the latest unfrozen xid in `attached_by`, a list of pg_inherits xmin values, or an empty
/// string. An xid older than `frozen_before` counts as frozen.
std::string last_attachment(std::string_view attached_by, std::uint32_t frozen_before,
                            std::uint32_t next_xid);

}  // namespace outrider
