#include "postgres/replication/rollback_check.h"

#include <fmt/format.h>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/client/xid_sql.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

/// The most xids whose status one query reads. Among more, one is assumed to have aborted.
constexpr std::int64_t kLaterXidsMax = 1'000'000;

// Streamed xids lack the epoch, so `top` is the 64-bit xid nearest the current one. The status "in
// progress" is accepted, since the server sends a commit before it becomes visible.
//
// No SQL tells whose subtransaction an xid was. So any aborted xid after the transaction's own
// counts as its savepoint, if such a savepoint could have done harm.
constexpr const char* kSoundSql = R"(SET LOCAL search_path = pg_catalog;
SELECT CASE
  WHEN EXISTS (SELECT FROM unnest('{{{subtransactions}}}'::bigint[]) x
    WHERE (pg_xact_status((top + ((x - top) & 4294967295))::text::xid8) <> 'aborted') IS NOT TRUE)
  THEN false
  WHEN NOT ({harmful}) THEN true
  WHEN present - top > {xids_max} THEN false
  ELSE NOT EXISTS (SELECT FROM (SELECT generate_series(top + 1, present - 1) AS x) later
    WHERE pg_xact_status(x::text::xid8) = 'aborted') END AS sound
FROM CAST(pg_snapshot_xmax(pg_current_snapshot())::text AS bigint) present,
  CAST(present + (({xid} - present + 2147483648) & 4294967295) - 2147483648 AS bigint) top)";

// The slot's catalog_xmin is no later than any DDL that committed during an unconfirmed
// transaction. pg_depend has a row for each table and schema of a publication.
constexpr const char* kOutboxChangedSql = R"(EXISTS (SELECT FROM (
    SELECT unnest(p.xmin || ARRAY(SELECT xmin FROM pg_depend
      WHERE refclassid = 'pg_publication'::regclass AND refobjid = p.oid)) AS writer
    FROM pg_publication p WHERE pubname = {publication}
    UNION ALL SELECT unnest(ARRAY(SELECT xmin FROM pg_class WHERE oid = m)
      || ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = m)
      || ARRAY(SELECT xmin FROM pg_namespace WHERE oid = c.relnamespace))
    FROM ({tables}) o, {class_of_table} c, unnest({tree}) m) ddl
  WHERE {in_backlog}))";

std::string catalog_xmin_sql(const std::string& slot) {
  return fmt::format("(SELECT catalog_xmin FROM pg_replication_slots WHERE slot_name = {})",
                     quote_literal(slot));
}

}  // namespace

RollbackCheck::RollbackCheck(const SourceConfig& source, const TableRule& rule, Lsn start_lsn)
    : outbox_changed_sql_(fmt::format(
          kOutboxChangedSql, fmt::arg("publication", quote_literal(source.publication)),
          fmt::arg("tables", outbox_tables_sql(rule)),
          fmt::arg("class_of_table", kClassOfOutboxTableSql),
          fmt::arg("tree", table_tree_sql("c.oid")),
          fmt::arg("in_backlog", written_since_sql("writer", catalog_xmin_sql(source.slot))))),
      start_lsn_(start_lsn) {}

std::optional<std::string> RollbackCheck::sql(
    const StreamedTransactions::Trace& trace,
    const std::vector<std::uint32_t>& subtransactions) const {
  if (!trace.has_long_block && subtransactions.empty()) return std::nullopt;
  std::string harmful = "false";
  if (trace.has_long_block) {
    // The server spills all that precedes the stream's start, and spilled savepoints are the ones
    // that it forgets. The table that was changed meanwhile may be gone by now.
    const bool predates_stream = trace.first_lsn < start_lsn_;
    harmful = trace.has_message || predates_stream ? "true" : outbox_changed_sql_;
  }
  const auto as_text = [](std::uint32_t xid) { return std::to_string(xid); };
  return fmt::format(kSoundSql, fmt::arg("subtransactions", join(subtransactions, ",", as_text)),
                     fmt::arg("harmful", harmful), fmt::arg("xids_max", kLaterXidsMax),
                     fmt::arg("xid", trace.xid));
}

}  // namespace outrider
