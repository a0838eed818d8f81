// PollingSql: refused rows as the commands about dead letters see them.
#include <vector>

#include "postgres/client/sql_text.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {
namespace {

/// In a table that notes refusals itself.
constexpr char kRefused[] = " WHERE o.processed_at IS NULL AND o.attempts > 0";

std::string list_of(const std::vector<std::string>& texts) {
  std::vector<std::string> quoted;
  for (const std::string& text : texts) {
    quoted.push_back(quote_literal(text));
  }
  return "(" + join(quoted, ", ") + ")";
}

}  // namespace

std::string PollingSql::number() const {
  // Else made from the event's id: a row's place changes with each attempt.
  return table_.exact_order ? "o." + quote_always(polling_.order_by)
                            : "(('x' || pg_catalog.substr(pg_catalog.md5(o." +
                                  quote_always(table_.table.columns[table_.id].name) +
                                  "::text), 1, 13))::bit(52)::bigint)";
}

/// Of the refused row `o`, each with " AND " before it.
std::string PollingSql::meant(const DeadLetterFilter& filter) const {
  std::string sql;
  const auto column = [this](std::size_t at) {
    return "o." + quote_always(table_.table.columns[at].name) + "::text";
  };
  if (filter.reason && table_.has_last_error) {
    sql += " AND o.last_error LIKE " + quote_literal(std::string(to_string(*filter.reason)) + ":%");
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
    std::vector<std::string> numbers;
    for (const std::int64_t each : filter.numbers) {
      numbers.push_back(std::to_string(each));
    }
    sql += " AND " + number() + " IN (" + join(numbers, ", ") + ")";
  }
  if (!filter.event_ids.empty()) {
    sql += " AND " + column(table_.id) + " IN " + list_of(filter.event_ids);
  }
  if (filter.older_than && table_.has_created_at) {
    sql += " AND o.created_at <= pg_catalog.now() - interval '" +
           std::to_string(filter.older_than->count()) + " seconds'";
  }
  return sql;
}

std::string PollingSql::refused(const DeadLetterFilter& filter, std::int64_t after,
                                std::uint32_t count) const {
  const auto column = [this](std::size_t at) {
    return "o." + quote_always(table_.table.columns[at].name) + "::text";
  };
  const auto microseconds = [](const std::string& time) {
    return "CASE WHEN pg_catalog.isfinite(" + time + ") THEN (EXTRACT(EPOCH FROM " + time +
           ") * 1000000)::bigint END";
  };
  // The payload only where one row is looked at.
  const bool whole = filter.numbers.size() == 1;
  return "SELECT " + number() + " AS number, " + column(table_.id) + " AS event_id, " +
         text_of("o", table_.event_type, table_.event_type_members) + " AS event_type, " +
         key_of("o") + " AS aggregate_id, " + (whole ? "pg_catalog.row_to_json(o)::text" : "''") +
         " AS raw_row, o.attempts, " +
         (table_.has_created_at ? microseconds("o.created_at") : "NULL::bigint") + " AS since, " +
         microseconds("o.retry_after") + " AS retry_after, " +
         (table_.has_last_error ? "o.last_error" : "''") + " AS last_error" + refused_rows("o") +
         meant(filter) + " AND " + number() + " > " + std::to_string(after) + " ORDER BY 1 LIMIT " +
         std::to_string(count);
}

// A row that a relay has at hand is waited for, and judged as it is then.
std::string PollingSql::retry(const DeadLetterFilter& filter) const {
  const std::string again =
      table_.notes_refusals
          ? "UPDATE" + from_.substr(5) + " o SET attempts = 0, retry_after = NULL" + kRefused +
                meant(filter)
          : "DELETE FROM outrider.polling_refusals WHERE (relation, tid) IN (SELECT o.refused_in, "
            "o.refused_at" +
                refused_rows("o") + meant(filter) + ")";
  return "WITH again AS (" + again +
         " RETURNING 1) SELECT pg_catalog.count(*) AS count, pg_catalog.pg_notify('" +
         kPollingChannel + "', '') FROM again";
}

std::string PollingSql::discard(const DeadLetterFilter& filter) const {
  const std::string verb = polling_.on_success == OnPublished::mark ? "UPDATE" : "DELETE FROM";
  const std::string mark =
      polling_.on_success == OnPublished::mark ? " SET processed_at = pg_catalog.now()" : "";
  const std::string table = verb + from_.substr(5) + " o" + mark;
  const std::string counted = " RETURNING 1) SELECT pg_catalog.count(*) AS count FROM gone";
  if (table_.notes_refusals) {
    return "WITH gone AS (" + table + kRefused + meant(filter) + counted;
  }
  // The note goes with its row: another row may get that place.
  return "WITH meant AS MATERIALIZED (SELECT o.refused_in, o.refused_at" + refused_rows("o") +
         meant(filter) +
         "), noted AS (DELETE FROM outrider.polling_refusals WHERE (relation, tid) IN (SELECT * "
         "FROM meant)), gone AS (" +
         table + " WHERE (o.tableoid, o.ctid) IN (SELECT * FROM meant)" + counted;
}

}  // namespace outrider
