#include "postgres/catalog/catalog_compare.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "base/murmur2.h"
#include "base/parse_number.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

using Weight = CatalogFinding::Weight;
using Evidence = CatalogFinding::Evidence;

std::string publication_title(const CatalogRules& rules) {
  return "publication \"" + rules.publication + "\"";
}

/// One table (or the publication) under the rules.
struct Look {
  const CatalogFacts& facts;
  const CatalogTable& table;
  const CatalogRules& rules;

  bool is_pgoutput() const { return rules.plugin == Plugin::pgoutput; }
  std::string name() const { return quote_table_name(table.name); }
  std::string title() const { return "outbox table " + name(); }
  std::string publication() const { return publication_title(rules); }
  std::string alter() const {
    return "ALTER PUBLICATION " + quote_identifier(rules.publication) + " ";
  }
  CatalogFinding finding(Weight weight, std::string what, std::string repair = {}) const {
    return {weight, std::move(what), std::move(repair), {table.name}};
  }
  CatalogFinding drift(const std::string& predicate, std::string repair = {}) const {
    return finding(Weight::drift, title() + predicate, std::move(repair));
  }
  CatalogFinding window(const std::string& what) const {
    return doubt_about(table, Evidence::window, what);
  }
};

std::string change(const std::string& from, const std::string& to) {
  return " (" + from + " -> " + to + ")";
}

/// By the publication or by its schema, so that a row filter of its own does not count.
bool covered_whole(const CatalogFacts& facts, const CatalogTable& table) {
  return facts.publication.all_tables || !table.schema_member_oid.empty();
}

/// The publication covers whatever has this name, then as now.
bool stayed_covered(const CatalogFacts& good, const CatalogTable& before, const CatalogFacts& seen,
                    const CatalogTable& after) {
  return good.publication.oid == seen.publication.oid && covered_whole(good, before) &&
         covered_whole(seen, after) && before.schema_member_oid == after.schema_member_oid;
}

/// The transaction that made the table a member also created it or gave it its name, so that no row
/// can have been written under this name outside the publication.
bool joined_at_birth(const CatalogTable& table) {
  return !table.member_oid.empty() && table.member_xmin == table.type_xmin;
}

/// The table was published by a later transaction than `xid`, whose command `command` is known.
/// A savepoint has an xid of its own but continues the numbering of commands.
bool published_later(const CatalogTable& table, std::uint32_t xid, std::int64_t command) {
  return xid_precedes(xid, table.member_xmin) && table.member_command <= command;
}

/// The publication has covered the table since the transaction that last wrote the publication.
bool published_from_the_start(const CatalogFacts& facts, const CatalogTable& table) {
  const CatalogPublication& publication = facts.publication;
  return publication.all_tables || table.member_xmin == publication.xmin ||
         table.schema_member_xmin == publication.xmin;
}

Findings publication_flaws(const CatalogFacts& seen, const CatalogRules& rules) {
  Findings found;
  const std::string title = publication_title(rules);
  if (seen.publication.oid.empty()) {
    found.push_back({Weight::drift, title + " does not exist any more",
                     "see docs/manual/troubleshooting.md, \"Dropped publication\""});
  } else if (!seen.publication.publishes_insert) {
    found.push_back(
        {Weight::drift, title + " does not publish inserts any more",
         "ALTER PUBLICATION " + quote_identifier(rules.publication) + " SET (publish = 'insert')"});
  }
  return found;
}

/// Gives a renamed or moved table its name back.
std::string take_back(const QualifiedName& now, const QualifiedName& wanted) {
  std::string sql;
  if (now.table != wanted.table) {
    sql = "ALTER TABLE " + quote_table_name(now) + " RENAME TO " + quote_identifier(wanted.table);
  }
  if (now.schema != wanted.schema) {
    sql +=
        (sql.empty() ? "" : "; ") + ("ALTER TABLE " + quote_table_name({now.schema, wanted.table}) +
                                     " SET SCHEMA " + quote_identifier(wanted.schema));
  }
  return sql;
}

std::optional<CatalogFinding> storage_flaw(const Look& look) {
  const CatalogTable& table = look.table;
  if (table.oid.empty()) {
    if (table.moved_to.table.empty()) {
      return look.drift(" does not exist any more",
                        "create it and add it to the publication in one transaction");
    }
    return look.drift(
        " has another name now" + change(look.name(), quote_table_name(table.moved_to)),
        take_back(table.moved_to, table.name));
  }
  if (table.kind != 'r' && table.kind != 'p') {
    return look.drift(std::string(" is no longer a table (relkind ") + table.kind + ")",
                      "put a table in its place");
  }
  if (table.is_partition) {
    return look.drift(" became a partition of another table", "detach it");
  }
  if (table.kind == 'r' && table.persistence != 'p') {
    return look.drift(" became unlogged", "ALTER TABLE " + look.name() + " SET LOGGED");
  }
  if (!table.bad_leaf.empty()) {
    return look.drift(" has the partition " + table.bad_leaf +
                          ", whose rows are not in the WAL (foreign or unlogged)",
                      table.kind == 'p'
                          ? "ALTER TABLE " + look.name() + " DETACH PARTITION " + table.bad_leaf
                          : "ALTER TABLE " + table.bad_leaf + " SET LOGGED");
  }
  return std::nullopt;
}

std::optional<CatalogFinding> membership_flaw(const Look& look) {
  if (look.facts.publication.oid.empty() || !look.is_pgoutput()) {
    return std::nullopt;
  }
  if (!look.table.excepted.empty()) {
    return look.finding(Weight::drift,
                        look.publication() + " leaves out " + look.table.excepted + " by EXCEPT",
                        look.alter() + "SET ALL TABLES, with an EXCEPT list that names no outbox");
  }
  if (!covered_whole(look.facts, look.table) && look.table.member_oid.empty()) {
    return look.drift(" is not in " + look.publication(),
                      look.alter() + "ADD TABLE " + look.name());
  }
  if (look.table.has_filter && !look.rules.allow_row_filter &&
      !covered_whole(look.facts, look.table)) {
    return look.finding(Weight::drift,
                        look.publication() + " has a row filter for " + look.name() + " now",
                        "BEGIN; " + look.alter() + "DROP TABLE " + look.name() + "; " +
                            look.alter() + "ADD TABLE " + look.name() + "; COMMIT");
  }
  if (const std::string& child = look.table.bad_child; !child.empty()) {
    return look.drift(" has the child " + child + ", which is not in " + look.publication() +
                          " or has a row filter there",
                      look.alter() + "ADD TABLE ONLY " + child);
  }
  if (look.table.kind == 'p' && !look.facts.publication.via_root) {
    CatalogFinding flaw = look.finding(Weight::drift,
                                       look.publication() + " publishes the partitions of " +
                                           look.name() + " under their own names now",
                                       look.alter() + "SET (publish_via_partition_root = true)");
    flaw.effect = "its rows are relayed, but the relay cannot verify that it gets them all";
    return flaw;
  }
  return std::nullopt;
}

// Only the last ALTER PUBLICATION can be seen: it may have undone another that left inserts out.
Findings publication_changes(const CatalogFacts& good, const CatalogFacts& seen,
                             const CatalogRules& rules) {
  const CatalogPublication& before = good.publication;
  const CatalogPublication& after = seen.publication;
  const std::string title = publication_title(rules);
  if (before.oid != after.oid) {
    // A row written while there was no publication ends the stream by itself.
    const bool late =
        std::any_of(seen.tables.begin(), seen.tables.end(), [&](const CatalogTable& table) {
          return !published_from_the_start(seen, table) &&
                 (table.member_oid.empty() ? xid_precedes(after.xmin, table.schema_member_xmin)
                                           : published_later(table, after.xmin, after.command));
        });
    return {{Weight::gap,
             title + " was dropped and made again" + change(before.oid, after.oid) +
                 (late ? ", and got an outbox table only afterwards"
                       : ", and what the old one last published is not known"),
             {},
             {},
             late ? Evidence::window : Evidence::trace}};
  }
  if (before.xmin == after.xmin) {
    return {};
  }
  return {{.weight = Weight::gap,
           .what = title + " was altered, and what it published meanwhile is not known",
           .evidence = Evidence::trace}};
}

CatalogFinding replaced(const Look& look, const CatalogTable& before, const CatalogFacts& good,
                        bool covered) {
  const CatalogTable& table = look.table;
  const std::string what =
      look.title() + " was replaced by another table" + change(before.oid, table.oid);
  // OWNER TO hides which transaction gave the table its name.
  const bool named_then = !table.written_with_indexes;
  const bool published_before =
      !table.member_oid.empty() && (xid_precedes(table.member_xmin, good.oldest_xid) ||
                                    (named_then && table.member_command == 0 &&
                                     xid_precedes(table.member_xmin, table.type_xmin)));
  if (!look.is_pgoutput() || covered || published_before) {
    return look.finding(Weight::harmless, what + ", and no row was missed");
  }
  if (joined_at_birth(table)) {
    return look.finding(Weight::harmless, what);  // find_earlier_rows() judges the new table.
  }
  const bool late = named_then ? published_later(table, table.type_xmin, table.type_command)
                               : table.member_command == 0;
  const std::string joined = what + ", which came into " + look.publication();
  CatalogFinding found =
      late || table.member_oid.empty()
          ? look.window(joined + " only afterwards")
          : doubt_about(table, Evidence::trace, joined + " in a savepoint or another transaction");
  found.older_rows = true;
  return found;
}

/// OWNER TO overwrites the trace of a rename, which hides rows only from wal2json's table filter.
CatalogFinding owner_changed(const Look& look) {
  const std::string what = look.title() + " was given to another owner";
  if (look.is_pgoutput() || look.table.kind == 'p') {
    return look.finding(Weight::harmless, what);
  }
  return doubt_about(look.table, Evidence::trace,
                     what + ", and whether it had another name before is not known");
}

/// pgoutput follows a table by its OID, so only a table that took its name meanwhile can have
/// hidden rows. A pattern's match that is moved out of a published schema is the exception.
CatalogFinding renamed(const Look& look, const std::string& what, bool name_is_back) {
  const bool all_tables = look.facts.publication.all_tables;
  if (!look.is_pgoutput() || (!all_tables && look.table.member_oid.empty())) {
    return look.window(what);
  }
  return name_is_back && !all_tables ? doubt_about(look.table, Evidence::elsewhere, what)
                                     : look.finding(Weight::harmless, what);
}

std::string membership_text(const CatalogTable& table) {
  const std::string oid = table.member_oid.empty() ? table.schema_member_oid : table.member_oid;
  return oid + (table.column_list.empty() ? "" : " with columns " + table.column_list);
}

Findings table_changes(const Look& look, const CatalogTable& before, const CatalogFacts& good) {
  const CatalogTable& after = look.table;
  const bool covered = stayed_covered(good, before, look.facts, after);
  const bool same_publication = good.publication.oid == look.facts.publication.oid;
  // Preflight has not seen the column list of a new membership, and no look shows its effect.
  if (look.is_pgoutput() && !after.column_list.empty() && after.column_list != before.column_list &&
      (before.oid != after.oid || before.member_oid != after.member_oid)) {
    return {
        look.drift(" has a new column list in " + look.publication() + ": " + after.column_list)};
  }
  if (before.oid != after.oid) {
    return {replaced(look, before, good, covered)};
  }
  Findings found;
  const bool same_member = !before.member_oid.empty() && before.member_oid == after.member_oid &&
                           before.member_xmin == after.member_xmin;
  if (look.is_pgoutput() && same_publication && !covered && !same_member) {
    found.push_back(look.window(look.title() + " was taken out of " + look.publication() +
                                " and added again" +
                                change(membership_text(before), membership_text(after))));
  }
  if (before.type_xmin != after.type_xmin) {
    const bool by_owner = (before.owner != after.owner || after.written_with_indexes) &&
                          before.schema_xmin == after.schema_xmin;
    found.push_back(by_owner
                        ? owner_changed(look)
                        : renamed(look, look.title() + " had another name or schema for a while",
                                  before.name == after.name));
  }
  if (before.leaves != after.leaves) {
    found.push_back(look.finding(
        Weight::harmless,
        "partitions of " + look.title() + " have changed" + change(before.leaves, after.leaves)));
  }
  return found;
}

// A number at or behind next_xid is an old one: rows frozen long ago keep theirs.
bool slot_has_to_pass(const CatalogFacts& seen, std::uint32_t xid) {
  return seen.slot_catalog_xmin && xid != 0 && !xid_precedes(xid, *seen.slot_catalog_xmin) &&
         xid_precedes(xid, seen.next_xid);
}

/// A schema that is older than its outbox table, or a child that the publication was created with.
bool is_setup_trace(const CatalogFacts& seen, TraceKind kind, std::uint32_t xid) {
  if (kind == TraceKind::late_child) {
    return xid == seen.publication.xmin;
  }
  return kind == TraceKind::schema &&
         std::any_of(seen.tables.begin(), seen.tables.end(), [xid](const CatalogTable& table) {
           return !xid_precedes(table.created_xmin, xid);
         });
}

/// The traces that are no news: those of the checkpoint or, without one, those that the slot has
/// passed. A GRANT alters a schema unrecorded, so one from before the checkpoint is no news either.
Traces old_traces(const std::optional<CatalogCheckpoint>& before, const CatalogFacts& seen,
                  bool inherited) {
  Traces old = before ? before->traces : Traces();
  for (const std::string& trace : seen.checkpoint.traces) {
    const auto kind = static_cast<TraceKind>(trace.front());
    const bool is_xid = kind == TraceKind::rewrite || kind == TraceKind::schema ||
                        kind == TraceKind::late_child || kind == TraceKind::loaded;
    const std::uint32_t xid = parse_number<std::uint32_t>(trace.substr(1)).value_or(0);
    if (before ? kind == TraceKind::schema && xid_precedes(xid, before->xid)
               : !is_xid || !slot_has_to_pass(seen, xid) ||
                     (inherited && is_setup_trace(seen, kind, xid))) {
      old.insert(trace);
    }
  }
  return old;
}

Findings new_traces(const Look& look, const Traces& old) {
  const CatalogTable& table = look.table;
  const auto is_new = [&](TraceKind kind) { return has_trace(table.traces, kind, old); };
  Findings found;
  const auto add = [&](Evidence evidence, std::string what) {
    found.push_back(doubt_about(table, evidence, std::move(what)));
  };
  // PostgreSQL refuses SET UNLOGGED for a table that a publication lists by name.
  const bool stays_logged = look.is_pgoutput() && !table.member_oid.empty() && table.leaves.empty();
  if (!stays_logged && (is_new(TraceKind::rewrite) || is_new(TraceKind::file))) {
    add(Evidence::trace, look.title() + " was rewritten, and may have been unlogged");
  }
  const bool altered_at_birth = table.schema_is_newer && table.joined_before_inserts;
  if (is_new(TraceKind::schema) && !altered_at_birth) {
    add(Evidence::trace,
        "the schema of " + look.title() + " was altered, and may have had another name");
  }
  if (is_new(TraceKind::children_gone)) {
    add(Evidence::elsewhere, look.title() + " had inheritance children, which are gone");
  }
  if (is_new(TraceKind::loaded)) {
    add(Evidence::window, "a table was attached to " + look.title() +
                              " or published as its child, and the rows that it had by then, "
                              "however old, may not be relayed");
    found.back().older_rows = true;
    found.back().members = table.attached;
  }
  if (is_new(TraceKind::late_child)) {
    add(Evidence::trace, "a child of " + look.title() + " was added to " + look.publication() +
                             " after it was created");
  }
  return found;
}

std::string by_transaction(std::uint32_t xid) {
  return " by transaction " + std::to_string(xid) + ", which the relay has not reached yet";
}

}  // namespace

CatalogFinding doubt_about(const CatalogTable& table, Evidence evidence, std::string what) {
  return {Weight::gap, std::move(what), {}, {table.name}, evidence};
}

std::optional<CatalogFinding> find_flaw(const CatalogFacts& seen, const CatalogTable& table,
                                        const CatalogRules& rules) {
  std::optional<CatalogFinding> flaw = storage_flaw({seen, table, rules});
  return flaw ? flaw : membership_flaw({seen, table, rules});
}

Findings find_flaws(const CatalogFacts& seen, const CatalogRules& rules) {
  Findings found;
  if (rules.plugin == Plugin::pgoutput) {
    found = publication_flaws(seen, rules);
  }
  for (const CatalogTable& table : seen.tables) {
    if (auto flaw = find_flaw(seen, table, rules)) {
      found.push_back(std::move(*flaw));
    }
  }
  return found;
}

Findings find_drift(const CatalogFacts& good, const CatalogFacts& seen, const CatalogRules& rules) {
  Findings found;
  if (rules.plugin == Plugin::pgoutput) {
    found = publication_flaws(seen, rules);
    if (found.empty()) {
      append(found, publication_changes(good, seen, rules));
    }
  }
  for (std::size_t i = 0; i < seen.tables.size() && i < good.tables.size(); ++i) {
    const Look look{seen, seen.tables[i], rules};
    if (auto flaw = find_flaw(seen, look.table, rules)) {
      const std::string& before = good.tables[i].oid;
      if (!look.table.oid.empty() && before != look.table.oid) {
        flaw->what = look.title() + " was replaced by another table" +
                     change(before, look.table.oid) + ", and " + flaw->what;
      }
      found.push_back(std::move(*flaw));
    } else if (!seen.publication.oid.empty() || rules.plugin == Plugin::wal2json) {
      append(found, table_changes(look, good.tables[i], good));
    }
  }
  return found;
}

std::string identity_of(const CatalogFacts& seen) {
  std::string all = seen.publication.oid + ' ' + std::to_string(seen.publication.xmin);
  for (const CatalogTable& table : seen.tables) {
    for (const std::string& part :
         {table.oid, std::to_string(table.type_xmin), std::string(1, table.persistence),
          table.member_oid, std::to_string(table.member_xmin), table.schema_member_oid}) {
      all += ' ' + part;
    }
  }
  return std::to_string(murmur2(all)) + '-' + std::to_string(seen.tables.size());
}

Findings find_remade(const CatalogFacts& seen, const CatalogRules& rules, bool inherited) {
  Findings found;
  if (!seen.slot_catalog_xmin) {
    return found;
  }
  const auto since = [&seen](std::uint32_t xid) { return slot_has_to_pass(seen, xid); };
  // Had the publication been created after the slot, a row written before would end the stream.
  const auto is_setup = [&](const CatalogTable& table) {
    return inherited && published_from_the_start(seen, table);
  };
  if (rules.plugin == Plugin::pgoutput && since(seen.publication.xmin) &&
      (seen.tables.empty() ? !inherited : std::ranges::none_of(seen.tables, is_setup))) {
    found.push_back({.weight = Weight::gap,
                     .what = publication_title(rules) + " was made or altered" +
                             by_transaction(seen.publication.xmin),
                     .evidence = Evidence::trace});
  }
  for (const CatalogTable& table : seen.tables) {
    const Look look{seen, table, rules};
    if (look.is_pgoutput() && joined_at_birth(table)) {
      continue;
    }
    const std::uint32_t joined =
        covered_whole(seen, table) ? table.schema_member_xmin : table.member_xmin;
    const bool touched = since(table.type_xmin) && table.type_xmin != table.created_xmin;
    if (look.is_pgoutput() && since(joined) && !is_setup(table)) {
      found.push_back(look.window(look.title() + " was added to " + look.publication() +
                                  by_transaction(joined)));
    } else if (touched && table.written_with_indexes &&
               (!since(table.schema_xmin) || table.schema_xmin == table.created_xmin)) {
      found.push_back(owner_changed(look));
    } else if (touched) {
      const std::string what = look.title() + " was renamed, moved or given to another owner";
      found.push_back(renamed(look, what + by_transaction(table.type_xmin), true));
    }
  }
  return found;
}

Findings find_doubts(const std::optional<CatalogCheckpoint>& before, const CatalogFacts& seen,
                     const CatalogRules& rules, bool inherited) {
  const Traces old = old_traces(before, seen, inherited);
  Findings found;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) append(found, new_traces({seen, table, rules}, old));
  }
  if (has_trace(old, TraceKind::trigger, seen.checkpoint.traces)) {
    found.push_back(
        {.weight = Weight::gap,
         .what = "the event trigger was disabled, altered or dropped, and may have missed DDL",
         .evidence = Evidence::trace});
  }
  return found;
}

}  // namespace outrider
