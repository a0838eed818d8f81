// Catalog checks for tables that become outboxes later, through a pattern or a changed rule.
//
// A pattern's matches come and go, and an error in one never stops the others: its rows are
// reported as a gap, and the clean-up keeps them. Pure.
#pragma once

#include <optional>

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// Returns why the rows of some matches do not reach the stream, and leaves a trace for each.
Findings mark_unrelayed(CatalogFacts& seen, const CatalogRules& rules);

/// Runs find_drift() on the matches that were already relayed, or find_remade() if there is no
/// earlier `good` check.
Findings find_match_changes(const std::optional<CatalogFacts>& good,
                            const std::optional<CatalogCheckpoint>& before, CatalogFacts seen,
                            const CatalogRules& rules, bool inherited);

/// Finds tables that became relayed after the checkpoint and may already have had rows. `recorded`
/// means that the event trigger reports these itself, unless the rule has changed.
Findings find_earlier_rows(const CatalogCheckpoint& before, const CatalogFacts& seen,
                           const CatalogRules& rules, bool rule_changed, bool recorded);

}  // namespace outrider
