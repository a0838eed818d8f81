#include "postgres/cleanup/coverage_update.h"

#include <fmt/format.h>

#include <algorithm>

#include "outrider/base/murmur2.h"

namespace outrider {
namespace {

struct RowFilters {
  std::uint32_t digest = 0;
  bool recorded = false;  ///< True if the event trigger logged a row filter since the last check.
};

/// Hashes the publication's row filters if the configuration allows filters; otherwise the catalog
/// check reports them. Hashing each pg_publication_rel row's OID and xmin is enough, because
/// PostgreSQL replaces that row whenever its filter changes.
RowFilters allowed_row_filters(const CatalogFacts& seen, const CatalogRules& rules) {
  RowFilters filters;
  if (rules.plugin != Plugin::pgoutput || !rules.allow_row_filter) return filters;
  std::string entries;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      if (table.has_filter) entries += fmt::format("{} {} ", table.member_oid, table.member_xmin);
      filters.recorded |= std::ranges::count(table.gaps, "filtered", &RecordedGap::kind) > 0;
    }
  }
  filters.digest = entries.empty() ? 0 : murmur2(entries) | 1U;
  return filters;
}

/// Returns true if an outbox table was added or rewritten since the last catalog check. An added
/// table may hold rows that were never streamed. A rewrite gives every row a new xmin, so rows that
/// predate an ATTACH can no longer be recognised. Inheritance children count as added if `before`
/// has no CatalogCheckpoint, because the releases that wrote such states ignored them.
bool tables_have_changed(const CatalogState& before, const CatalogFacts& seen) {
  const Traces old = before.checkpoint ? before.checkpoint->traces : Traces();
  const auto is_new = [&before](const CatalogTable& each) { return !before.relays(each.oid); };
  const auto has_leaves = [](const CatalogTable& each) { return !each.leaves.empty(); };
  const bool other_table = before.checkpoint
                               ? std::ranges::any_of(seen.tables, is_new)
                               : has_trace(seen.checkpoint.traces, TraceKind::children);
  return other_table || (has_trace(seen.checkpoint.traces, TraceKind::rewrite, old) &&
                         (std::ranges::any_of(seen.tables, has_leaves) ||
                          std::ranges::any_of(seen.matches, has_leaves)));
}

}  // namespace

Coverage coverage_after_look(const CatalogState& before, const CatalogFacts& seen,
                             const CatalogRules& rules, const LookCircumstances& look) {
  Coverage coverage = before.coverage;
  const RowFilters filters = allowed_row_filters(seen, rules);
  const bool first = before.identity.empty();
  const bool has_origin = coverage.origin.next_xid != 0;
  // Checkpoints of earlier releases do not record row filters. With such a checkpoint, assume that
  // any change to the publication removed a filter.
  const bool filters_changed = filters.recorded || filters.digest != coverage.row_filters ||
                               (!has_origin && before.identity != identity_of(seen));
  if (look.missed) {
    coverage.restart(seen.lsn, true);
  } else if (first) {
    // An earlier run may have ended before its first catalog check; that alone implies no lost
    // rows.
    if (!look.fresh) coverage.restart(seen.lsn, coverage.gap);
  } else if (!look.fresh && (filters_changed || tables_have_changed(before, seen) ||
                             (!look.recorded && before.identity != identity_of(seen)))) {
    coverage.restart(seen.lsn, true);
  } else if (!has_origin) {
    // Assume a gap, because it is unknown whether the existing rows predate the slot.
    coverage.gap = true;
  }
  if (coverage.since.is_valid() && coverage.origin.next_xid == 0) coverage.origin = seen.moment;
  coverage.row_filters = filters.digest;
  // Rows that predate the slot stay "unknown" if any table was selected by a pattern, because the
  // initial snapshot may omit such a table.
  if (first && seen.matches.empty()) {
    if (look.snapshot && !look.missed) coverage.older = OlderRows::snapshot;
    if (std::ranges::none_of(seen.tables, &CatalogTable::may_have_rows)) {
      coverage.older = OlderRows::none;
    }
  }
  return coverage;
}

}  // namespace outrider
