// Reading letters back: the other half of postgres/dead_letters/dead_letter_sql.h.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "core/model/change.h"
#include "postgres/client/binary_values.h"
#include "postgres/dead_letters/dead_letter_sql.h"

namespace outrider {
namespace {

constexpr char kFetchedColumns[] =
    "d.number, d.commit_lsn, d.index_in_transaction, d.commit_time, d.table_name, d.event_id, "
    "d.event_type, d.aggregate_id, d.mapped, d.topic, d.partition, d.timestamp_ms, d.reason, "
    "d.parked_key, d.attempts, d.code, d.message, d.last_failure, d.retry_after, d.xid, ";
constexpr char kContentColumns[] = "d.key, d.payload, d.header_names, d.header_values, d.raw_row";
constexpr char kEmptyContentColumns[] =
    "NULL::bytea AS key, NULL::bytea AS payload, '{}'::bytea[] AS header_names, "
    "'{}'::bytea[] AS header_values, ''::bytea AS raw_row";
// The column `sent_at` is absent until `init` has added it.
constexpr char kRepublishedColumn[] = R"(, EXISTS (
  SELECT FROM outrider.discards x
  WHERE (x.system_id, x.slot, x.commit_lsn, x.index_in_transaction, x.commit_time)
      = (d.system_id, d.slot, d.commit_lsn, d.index_in_transaction, d.commit_time)
    AND pg_catalog.to_jsonb(x) ->> 'sent_at' IS NOT NULL
  OFFSET 0) AS republished)";
constexpr char kBytesWithoutContent[] =
    "d.bytes - coalesce(octet_length(d.payload), 0) - octet_length(d.raw_row)";

std::string bytea_list(Statement& statement, const std::vector<std::string>& items) {
  const std::vector<std::optional<std::string_view>> views(items.begin(), items.end());
  return statement.own(kByteaArrayOid, binary_bytea_array(views));
}

/// The list of lanes is a constant of the statement, which the server looks up by a hash. So a page
/// costs at most one pass over the letters, where a join could cost one for each lane.
std::string lane_conditions(Statement& statement, const DeadLetterFilter& filter) {
  constexpr std::size_t kLanesByIndexMax = 64;
  std::vector<std::string> keys;
  std::vector<std::string> names;
  for (const Lane& lane : filter.lanes) {
    keys.push_back(lane.key);
    names.push_back(lane.topic + '\0' + lane.key);
  }
  const std::string all_keys = bytea_list(statement, keys);
  std::string sql = " AND d.parked_key = ANY (" + all_keys + ")";
  if (keys.size() <= kLanesByIndexMax) {
    std::vector<std::string> digests;
    for (std::size_t i = 1; i <= keys.size(); ++i) {
      digests.push_back(fmt::format("sha256({}[{}])", all_keys, i));
    }
    sql += " AND sha256(d.parked_key) IN (" + join(digests, ", ") + ")";
  }
  if (!filter.lanes_by_topic) return sql;
  return sql + " AND (d.topic || decode('00', 'hex') || d.parked_key = ANY (" +
         bytea_list(statement, names) + ")) IS TRUE";
}

/// The condition on a letter of this name that it only waits behind another one.
std::string follows_sql(std::string_view letter) {
  return fmt::format("({0}.attempts = 0 AND {0}.reason = '{1}')", letter,
                     to_string(DeadLetterReason::key_parked));
}

/// The columns `followers` and `behind` of a letter `d`, both by the index of parked keys. A letter
/// without a record has no topic in the table, so only its key tells whom it holds back.
std::string queue_columns(bool by_topic) {
  return fmt::format(
      R"(,
CASE WHEN NOT {follows} THEN (SELECT pg_catalog.count(*) FROM (
  SELECT {lane} AND o.number > d.number AND {other_follows} LIMIT {most}) AS counted)
END AS followers,
CASE WHEN {follows} THEN (SELECT o.number {lane} AND o.number < d.number ORDER BY o.number LIMIT 1)
END AS behind)",
      fmt::arg("follows", follows_sql("d")), fmt::arg("other_follows", follows_sql("o")),
      fmt::arg("most", kFollowersCountedMax),
      fmt::arg("lane",
               std::string("FROM outrider.dead_letters o WHERE o.system_id = d.system_id AND "
                           "o.slot = d.slot AND o.parked_key IS NOT NULL AND "
                           "sha256(o.parked_key) = sha256(d.parked_key)") +
                   (by_topic ? " AND (o.topic = d.topic OR NOT o.mapped OR NOT d.mapped)" : "")));
}

std::string conditions(Statement& statement, const DeadLetterFilter& filter) {
  std::string sql;
  const auto equals = [&](const char* column, const std::string& bytes) {
    if (!bytes.empty()) {
      sql += " AND d." + std::string(column) + " = " + statement.own(kByteaOid, bytes);
    }
  };
  if (filter.reason) {
    sql += " AND d.reason = " + statement.own(kTextOid, to_string(*filter.reason));
  }
  equals("event_type", filter.event_type);
  equals("aggregate_id", filter.aggregate_id);
  equals("topic", filter.topic);
  if (!filter.parked_key.empty()) {
    equals("parked_key", filter.parked_key);
    // The index holds digests: a key may be longer than an index entry.
    sql +=
        " AND sha256(d.parked_key) = sha256(" + statement.own(kByteaOid, filter.parked_key) + ")";
  }
  if (!filter.lanes.empty()) sql += lane_conditions(statement, filter);
  if (filter.parks) {
    sql += *filter.parks ? " AND d.parked_key IS NOT NULL" : " AND d.parked_key IS NULL";
  }
  if (filter.unmapped_only) sql += " AND NOT d.mapped";
  if (filter.refused_only) sql += " AND NOT " + only_waits_sql();
  if (filter.without_followers) sql += " AND NOT " + follows_sql("d");
  if (!filter.numbers.empty()) {
    sql += " AND d.number = ANY (" +
           statement.own(kInt8ArrayOid, binary_int8_array(filter.numbers)) + ")";
  }
  if (filter.number_max) {
    sql += " AND d.number <= " + statement.own(kInt8Oid, binary_int8(*filter.number_max));
  }
  if (!filter.event_ids.empty()) {
    sql += " AND d.event_id = ANY (" + bytea_list(statement, filter.event_ids) + ")";
  }
  if (filter.rows_from) {
    const auto lsn = [&](Lsn position) {
      return statement.own(kPgLsnOid, binary_int8(static_cast<std::int64_t>(position.to_wire())));
    };
    sql +=
        " AND (d.commit_lsn, d.index_in_transaction) >= (" + lsn(filter.rows_from->commit_lsn) +
        ", " +
        statement.own(kInt8Oid, binary_int8(static_cast<std::int64_t>(filter.rows_from->index))) +
        ") AND d.commit_lsn < " + lsn(filter.rows_before);
  }
  for (const auto& [comparison, ms] :
       {std::pair(">=", filter.since_ms), std::pair("<", filter.until_ms)}) {
    if (!ms) continue;
    sql += std::string(" AND d.last_failure ") + comparison + " pg_catalog.to_timestamp(" +
           statement.own(kInt8Oid, binary_int8(*ms)) + " / 1000.0)";
  }
  if (filter.older_than) {
    sql += " AND d.last_failure <= statement_timestamp() - " +
           statement.own(kTextOid, std::to_string(filter.older_than->count()) + " seconds") +
           "::interval";
  }
  return sql;
}

std::optional<RowPlace> read_place(const QueryResult& rows, std::size_t row) {
  const auto lsn = read_int8(rows.text(row, "commit_lsn"));
  const auto index = read_int8(rows.text(row, "index_in_transaction"));
  if (!lsn || !index) {
    return std::nullopt;
  }
  return RowPlace{Lsn::from_wire(static_cast<std::uint64_t>(*lsn)),
                  static_cast<std::uint64_t>(*index)};
}

std::optional<StoredLetter> read_letter(const QueryResult& rows, std::size_t row) {
  const auto number = [&](std::string_view name) { return read_int8(rows.text(row, name)); };
  const auto place = read_place(rows, row);
  const auto commit_time = read_timestamptz(rows.text(row, "commit_time"));
  const auto timestamp_ms = number("timestamp_ms");
  const auto attempts = read_int4(rows.text(row, "attempts"));
  const auto letter_number = number("number");
  auto names = read_bytea_array(rows.text(row, "header_names"));
  auto values = read_bytea_array(rows.text(row, "header_values"));
  if (!letter_number || !place || !commit_time || !timestamp_ms || !attempts || !names || !values ||
      names->size() != values->size()) {
    return std::nullopt;
  }
  StoredLetter letter;
  letter.number = *letter_number;
  letter.row = *place;
  letter.xid = static_cast<std::uint32_t>(number("xid").value_or(0));
  letter.commit_time = *commit_time;
  letter.table = rows.text(row, "table_name");
  letter.event_id = rows.text(row, "event_id");
  letter.event_type = rows.text(row, "event_type");
  letter.aggregate_id = rows.text(row, "aggregate_id");
  letter.mapped = rows.text(row, "mapped") == std::string_view("\1", 1);
  letter.topic = rows.text(row, "topic");
  letter.partition = read_int4(rows.text(row, "partition"));
  letter.key = rows.value(row, "key");
  letter.value = rows.value(row, "payload");
  for (std::size_t i = 0; i < names->size(); ++i) {
    letter.headers.emplace_back((*names)[i].value_or(std::string()), std::move((*values)[i]));
  }
  letter.timestamp_ms = *timestamp_ms;
  letter.raw_row = rows.text(row, "raw_row");
  // A word of a later release means no less than "refused".
  letter.reason =
      parse_dead_letter_reason(rows.text(row, "reason")).value_or(DeadLetterReason::refused);
  letter.parked_key = rows.value(row, "parked_key");
  letter.attempts = static_cast<std::uint32_t>(std::max(*attempts, 0));
  letter.code = rows.text(row, "code");
  letter.message = rows.text(row, "message");
  letter.failed_at = read_timestamptz(rows.text(row, "last_failure"));
  letter.retry_after = read_timestamptz(rows.text(row, "retry_after"));
  if (std::ranges::count(rows.columns, "followers") > 0) {
    letter.followers = number("followers");
    letter.behind = number("behind");
  }
  letter.was_republished = std::ranges::count(rows.columns, "republished") > 0 &&
                           rows.text(row, "republished") == std::string_view("\1", 1);
  letter.matches = std::ranges::count(rows.columns, "matches") == 0 ||
                   rows.text(row, "matches") == std::string_view("\1", 1);
  return letter;
}

}  // namespace

Statement fetch_statement(const SlotIdentity& identity, const LetterFetch& fetch) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  const std::string after = statement.own(kInt8Oid, binary_int8(fetch.after));
  const DeadLetterFilter& filter = fetch.filter;
  const std::string by_number = filter.newest_first ? "d.number DESC" : "d.number";
  const std::string order = filter.rows_from ? "d.commit_lsn, d.index_in_transaction" : by_number;
  const std::string range =
      own + (filter.newest_first && fetch.after > 0 ? " AND d.number < " : " AND d.number > ") +
      after;
  const std::string wanted = conditions(statement, filter);
  std::string columns = kFetchedColumns;
  columns += filter.without_content ? kEmptyContentColumns : kContentColumns;
  if (fetch.has_discards && !filter.without_content) columns += kRepublishedColumn;
  if (filter.with_queue) columns += queue_columns(fetch.parks_by_topic);
  std::string from = "outrider.dead_letters d";
  std::string where = range + wanted;
  if (filter.examined_max > 0 && !wanted.empty() && filter.numbers.empty()) {
    const std::string most = std::to_string(filter.examined_max);
    from = "(SELECT d.*, row_number() OVER (ORDER BY " + order + ") AS examined FROM " + from +
           " WHERE " + range + " ORDER BY " + order + " LIMIT " + most + ") AS d";
    where = "d.examined = " + most + " OR true" + wanted;
    columns += ", true" + wanted + " AS matches";
  } else if (filter.due_only) {
    where += " AND coalesce(d.retry_after <= statement_timestamp(), true) AND d.attempts < " +
             statement.own(kInt8Oid, binary_int8(fetch.attempts_max));
  }
  // Sizes are added up before any payload is read. Dead letters of one row position tie in rank
  // and running total, so neither limit separates them.
  statement.sql =
      "SELECT " + columns +
      " FROM (SELECT number, sum(bytes) OVER (ORDER BY place) AS total, place FROM (SELECT "
      "d.number, " +
      (filter.without_content ? kBytesWithoutContent : "d.bytes") +
      " AS bytes, rank() OVER (ORDER BY " + order + ") AS place FROM " + from + " WHERE " + where +
      " ORDER BY " + order + " FETCH FIRST " + std::to_string(fetch.count) +
      " ROWS WITH TIES) AS fitting) AS chosen "
      "JOIN outrider.dead_letters d ON d.number = chosen.number "
      "WHERE chosen.total <= " +
      std::to_string(DeadLetterReader::kFetchBytesMax) + " OR chosen.place = 1 ORDER BY " +
      "chosen.place, d.number";
  return statement;
}

Result<std::vector<StoredLetter>> read_letters(const QueryResult& rows) {
  std::vector<StoredLetter> letters;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    std::optional<StoredLetter> letter = read_letter(rows, row);
    if (!letter) {
      const auto number = read_int8(rows.text(row, "number"));
      return fail(ErrorKind::configuration,
                  "dead letter " + std::to_string(number.value_or(0)) + " was changed by hand",
                  "correct its header arrays (as many values as names), or delete the row from "
                  "outrider.dead_letters");
    }
    letters.push_back(std::move(*letter));
  }
  return letters;
}

Statement settled_rows_statement(const SlotIdentity& identity, const LetterFetch& fetch) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  const std::string row = "commit_lsn, index_in_transaction, commit_time, event_id";
  const std::string first =
      " ORDER BY 1, 2 FETCH FIRST " + std::to_string(fetch.count) + " ROWS WITH TIES";
  const std::string page = " d WHERE " + own + conditions(statement, fetch.filter) + first;
  statement.sql =
      "SELECT * FROM (SELECT *, sum(octet_length(event_id) + octet_length(raw_row)) OVER so_far AS "
      "total, rank() OVER so_far AS place FROM ((SELECT " +
      row + ", mapped, raw_row FROM outrider.dead_letters" + page + ") UNION ALL (SELECT " + row +
      ", true, ''::bytea FROM outrider.discards" + page + ")" + first +
      ") AS settled WINDOW so_far AS (ORDER BY commit_lsn, index_in_transaction)) AS sized WHERE "
      "total <= " +
      std::to_string(DeadLetterReader::kFetchBytesMax) + " OR place = 1 ORDER BY place";
  return statement;
}

std::vector<StoredLetter> read_settled_rows(const QueryResult& rows) {
  std::vector<StoredLetter> letters(rows.rows.size());
  for (std::size_t row = 0; row < letters.size(); ++row) {
    StoredLetter& letter = letters[row];
    letter.row = read_place(rows, row).value_or(RowPlace());
    letter.commit_time = read_timestamptz(rows.text(row, "commit_time")).value_or(WallTime());
    letter.event_id = rows.text(row, "event_id");
    letter.mapped = rows.text(row, "mapped") == binary_bool(true);
    letter.raw_row = rows.text(row, "raw_row");
  }
  return letters;
}

Result<std::vector<ParkedKey>> read_parked_keys(const QueryResult& rows) {
  std::vector<ParkedKey> keys;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::optional<RowPlace> first = read_place(rows, row);
    if (!first) {
      return fail(ErrorKind::configuration, "outrider.dead_letters has columns of other types",
                  "make it as sql/dead_letters.sql does");
    }
    keys.push_back({rows.text(row, "parked_key"), *first, rows.text(row, "topic")});
  }
  return keys;
}

}  // namespace outrider
