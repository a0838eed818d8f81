#include "commands/adopt/own_sequences.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string own_sequences_sql(const std::vector<CandidateTable>& outboxes) {
  return fmt::format(
      R"(SELECT s.seqrelid::pg_catalog.regclass AS name, c.oid, c.oid::pg_catalog.regclass AS owner,
  a.attname, pg_catalog.has_sequence_privilege(s.seqrelid, 'SELECT') AS is_readable,
  EXISTS (SELECT FROM pg_catalog.pg_subscription_rel WHERE srrelid = c.oid) AS is_subscribed
FROM pg_catalog.pg_sequence s
JOIN pg_catalog.pg_depend d ON d.objid = s.seqrelid AND d.refclassid = d.classid
  AND d.classid = 'pg_catalog.pg_class'::pg_catalog.regclass
JOIN pg_catalog.pg_class c ON c.oid = d.refobjid
JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = d.refobjsubid
WHERE c.relnamespace = pg_catalog.to_regnamespace('outrider')
  OR (c.oid = ANY ('{{{}}}') AND a.attname = 'number' AND a.attidentity = 'd'))",
      join(outboxes, ",", &CandidateTable::oid));
}

std::string drawn_sql(const OwnSequence& sequence) {
  return "(SELECT last_value - (NOT is_called)::int FROM " + sequence.name + ")";
}

std::string highest_sql(const OwnSequence& sequence) {
  return fmt::format("(SELECT pg_catalog.max({}) FROM {})", sequence.column, sequence.table);
}

}  // namespace

Result<OwnSequences> find_own_sequences(SqlSession& session,
                                        const std::vector<CandidateTable>& outboxes) {
  OUTRIDER_TRY(const QueryResult rows, session.query(own_sequences_sql(outboxes)));
  OwnSequences found;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    OwnSequence sequence{rows.text(row, "name"), rows.text(row, "owner"),
                         quote_always(rows.text(row, "attname")), ""};
    if (!rows.is_true(row, "is_readable")) {
      found.has_unchecked = true;
      if (!rows.is_true(row, "is_subscribed")) continue;
      return fail(ErrorKind::configuration,
                  sequence.table + " came by logical replication, and this role may not advance " +
                      sequence.name + "; nothing was changed",
                  "give an administrator's connection as --dsn");
    }
    for (const CandidateTable& outbox : outboxes) {
      if (outbox.oid != rows.text(row, "oid") || !outbox.definition) continue;
      if (std::ranges::count(outbox.definition->key, "number") > 0) continue;
      sequence.time = quote_always(outbox.definition->time);
    }
    OUTRIDER_TRY(const QueryResult lags, session.query("SELECT 1 WHERE " + highest_sql(sequence) +
                                                       " > " + drawn_sql(sequence)));
    if (!lags.rows.empty()) found.behind.push_back(std::move(sequence));
  }
  return found;
}

// Writers wait for the lock, so the table is searched before it is taken.
Result<> advance_sequence(SqlSession& session, const OwnSequence& sequence) {
  OUTRIDER_TRY(const QueryResult last,
               session.query(fmt::format(
                   R"(SELECT {column} AS number, {time} AS time
FROM {table}
ORDER BY {column} DESC NULLS LAST
LIMIT 1)",
                   fmt::arg("column", sequence.column),
                   fmt::arg("time", sequence.time.empty() ? "NULL" : sequence.time),
                   fmt::arg("table", sequence.table))));
  if (last.rows.empty()) return {};
  const std::int64_t highest = last.number(0, "number").value_or(0);
  std::string sql = "LOCK TABLE " + sequence.table + " IN SHARE ROW EXCLUSIVE MODE; ";
  if (last.value(0, "time")) {
    sql += fmt::format("UPDATE {0} SET {1} = {1} + {2} WHERE {1} <= {3} AND {4} > {5}; ",
                       sequence.table, sequence.column, highest, drawn_sql(sequence), sequence.time,
                       quote_literal(last.text(0, "time")));
  }
  sql += fmt::format("SELECT pg_catalog.setval({}, {} + {})", quote_literal(sequence.name), highest,
                     drawn_sql(sequence));
  return session.change_schema([&]() -> Result<> {
    OUTRIDER_TRY(session.query(sql));
    return {};
  });
}

}  // namespace outrider
