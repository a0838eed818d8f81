// PollingSql: refused rows as the commands about dead letters see them.
#include <fmt/core.h>

#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/discards.h"
#include "postgres/polling/polling_sql.h"
#include "postgres/snapshot/time_bounds.h"

namespace outrider {
namespace {

/// Of the refused row `o`, wherever that is noted.
std::string last_error_of(const Bookkeeping& book) {
  return book.notes_refusals() ? book.error_text("o.") : "o.last_error";
}

}  // namespace

std::string PollingSql::number() const {
  // Else made from the event's id: a row's place changes with each attempt.
  if (table_.exact_order() && !numbers_apart_) {
    return "o." + quote_always(table_.order.name);
  }
  std::string identity = "o." + id_ + "::text";
  if (numbers_apart_) {
    identity = fmt::format("pg_catalog.concat_ws(' ', {}, o.{})",
                           quote_literal(quote_table_name(table_.table.name)),
                           table_.exact_order() ? quote_always(table_.order.name) : id_);
  }
  return fmt::format("(('x' || pg_catalog.substr(pg_catalog.md5({}), 1, 13))::bit(52)::bigint)",
                     identity);
}

/// Of the refused row `o`, each with " AND " before it.
std::string PollingSql::meant(const DeadLetterFilter& filter) const {
  std::string sql;
  if (filter.reason && (table_.book.last_error || !table_.book.notes_refusals())) {
    sql += " AND " + last_error_of(table_.book) + " LIKE " +
           quote_literal(std::string(to_string(*filter.reason)) + ":%");
  }
  if (!filter.event_type.empty()) {
    sql += " AND " + text_of("o", table_.event_type, table_.event_type_members) + " = " +
           quote_literal(filter.event_type);
  }
  for (const std::string& key : {filter.aggregate_id, filter.parked_key}) {
    if (!key.empty()) {
      sql += " AND " + key_of("o") + " = " + quote_literal(key);
    }
  }
  if (!filter.numbers.empty()) {
    const auto text = [](std::int64_t each) { return std::to_string(each); };
    sql += " AND " + number() + " = ANY (" + array_literal(filter.numbers, text) + "::bigint[])";
  }
  if (!filter.event_ids.empty()) {
    sql += " AND o." + id_ + "::text = ANY (" + array_literal(filter.event_ids) + "::text[])";
  }
  // A row of unknown age matches no time, or a discard of the old rows would take all of them.
  const bool by_time = filter.older_than || filter.since_ms || filter.until_ms;
  if ((by_time && !table_.time) || !filter.topic.empty()) {
    return sql + " AND false";
  }
  if (!by_time) return sql;
  using Doubt = TimeBounds::Doubt;
  const TimeBounds range("o." + quote_identifier(table_.time->name), table_.time->type,
                         filter.for_discard ? Doubt::leaves_out : Doubt::includes);
  const auto at = [](std::int64_t ms) {
    return fmt::format("pg_catalog.to_timestamp({} / 1000.0)", ms);
  };
  if (filter.since_ms) sql += " AND " + range.since(at(*filter.since_ms));
  if (filter.until_ms) sql += " AND " + range.until(at(*filter.until_ms));
  if (filter.older_than) {
    sql += " AND " + range.until(fmt::format("pg_catalog.now() - interval '{} seconds'",
                                             filter.older_than->count()));
  }
  return sql;
}

std::string PollingSql::refused(const DeadLetterFilter& filter, std::int64_t after,
                                std::uint32_t count) const {
  const auto microseconds = [](const std::string& time) {
    return "CASE WHEN pg_catalog.isfinite(" + time + ") THEN (EXTRACT(EPOCH FROM " + time +
           ") * 1000000)::bigint END";
  };
  // The payload only where one row is looked at.
  const bool whole = filter.numbers.size() == 1;
  return "SELECT " + number() + " AS number, o." + id_ + "::text AS event_id, " +
         text_of("o", table_.event_type, table_.event_type_members) + " AS event_type, " +
         key_of("o") + " AS aggregate_id, " + (whole ? "pg_catalog.row_to_json(o)::text" : "''") +
         " AS raw_row, o.attempts::bigint AS attempts, " +
         microseconds(table_.time_sql()) + " AS since, " +
         microseconds("o.retry_after") + " AS retry_after, " + last_error_of(table_.book) +
         " AS last_error" + refused_rows("o") + meant(filter) + " AND " + number() +
         (filter.newest_first && after > 0 ? " < " : " > ") + std::to_string(after) +
         (filter.newest_first ? " ORDER BY 1 DESC LIMIT " : " ORDER BY 1 LIMIT ") +
         std::to_string(count);
}

// A row that a relay has at hand is waited for, and judged as it is then. Where the order has ties,
// a retry_after of -infinity keeps the row ahead of its followers: see order().
std::string PollingSql::retry(const DeadLetterFilter& filter) const {
  const Bookkeeping& book = table_.book;
  std::string again;
  if (book.retry_after && book.notes_refusals()) {
    again =
        fmt::format("UPDATE {} o SET attempts = 0, retry_after = {} WHERE {} AND o.attempts > 0{}",
                    name_, table_.has_ties() || book.retry_after->not_null ? "'-infinity'" : "NULL",
                    table_.waits("o."), meant(filter));
  } else {
    again = fmt::format(
        "UPDATE outrider.polling_refusals SET attempts = 0, retry_after = '-infinity' WHERE "
        "(relation, tid) IN (SELECT o.refused_in, o.refused_at{}{})",
        refused_rows("o"), meant(filter));
  }
  return fmt::format(
      "WITH again AS ({} RETURNING 1) SELECT pg_catalog.count(*) AS count, "
      "pg_catalog.pg_notify('{}', '') FROM again",
      again, kPollingChannel);
}

std::string PollingSql::discard(const DeadLetterFilter& filter) const {
  const std::string rows =
      table_.book.notes_refusals()
          ? fmt::format("{} AND o.attempts > 0{}", table_.waits("o."), meant(filter))
          : fmt::format("(o.tableoid, o.ctid) IN (SELECT o.refused_in, o.refused_at{}{})",
                        refused_rows("o"), meant(filter));
  const std::string discards = fmt::format(
      R"(SELECT '' AS system_id, {slot} AS slot, '0/0' AS commit_lsn,
  pg_catalog.row_number() OVER () AS index_in_transaction,
  pg_catalog.clock_timestamp() AS commit_time, pg_catalog.convert_to(id, 'UTF8') AS event_id,
  pg_catalog.convert_to({table}, 'UTF8') AS table_name
FROM gone)",
      fmt::arg("slot", quote_literal(slot_)),
      fmt::arg("table", quote_literal(quote_table_name(table_.table.name))));
  return fmt::format("{}{} SELECT pg_catalog.count(*) AS count FROM gone",
                     finish_rows("gone", name_, rows, id_of("o") + " AS id"),
                     keeps_discards_ ? ", kept AS (" + keep_discards_sql(discards) + ")" : "");
}

}  // namespace outrider
