// Doctor's check 39: whether events exist only in the WAL, and what protects them there.
#include <fmt/core.h>

#include <algorithm>

#include "commands/doctor/doctor_input.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_session.h"
#include "postgres/replication/wal_only_watch.h"

namespace outrider {
namespace {

/// `is_gone` is NULL if no row was sent yet, and false if a clean-up may have taken the rows.
std::string newest_rows_sql(const TableReceipts& table) {
  return fmt::format(
      R"(SELECT CASE
    WHEN t.cleaned_second >= coalesce(n.second, t.cleaned_second) THEN false
    WHEN n.second IS NOT NULL
      THEN NOT EXISTS (SELECT FROM {table} o WHERE {time} >= pg_catalog.to_timestamp(n.second))
  END AS is_gone
FROM outrider.receipt_tables t,
  (SELECT pg_catalog.max(r.second) AS second
   FROM outrider.receipts r
   WHERE {own} AND r.kind = 's' AND r.second > {undated}) n
WHERE {registered})",
      fmt::arg("table", table.outbox), fmt::arg("time", table.definition.time_sql()),
      fmt::arg("own", table.own_sql("r")), fmt::arg("undated", kUndated),
      fmt::arg("registered", table.own_sql("t")));
}

std::string table_without_rows(const DoctorInput& in) {
  const std::string seen = in.relay.running && in.relay.pipeline
                               ? (*in.relay.pipeline)["only_in_wal"]["table"].text()
                               : "";
  const auto& by_receipts = in.recovery.deletes_sent_rows;
  for (const TableUse& use : in.more.tables) {
    std::string name = quote_table_name(use.name);
    const auto told = by_receipts.find(name);
    const bool is_emptied =
        use.deleted > 0 && use.rows == 0 && in.pipeline.cleanup.retention_ms == 0;
    if (told != by_receipts.end() ? told->second : name == seen || is_emptied) return name;
  }
  return {};
}

}  // namespace

// Other checks report a table that cannot be read.
void read_deleted_rows(SqlSession& session, DoctorInput& in) {
  std::size_t asked = 0;
  for (const TableUse& use : in.more.tables) {
    if (use.deleted == 0) continue;
    const auto& tables = in.receipts.state.tables;
    const auto table =
        std::ranges::find(tables, quote_table_name(use.name), &RegisteredTable::outbox);
    const auto receipts = table != tables.end() ? table->receipts() : std::nullopt;
    if (!receipts) continue;
    if (++asked > WalOnlyWatch::kTablesMax) break;
    const Result<QueryResult> rows =
        session.query("SET LOCAL statement_timeout = '2s'; " + newest_rows_sql(*receipts));
    if (rows && !rows->rows.empty() && rows->value(0, "is_gone")) {
      in.recovery.deletes_sent_rows[receipts->outbox] = rows->is_true(0, "is_gone");
    }
  }
}

Outcome check_wal_only(const DoctorInput& in) {
  const ServerFacts& server = in.server;
  const WalOnlyRisk risk{
      .has_messages = !in.pipeline.outbox.messages.prefixes.empty(),
      .deleting_table = table_without_rows(in),
      .is_failover_slot = server.slot ? server.slot->failover : in.pipeline.source.failover_slot,
      .is_under_patroni = server.platform == Platform::patroni,
      .has_standby = in.more.physical_slots > 0 || !in.standbys.empty(),
      .keep_mb = server.max_slot_wal_keep_mb};
  if (!risk.applies()) return passed("nothing shows that rows are deleted at once");
  if (!risk.deleting_table.empty() && insists_on_recovery(in.pipeline)) {
    return failed("delivery.on_missed_rows is send, but " + risk.words(),
                  "remove the application's DELETE and set cleanup.retention_ms, or remove "
                  "on_missed_rows; no recovery can send rows that were deleted");
  }
  if (risk.is_failover_slot && risk.has_standby &&
      check_failover_slot(in).verdict != Verdict::pass) {
    return warned(risk.words(), "no standby is known to have a usable copy: see check 34");
  }
  if (!risk.is_unprotected()) return passed(risk.words());
  return warned(risk.words(),
                fmt::format("keep the events as rows, which are sent after a lost slot; or {}",
                            server.version_num >= kHasFailoverSlots
                                ? "use a failover slot (check 34)"
                                : "have Patroni copy the slot, or upgrade to PostgreSQL 17"));
}

}  // namespace outrider
