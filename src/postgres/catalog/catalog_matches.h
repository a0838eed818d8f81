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

/// Finds DDL that may have kept rows of already relayed, pattern-matched tables out of the
/// replication stream. It compares the current catalog, `seen`, with `good`, the catalog at the
/// last successful check. Without `good`, it reports the DDL that the slot has yet to decode.
Findings find_match_changes(const std::optional<CatalogFacts>& good,
                            const std::optional<CatalogCheckpoint>& before, CatalogFacts seen,
                            const CatalogRules& rules, bool inherited);

/// Finds tables that are relayed now but were not at checkpoint `before`, so their older rows may
/// be unsent. If `recorded`, the DDL event trigger reports newly matching tables, so they are
/// omitted, unless the configured tables changed (`rule_changed`), which the trigger cannot see.
Findings find_earlier_rows(const CatalogCheckpoint& before, const CatalogFacts& seen,
                           const CatalogRules& rules, bool rule_changed, bool recorded);

/// Finds the matches that left the publication and came back although the event trigger's log seems
/// complete. The log itself compares only those matches with the catalog that it has seen change.
Findings find_unrecorded_returns(const CatalogCheckpoint& before, const CatalogFacts& seen,
                                 const CatalogRules& rules);

}  // namespace outrider
