// What a look at the catalog means for tables that become outboxes later, by a pattern or a new
// rule.
//
// A pattern's matches come and go, and a fault of one never stops the others: its rows are reported
// as a gap, and the clean-up keeps them. Pure.
#pragma once

#include <optional>

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// Returns why the rows of some matches do not reach the stream, and leaves a trace for each.
Findings mark_unrelayed(CatalogFacts& seen, const CatalogRules& rules);

/// What find_drift() or, without a `good` look, find_remade() says of the matches that were there.
Findings find_match_changes(const std::optional<CatalogFacts>& good,
                            const std::optional<CatalogCheckpoint>& before, CatalogFacts seen,
                            const CatalogRules& rules, bool inherited);

/// Tables that are relayed now and were not at the checkpoint, if they may have had rows by then.
/// `recorded`: the event trigger reports that itself, as long as the rule is the same.
Findings find_earlier_rows(const CatalogCheckpoint& before, const CatalogFacts& seen,
                           const CatalogRules& rules, bool rule_changed, bool recorded);

}  // namespace outrider
