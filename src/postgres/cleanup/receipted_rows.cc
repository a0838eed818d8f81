#include "postgres/cleanup/receipted_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "postgres/cleanup/other_slots.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {
namespace {

/// `is_heeded`: the inferred rule waits for this pipeline.
ReceiptReader reader_of(const RegisteredTable& table, bool is_heeded, bool is_own) {
  ReceiptReader reader{
      {table.slot, table.outbox, *table.definition, table.first_second.value_or(kUndated)}};
  if (is_heeded && !is_own && !table.is_current) {
    reader.unreceipted = Unreceipted::all_inferred;
  } else {
    reader.unreceipted = is_heeded ? Unreceipted::earlier_inferred : Unreceipted::earlier_go;
  }
  return reader;
}

/// Whether the pipeline has decided if this table gets receipts.
bool has_registered(const std::string& slot, const std::vector<const RegisteredTable*>& entries) {
  return std::ranges::any_of(entries, [&slot](const RegisteredTable* each) {
    return each->slot == slot && (each->definition || (!each->oid.empty() && !each->is_absent));
  });
}

/// A pipeline that has yet to register the table owes all its rows, and has no receipt for any.
ReceiptReader future_reader(const std::string& slot, const CleanupTable& table) {
  ReceiptDefinition all_rows;
  all_rows.time = table.time.name;
  return {{slot, quote_table_name(table.name), all_rows}};
}

}  // namespace

void add_receipt_readers(CleanupFacts& facts, const std::vector<RegisteredTable>& registered,
                         const std::vector<SelectedTables>& others, const std::string& slot,
                         const CleanupConfig& cleanup, bool has_own) {
  std::map<std::string, std::vector<const RegisteredTable*>> by_name;
  for (const RegisteredTable& each : registered) by_name[each.outbox].push_back(&each);
  std::map<std::string, std::optional<TableRule>> heeded = {{slot, std::nullopt}};
  for (const std::string& other : cleanup.other_slots) {
    std::optional<TableRule>& rule = heeded[other];
    if (const PipelineConfig* pipeline = pipeline_of_slot(cleanup, other)) {
      if (Result<TableRule> made = TableRule::create(pipeline->outbox)) rule = std::move(*made);
    }
  }
  for (CleanupTable& table : facts.tables) {
    table.awaits_receipts = has_own;
    const std::vector<const RegisteredTable*>& entries = by_name[quote_table_name(table.name)];
    for (const RegisteredTable* each : entries) {
      const bool is_own = each->slot == slot;
      if (is_own && !each->oid.empty()) table.awaits_receipts = false;
      if (!each->definition || (is_own && !has_own)) continue;
      table.readers.push_back(reader_of(*each, heeded.contains(each->slot), is_own));
    }
    for (const auto& [other, rule] : others) {
      // The inferred rule protects a listed slot, whose relay need not write receipts.
      if (!heeded.contains(other) && !has_registered(other, entries) && rule.matches(table.name)) {
        table.readers.push_back(future_reader(other, table));
      }
    }
    table.needs_inference = std::ranges::any_of(heeded, [&table](const auto& each) {
      const auto is_it = [&](const ReceiptReader& one) { return one.receipts.slot == each.first; };
      return (!each.second || each.second->matches(table.name)) &&
             std::ranges::none_of(table.readers, is_it);
    });
  }
  for (const CleanupLeaf& leaf : facts.leaves) {
    CleanupTable& table = facts.tables[leaf.table];
    const auto is_child = [&table](const CleanupMember& each) { return each.oid != table.oid; };
    table.needs_inference |= !table.is_partitioned && std::ranges::any_of(leaf.members, is_child);
  }
  for (CleanupLeaf& leaf : facts.leaves) {
    const CleanupTable& table = facts.tables[leaf.table];
    if (table.readers.empty()) continue;
    leaf.version += fmt::format(" {} {}", table.readers.size(), table.needs_inference);
  }
}

// `is_settled` is NULL for a row without any receipt, and false for an earlier row.
std::string with_receipts_sql(const CleanupTable& table, const std::string& rows,
                              const std::string& judged, bool in_backfill) {
  if (table.readers.empty()) return rows;
  std::string sql = fmt::format("(SELECT o.*, o.tableoid, o.ctid, o.xmin, o.cmin FROM {}) o", rows);
  for (std::size_t i = 0; i < table.readers.size(); ++i) {
    const TableReceipts& receipts = table.readers[i].receipts;
    // The planner takes any array for short. So it hashes these rows, and streams the receipts.
    const std::string wanted = in_backfill ? fmt::format(
                                                 R"((hash IN (
   SELECT pg_catalog.unnest(ARRAY(SELECT {hash} FROM {rows} AND ({judged}) IS TRUE)))) IS TRUE)",
                                                 fmt::arg("hash", receipts.definition.hash_sql()),
                                                 fmt::arg("rows", rows), fmt::arg("judged", judged))
                                           : "true";
    sql += fmt::format(
        R"( LEFT JOIN (
    SELECT hash, pg_catalog.bool_or(kind IN {kinds}) AS is_settled
    FROM (
      SELECT r.kind, pg_catalog.unnest(r.hashes) AS hash
      FROM outrider.receipts r
      WHERE {own}
        AND r.second = ANY (ARRAY(
          SELECT DISTINCT {second} FROM {rows} AND ({judged}) IS TRUE))) h
    WHERE {wanted}
    GROUP BY hash) receipt{i}
  ON receipt{i}.hash = {hash})",
        fmt::arg("kinds", kSettledKinds), fmt::arg("own", receipts.own_sql("r")),
        fmt::arg("second", receipts.definition.second_sql()), fmt::arg("rows", rows),
        fmt::arg("judged", judged), fmt::arg("i", i), fmt::arg("wanted", wanted),
        fmt::arg("hash", receipts.definition.hash_sql()));
  }
  return sql + " WHERE true";
}

std::string receipted_sql(const CleanupTable& table, const std::string& inferred) {
  std::vector<RowEvidence> evidence;
  for (const ReceiptReader& reader : table.readers) {
    const std::string is_settled = fmt::format("receipt{}.is_settled", evidence.size());
    evidence.push_back(
        {reader.receipts.definition.selected_sql(), fmt::format("({} IS TRUE)", is_settled),
         fmt::format("({} IS FALSE OR {})", is_settled, reader.receipts.predates_sql()),
         reader.unreceipted});
  }
  return removal_condition(evidence, table.needs_inference, inferred);
}

std::string note_cleaned_sql(const CleanupTable& table, const std::string& rows) {
  return fmt::format(
      R"(UPDATE outrider.receipt_tables t
SET cleaned_second = c.second
FROM (SELECT pg_catalog.max({second}) AS second FROM {rows}) c
WHERE t.outbox = {outbox}
  AND c.second > coalesce(t.cleaned_second, {undated})
  AND t.slot NOT LIKE '%{point_suffix}')",
      fmt::arg("second", receipt_second_sql("o." + quote_always(table.time.name))),
      fmt::arg("rows", rows), fmt::arg("outbox", quote_literal(quote_table_name(table.name))),
      fmt::arg("undated", kUndated), fmt::arg("point_suffix", kPointSuffix));
}

}  // namespace outrider
