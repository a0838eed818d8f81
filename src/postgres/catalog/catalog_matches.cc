#include "postgres/catalog/catalog_matches.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

bool has(const CatalogCheckpoint& checkpoint, TraceKind kind, const CatalogTable& table) {
  return checkpoint.traces.contains(trace_of(kind, table.oid));
}

bool is_relayed(const CatalogCheckpoint& checkpoint, const CatalogTable& table) {
  return has(checkpoint, TraceKind::table, table) && !has(checkpoint, TraceKind::unrelayed, table);
}

/// True if the table was created after the checkpoint and has had its current name ever since. The
/// event trigger publishes a new match and grants its schema in subtransactions, which makes the
/// schema look newer than the table.
bool is_newborn(const CatalogCheckpoint& before, const CatalogTable& table) {
  const std::uint32_t birth = table.created_xmin;
  const bool by_trigger = table.joined_before_inserts && table.member_xmin != birth;
  return !xid_precedes(birth, before.xid) && table.type_xmin == birth &&
         (!table.schema_is_newer || by_trigger);
}

/// True if the stream covered the table before it existed, so that it needs no ALTER PUBLICATION.
bool is_covered_from_birth(const CatalogFacts& seen, const CatalogTable& table,
                           const CatalogRules& rules) {
  return rules.plugin == Plugin::wal2json || seen.publication.all_tables ||
         (!table.schema_member_oid.empty() &&
          !xid_precedes(table.created_xmin, table.schema_member_xmin));
}

std::string membership_trace(const CatalogTable& table) {
  return trace_of(TraceKind::membership,
                  table.schema_member_oid.empty() ? table.member_oid : table.schema_member_oid);
}

/// Returns the OIDs of all partitions and inheritance children.
std::set<std::string> members_of_outboxes(const CatalogFacts& seen) {
  std::set<std::string> oids;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      for (const CatalogMember& member : table.members) {
        if (member.name != table.name) oids.insert(std::to_string(member.oid));
      }
    }
  }
  return oids;
}

}  // namespace

Findings mark_unrelayed(CatalogFacts& seen, const CatalogRules& rules) {
  Findings flaws;
  const std::set<std::string> members = members_of_outboxes(seen);
  for (const CatalogTable& table : seen.matches) {
    if (table.oid.empty() || (table.is_partition && members.contains(table.oid))) continue;
    seen.checkpoint.traces.insert(membership_trace(table));
    if (auto flaw = find_flaw(seen, table, rules)) {
      if (table.is_partition) flaw->repair = "add its partitioned table to outbox.tables";
      seen.checkpoint.traces.insert(trace_of(TraceKind::unrelayed, table.oid));
      flaws.push_back(std::move(*flaw));
    }
  }
  return flaws;
}

Findings find_match_changes(const std::optional<CatalogFacts>& good,
                            const std::optional<CatalogCheckpoint>& before, CatalogFacts seen,
                            const CatalogRules& rules, bool inherited) {
  CatalogFacts earlier = good.value_or(CatalogFacts());
  std::map<std::string, const CatalogTable*> known;
  for (const CatalogTable& table : earlier.matches) known[table.oid] = &table;
  earlier.tables.clear();
  seen.tables.clear();
  for (const CatalogTable& table : seen.matches) {
    if (!is_relayed(seen.checkpoint, table) || (before && !is_relayed(*before, table))) continue;
    seen.tables.push_back(table);
    earlier.tables.push_back(known.contains(table.oid) ? *known[table.oid] : table);
  }
  if (before) seen.slot_catalog_xmin = before->xid;
  Findings found = good ? find_drift(earlier, seen, rules) : find_remade(seen, rules, inherited);
  std::erase_if(found, [](const CatalogFinding& each) { return each.tables.empty(); });
  for (CatalogFinding& finding : found) {
    // A table that stood in for a match has come and gone between two checks, as any match may.
    // Only a checkpoint tells whether an earlier relay saw the match away, and skipped its rows.
    if (!before && finding.evidence == CatalogFinding::Evidence::elsewhere) {
      finding.evidence = CatalogFinding::Evidence::trace;
    }
    const bool is_back = finding.evidence == CatalogFinding::Evidence::elsewhere;
    finding.weight = std::min(
        finding.weight, is_back ? CatalogFinding::Weight::harmless : CatalogFinding::Weight::gap);
  }
  return found;
}

Findings find_unrecorded_returns(const CatalogCheckpoint& before, const CatalogFacts& seen,
                                 const CatalogRules& rules) {
  Findings found;
  // A check that lists no membership at all shows nothing about a single one.
  if (rules.plugin != Plugin::pgoutput || !has_trace(before.traces, TraceKind::membership)) {
    return found;
  }
  for (const CatalogTable& table : seen.matches) {
    if (!table.has_new_entries && is_relayed(before, table) &&
        !before.traces.contains(membership_trace(table))) {
      found.push_back(doubt_about(table, CatalogFinding::Evidence::window,
                                  "outbox table " + quote_table_name(table.name) +
                                      " was published anew, and the event trigger did not fire"));
    }
  }
  return found;
}

Findings find_earlier_rows(const CatalogCheckpoint& before, const CatalogFacts& seen,
                           const CatalogRules& rules, bool rule_changed, bool recorded) {
  Findings found;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      if (is_relayed(before, table) || !is_relayed(seen.checkpoint, table)) continue;
      const bool is_match = tables == &seen.matches;
      const bool is_covered = is_covered_from_birth(seen, table, rules);
      const bool is_usual =
          !is_match || (is_newborn(before, table) && (is_covered || !table.member_oid.empty()));
      const bool was_out = rule_changed || has(before, TraceKind::unrelayed, table);
      // find_drift() and find_remade() judge a listed table that was not published at its birth.
      const bool is_judged = !is_match && table.member_xmin != table.type_xmin;
      // wal2json goes by names, and the transaction that creates a match may have renamed it too.
      const bool is_safe =
          is_usual && is_covered && (!is_match || rules.plugin == Plugin::pgoutput);
      if (!was_out && (recorded || is_judged || is_safe)) continue;
      found.push_back(doubt_about(
          table,
          is_usual && !was_out ? CatalogFinding::Evidence::faint : CatalogFinding::Evidence::window,
          "table " + quote_table_name(table.name) +
              " is relayed from now on, but its earlier rows, however old, may not be"));
      found.back().older_rows = true;
    }
  }
  return found;
}

}  // namespace outrider
