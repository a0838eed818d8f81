#include "commands/shared/losses/row_selection.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "config/time_argument.h"
#include "postgres/client/sql_text.h"
#include "postgres/recovery/recovery_sql.h"
#include "postgres/schema/receipt_state.h"

namespace outrider {
namespace {

/// A row has the time at which its transaction began, perhaps by the application's clock.
constexpr std::chrono::minutes kRowTimeMargin{10};
constexpr std::chrono::hours kLocalTimeMargin{14};

std::chrono::minutes margin_of(const ReceiptDefinition& rows) {
  return kRowTimeMargin + (rows.lacks_zone() ? kLocalTimeMargin : std::chrono::hours());
}

std::string has_receipt_word_sql(const TableReceipts& table, const char* word) {
  return fmt::format("{} = '{}'", row_receipt_sql(table, quote_literal(row_receipt::kNone)), word);
}

/// When the table's rows began to go missing, as far as that is on record.
Second gap_start_of(const std::string& table, const Damage& damage, const std::vector<Gap>& gaps) {
  WallTime start = WallTime::max();
  if (!damage.slot_loss.empty() && damage.contents.delivered_until != WallTime()) {
    start = damage.contents.delivered_until;
  }
  for (const Gap& gap : gaps) {
    if (gap.kind == Gap::Kind::missing && gap.table == table) start = std::min(start, gap.found_at);
  }
  return std::chrono::floor<std::chrono::seconds>(start).time_since_epoch().count();
}

// Receipts are deleted only for rows that trail the newest one, or that the clean-up has reached.
std::string history_end_sql(const TableReceipts& table, Second gap_start) {
  return fmt::format(
      R"(SELECT least(
  least({gap_start}, {now}) + {zone} - {trail},
  greatest(
    (SELECT pg_catalog.max(r.second) - {trail} FROM outrider.receipts r WHERE {own}),
    (SELECT t.cleaned_second + 1 FROM outrider.receipt_tables t WHERE {registered}))) AS second,
  (SELECT {floor} FROM outrider.receipt_tables t WHERE {registered}) AS floor)",
      fmt::arg("floor", floor_sql()), fmt::arg("gap_start", gap_start),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
      fmt::arg("zone", table.definition.lacks_zone() ? kZoneAheadMax : 0),
      fmt::arg("trail", kFloorTrail), fmt::arg("own", table.own_sql("r")),
      fmt::arg("registered", table.own_sql("t")));
}

}  // namespace

std::string History::old_sql(const TableReceipts& table) const {
  return fmt::format("({}) IS NOT TRUE", recent_sql(table));
}

std::string History::recent_sql(const TableReceipts& table) const {
  const auto found = until.find(table.outbox);
  if (found == until.end()) return "true";
  return fmt::format("{} >= pg_catalog.to_timestamp({})", quote_always(table.definition.time),
                     found->second);
}

Result<History> find_history(SqlSession& session, const Damage& damage,
                             const std::vector<Gap>& gaps) {
  History history;
  for (const auto& [table, point] : damage.tables) {
    const Second gap_start = gap_start_of(table.outbox, damage, gaps);
    OUTRIDER_TRY(const QueryResult rows, session.query(history_end_sql(table, gap_start)));
    history.until[table.outbox] = std::max<Second>(rows.number(0, "second").value_or(0), 0);
    if (const auto floor = rows.number(0, "floor")) history.floors[table.outbox] = *floor;
  }
  return history;
}

std::string lacks_receipt_sql(const TableReceipts& table) {
  return of_unaliased_row_sql(table.definition, has_receipt_word_sql(table, row_receipt::kNone));
}

std::string earlier_rows_sql(const TableReceipts& table, const Gap& gap) {
  return of_unaliased_row_sql(
      table.definition,
      fmt::format("{} AND ({} >= {}) IS NOT FALSE",
                  has_receipt_word_sql(table, row_receipt::kEarlier),
                  table.written_at_sql(kEarlierKinds), quote_literal(sql_time_text(gap.from))));
}

WallTime first_time_in_gap(const ReceiptDefinition& rows, const Gap& gap) {
  return gap.from - margin_of(rows);
}

std::string dated_in_gap_sql(const ReceiptDefinition& rows, const Gap& gap) {
  return fmt::format("({0} BETWEEN {1} AND {2} OR {0} IS NULL)", quote_always(rows.time),
                     quote_literal(sql_time_text(first_time_in_gap(rows, gap))),
                     quote_literal(sql_time_text(gap.until + margin_of(rows))));
}

// A slot's catalog_xmin stays at or below every transaction whose commit it has yet to bring. But
// another slot of the server can hold it far back, so the noted id is the better one.
Result<std::uint32_t> read_slot_xmin(SqlSession& session, const std::string& slot,
                                     std::uint32_t noted) {
  const std::string sql = fmt::format(
      R"(SELECT id
FROM (
  SELECT pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::xid AS id
  UNION ALL
  SELECT CASE WHEN pg_catalog.age(noted) < pg_catalog.age(catalog_xmin) THEN noted
    ELSE catalog_xmin END
  FROM pg_catalog.pg_replication_slots, (VALUES ('{noted}'::pg_catalog.xid)) n (noted)
  WHERE slot_name = {slot} AND wal_status IS DISTINCT FROM 'lost') bounds
WHERE id IS NOT NULL
ORDER BY pg_catalog.age(id) DESC
LIMIT 1)",
      fmt::arg("slot", quote_literal(slot)), fmt::arg("noted", noted));
  OUTRIDER_TRY(const QueryResult rows, session.query(sql));
  return static_cast<std::uint32_t>(rows.number(0, "id").value_or(0));
}

std::string written_before_sql(std::uint32_t transaction) {
  return fmt::format("pg_catalog.age(xmin) > pg_catalog.age('{}'::pg_catalog.xid)", transaction);
}

}  // namespace outrider
