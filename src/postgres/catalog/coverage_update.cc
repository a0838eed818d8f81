#include "postgres/catalog/coverage_update.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/murmur2.h"

namespace outrider {
namespace {

struct RowFilters {
  std::uint32_t digest = 0;
  /// True if the event trigger's DDL log shows a publication row filter since the last check.
  bool recorded = false;
};

/// Hashes the publication's row filters, to detect when they change. Filters that the configuration
/// forbids are left to the catalog check to report. Hashing each pg_publication_rel row's OID and
/// xmin is enough, because PostgreSQL replaces that row whenever its filter changes.
RowFilters allowed_row_filters(const CatalogFacts& seen, const CatalogRules& rules) {
  RowFilters filters{rules.filter_digest};
  if (rules.plugin != Plugin::pgoutput || !rules.allow_row_filter) return filters;
  std::string entries;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      if (table.has_filter) entries += fmt::format("{} {} ", table.member_oid, table.member_xmin);
      filters.recorded |= std::ranges::count(table.gaps, "filtered", &RecordedGap::kind) > 0;
    }
  }
  if (!entries.empty()) filters.digest = (filters.digest + murmur2(entries)) | 1U;
  return filters;
}

}  // namespace

// A listed table that is new may hold copies or rows loaded beforehand. So may an attached
// partition; those rows are recognised by their xmin, which a rewrite replaces. If `before` comes
// from a release that did not relay inheritance children (it has no CatalogCheckpoint), all
// children count as added.
std::vector<std::string> tables_to_leave_out(const CatalogState& before, const CatalogFacts& seen) {
  const Traces old = before.checkpoint ? before.checkpoint->traces : Traces();
  std::vector<std::string> oids;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      const bool is_new = before.checkpoint ? tables == &seen.tables && !before.relays(table.oid)
                                            : has_trace(table.traces, TraceKind::children);
      if (is_new || (!table.leaves.empty() && has_trace(table.traces, TraceKind::rewrite, old))) {
        oids.push_back(table.oid);
      }
    }
  }
  return oids;
}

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
  if (first) {
    // If a relay read this slot but stopped before its first catalog check, coverage can only start
    // now. That is no evidence of lost rows, so `gap` is left unchanged.
    if (!look.fresh) coverage.restart(seen.lsn, coverage.gap);
  } else if (!look.fresh &&
             (filters_changed || (!look.followed && before.identity != identity_of(seen)))) {
    coverage.restart(seen.lsn, true);
  } else if (!has_origin) {
    // Assume that rows were missed, because the existing rows may predate the slot.
    coverage.gap = true;
  }
  if (coverage.since.is_valid() && coverage.origin.next_xid == 0) coverage.origin = seen.moment;
  coverage.row_filters = filters.digest;
  // Rows that predate the slot count as published if the initial snapshot sends them. Do not assume
  // that if an outbox.tables pattern matched any table, because the snapshot may omit it.
  if (first && seen.matches.empty()) {
    if (look.snapshot) coverage.older = OlderRows::snapshot;
    if (std::ranges::none_of(seen.tables, &CatalogTable::may_have_rows)) {
      coverage.older = OlderRows::none;
    }
  }
  return coverage;
}

}  // namespace outrider
