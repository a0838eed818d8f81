// Catalog checks for tables that become outboxes later, because they match a table pattern or the
// configured list of tables changes.
//
// Pattern-matched tables come and go, and an error in one never stops the others: its rows are
// reported as possibly unsent, and the outbox clean-up does not delete them. Pure.
#pragma once

#include <optional>

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// Returns a finding for each pattern-matched table whose rows are not replicated, and flags the
/// table as not relayed in `seen.checkpoint`.
Findings mark_unrelayed(CatalogFacts& seen, const CatalogRules& rules);

/// Finds catalog changes that may have kept rows of already relayed, pattern-matched tables out of
/// the stream. It compares `seen` with `good`, the catalog at the last successful check. Without
/// `good`, it reports the changes that the slot has yet to decode.
Findings find_match_changes(const std::optional<CatalogFacts>& good,
                            const std::optional<CatalogCheckpoint>& before, CatalogFacts seen,
                            const CatalogRules& rules, bool inherited);

/// Finds tables that have only been relayed since the checkpoint, so that their older rows may be
/// unsent. `recorded` is true if the DDL event trigger reports newly matching tables itself; it
/// cannot report those added by a change of the configured tables (`rule_changed`).
Findings find_earlier_rows(const CatalogCheckpoint& before, const CatalogFacts& seen,
                           const CatalogRules& rules, bool rule_changed, bool recorded);

}  // namespace outrider
