// Which rows are known to be published: the one definition, for clean-up, change-over and verify.
//
// A row is known to be published, or to be a dead letter, if polling has marked it, or if it was
// written within the slot's coverage and the slot has passed it. A row does not know its position
// in the WAL, and an UPDATE or a rewrite renews its xmin, so its time tells whether it is newer
// than the coverage (docs/adr/0026). Pure: the result is a condition on the row `o`.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "postgres/cleanup/cleanup_facts.h"
#include "postgres/cleanup/coverage.h"
#include "postgres/cleanup/noted_time.h"

namespace outrider {

/// Which rows the coverage includes. The first member that is set decides; without any, none.
struct CoveredRows {
  bool all = false;
  NotedTime noted = {};      ///< Covers rows outside the times that the first survey found.
  ServerMoment origin = {};  ///< Covers rows that are newer by both xid and time.

  bool is_surveyed() const { return all || !noted.time.empty(); }
};

/// Ignores noted times if the time column has since been replaced or possibly converted. The result
/// carries the current stamps.
CoveredRows covered_rows(const Coverage& coverage, const CleanupFacts& facts,
                         const std::string& time_column);

/// The covered rows that the clean-up may remove. Deletion is irreversible, so this trusts neither
/// the server's clock nor a snapshot, and keeps the rows that the first survey found.
CoveredRows removable_rows(const Coverage& coverage, const CleanupFacts& facts,
                           const std::string& time_column);

/// Whether any row of this table can be recognised as covered.
bool covers_some(const CoveredRows& covered, const CleanupTable& table);

/// The condition for the rows of these members of `table`. A statement that removes rows passes a
/// `mark`, and then checks in its own snapshot that the facts still hold. The slot has passed all
/// transactions before the mark; polling has no slot and passes an empty one.
std::string published_sql(const CleanupTable& table, std::span<const CleanupMember> members,
                          const CoveredRows& covered, const std::optional<std::string>& mark = {});
/// The condition for all members of a table, without a mark.
std::string published_sql(const CleanupFacts& facts, std::size_t table, const CoveredRows& covered);
/// The condition as a boolean value, for a statement that does not alias the table as `o`.
std::string published_value_sql(const CleanupFacts& facts, std::size_t table,
                                const CoveredRows& covered);

/// The condition that new rows get NULL in the column of this pg_attribute row.
std::string starts_as_null_sql(std::string_view attribute);
/// The row's time, with a zone.
std::string row_time_sql(const CleanupTable& table);
/// The expression for CleanupMember::attached_by.
std::string attached_by_sql(const std::string& oid);
/// Computes CleanupMember::since_xid. pg_inherits has no unfrozen row older than `frozen_before`.
std::string last_attachment(std::string_view attached_by, std::uint32_t frozen_before,
                            std::uint32_t next_xid);

}  // namespace outrider
