// Decides after a successful catalog check whether the coverage (the period in which the slot has
// delivered every row) continues or restarts.
//
// Whether a row counts as published depends on the replication stream, which is checked here, and
// on the row's time column, which published_rows.h checks. Nothing here does I/O.
#pragma once

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// Describes the relay's situation at a catalog check, which the catalog itself does not show.
struct LookCircumstances {
  /// True if no DDL since the previous check can have passed without a doubt: this process made
  /// that check too, or the event trigger logged all DDL.
  bool followed = false;
  bool fresh = false;     ///< True at the first catalog check of a slot that no relay has read.
  bool snapshot = false;  ///< True if the slot is new and a snapshot publishes older rows first.
};

/// Returns the OIDs of the tables whose present rows are not covered although nothing is in doubt.
std::vector<std::string> tables_to_leave_out(const CatalogState& before, const CatalogFacts& seen);

/// Returns the point from which the slot has delivered every row, given the current catalog
/// metadata in `seen`. `before` is the result of the previous check, by this process or an earlier
/// one.
Coverage coverage_after_look(const CatalogState& before, const CatalogFacts& seen,
                             const CatalogRules& rules, const LookCircumstances& look);

}  // namespace outrider
