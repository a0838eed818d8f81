#include "postgres/tenants/catalog_matches.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "outrider/route/outbox_layout.h"

namespace outrider {
namespace {

bool has(const CatalogCheckpoint& checkpoint, TraceKind kind, const CatalogTable& table) {
  return checkpoint.traces.contains(trace_of(kind, table.oid));
}

bool is_relayed(const CatalogCheckpoint& checkpoint, const CatalogTable& table) {
  return has(checkpoint, TraceKind::table, table) && !has(checkpoint, TraceKind::unrelayed, table);
}

/// True if the table was created after the checkpoint and has been replicated under its current
/// name ever since, so that none of its rows can have been missed.
bool is_born_outbox(const CatalogCheckpoint& before, const CatalogFacts& seen,
                    const CatalogTable& table, const CatalogRules& rules) {
  const std::uint32_t birth = table.created_xmin;
  const bool published =
      rules.plugin == Plugin::wal2json || seen.publication.all_tables ||
      table.member_xmin == birth ||
      (!table.schema_member_oid.empty() && !xid_precedes(birth, table.schema_member_xmin));
  return published && !xid_precedes(birth, before.xid) && table.type_xmin == birth &&
         !table.schema_is_newer;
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
    finding.weight = std::min(finding.weight, CatalogFinding::Weight::gap);
  }
  return found;
}

Findings find_earlier_rows(const CatalogCheckpoint& before, const CatalogFacts& seen,
                           const CatalogRules& rules, bool rule_changed, bool recorded) {
  Findings found;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      if (is_relayed(before, table) || !is_relayed(seen.checkpoint, table) || !table.may_have_rows)
        continue;
      if (rule_changed || has(before, TraceKind::unrelayed, table) ||
          (tables == &seen.matches && !recorded && !is_born_outbox(before, seen, table, rules))) {
        found.push_back(
            {CatalogFinding::Weight::gap,
             "table " + quote_table_name(table.name) +
                 " is relayed from now on, but its earlier rows, however old, may not be; "
                 "the clean-up keeps them",
             "",
             {table.name},
             true});
      }
    }
  }
  return found;
}

}  // namespace outrider
