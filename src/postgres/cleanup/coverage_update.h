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
  bool missed = false;    ///< True if the catalog check found that rows may have been missed.
  bool recorded = false;  ///< True if the event trigger logged all DDL since the previous check.
  bool fresh = false;     ///< True at the first catalog check of a slot that no relay has read.
  bool snapshot = false;  ///< True if the slot is new and a snapshot publishes older rows first.
};

/// Returns the point from which the slot has delivered every row, given the current catalog
/// metadata in `seen`. `before` is the result of the previous check, by this process or an earlier
/// one.
Coverage coverage_after_look(const CatalogState& before, const CatalogFacts& seen,
                             const CatalogRules& rules, const LookCircumstances& look);

}  // namespace outrider
