#include "postgres/dead_letters/dead_letter_sql.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/large_buffers.h"
#include "base/text.h"
#include "core/model/change.h"
#include "postgres/client/binary_values.h"

namespace outrider {
namespace {

constexpr std::size_t kMessageBytesMax = 8192;
constexpr std::size_t kCodeBytesMax = 256;

struct LetterColumn {
  std::string_view name;
  std::uint32_t type_oid;
};

// The columns that are filled from a letter, in the order of encode_letter().
constexpr std::array kLetterColumns = {
    LetterColumn{"commit_lsn", kPgLsnOid},
    LetterColumn{"index_in_transaction", kInt8Oid},
    LetterColumn{"commit_time", kTimestamptzOid},
    LetterColumn{"xid", kInt8Oid},
    LetterColumn{"table_name", kByteaOid},
    LetterColumn{"event_id", kByteaOid},
    LetterColumn{"event_type", kByteaOid},
    LetterColumn{"aggregate_id", kByteaOid},
    LetterColumn{"mapped", kBoolOid},
    LetterColumn{"topic", kByteaOid},
    LetterColumn{"partition", kInt4Oid},
    LetterColumn{"key", kByteaOid},
    LetterColumn{"payload", kByteaOid},
    LetterColumn{"header_names", kByteaArrayOid},
    LetterColumn{"header_values", kByteaArrayOid},
    LetterColumn{"timestamp_ms", kInt8Oid},
    LetterColumn{"raw_row", kByteaOid},
    LetterColumn{"bytes", kInt8Oid},
    LetterColumn{"reason", kTextOid},
    LetterColumn{"code", kTextOid},
    LetterColumn{"message", kByteaOid},
    LetterColumn{"parked_key", kByteaOid},
    LetterColumn{"attempts", kInt4Oid},
};

constexpr std::size_t letter_column(std::string_view name) {
  return static_cast<std::size_t>(std::ranges::find(kLetterColumns, name, &LetterColumn::name) -
                                  kLetterColumns.begin());
}

// A batch of one letter reads only the primary key. The other conditions invite a scan of all
// letters while the table lacks statistics, as it does when a key has just been parked.
constexpr std::string_view kDeliveredLetters = R"sql(
WITH numbered AS MATERIALIZED (
  SELECT number, system_id, slot, parked_key, commit_lsn, index_in_transaction
  FROM outrider.dead_letters
  WHERE number = {first_number}
), head AS (
  SELECT number, parked_key, commit_lsn, index_in_transaction
  FROM numbered
  WHERE {scope}
), tail AS (
  SELECT CASE WHEN (commit_lsn, index_in_transaction) = ({last_lsn}, {last_index}) THEN number
    ELSE (
      SELECT pg_catalog.min(d.number)
      FROM outrider.dead_letters d
      WHERE {scope} AND d.parked_key = head.parked_key AND d.number > head.number
        AND d.commit_lsn = {last_lsn} AND d.index_in_transaction = {last_index})
    END AS number
  FROM head
)
SELECT number
FROM head
WHERE (TABLE tail) IS NOT NULL
UNION ALL
SELECT d.number
FROM outrider.dead_letters d, head
WHERE (TABLE tail) > {first_number} AND {scope} AND d.parked_key = head.parked_key
  AND d.number > {first_number} AND d.number <= (TABLE tail)
  AND (d.commit_lsn, d.index_in_transaction) > (head.commit_lsn, head.index_in_transaction)
  AND (d.commit_lsn, d.index_in_transaction) <= ({last_lsn}, {last_index}))sql";

/// The first of them, which name a row.
constexpr std::size_t kRowColumns = 3;

std::uint64_t size_of(const std::optional<std::string_view>& bytes) {
  return bytes ? bytes->size() : 0;
}

std::optional<std::string> copy_of(const std::optional<std::string_view>& bytes) {
  return bytes ? std::optional<std::string>(*bytes) : std::nullopt;
}

/// A name out of a library; text in every encoding of a database.
std::string plain_code(std::string_view code) {
  std::string out(code.substr(0, kCodeBytesMax));
  std::replace_if(
      out.begin(), out.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  return out;
}

std::string shortened(std::string_view message) {
  return std::string(message.substr(0, kMessageBytesMax));
}

std::string interval_text(std::chrono::milliseconds time) {
  return std::to_string(time.count()) + " milliseconds";
}

/// Begins a WITH clause with the one row of `fence`.
std::string with_fence(Statement& statement, const SlotIdentity& identity, HolderFence fence) {
  if (!fence) return "WITH fence AS (SELECT false AS fenced), ";
  return "WITH fence AS (SELECT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE "
         "slot_name = " +
         statement.own(kTextOid, identity.slot) + " AND coalesce(active_pid, 0) <> " +
         std::to_string(*fence) + ") AS fenced), ";
}

using ColumnValues = std::vector<std::optional<std::string_view>>;

std::uint32_t array_type_of(std::uint32_t item_oid) {
  switch (item_oid) {
    case kBoolOid:
      return kBoolArrayOid;
    case kInt4Oid:
      return kInt4ArrayOid;
    case kInt8Oid:
      return kInt8ArrayOid;
    case kTextOid:
      return kTextArrayOid;
    case kTimestamptzOid:
      return kTimestamptzArrayOid;
    case kPgLsnOid:
      return kPgLsnArrayOid;
    default:
      OUTRIDER_CHECK(item_oid == kByteaOid, "a letter's column has a known type");
      return kByteaArrayOid;
  }
}

/// An expression for a select list that gives one row for each value.
std::string unnested(Statement& statement, std::uint32_t type_oid, const ColumnValues& values) {
  return "pg_catalog.unnest(" +
         statement.own(array_type_of(type_oid), binary_array(type_oid, values)) + ")";
}

std::string unnested(Statement& statement, std::uint32_t type_oid,
                     const std::vector<std::string>& values) {
  return unnested(statement, type_oid, ColumnValues(values.begin(), values.end()));
}

/// An array cannot hold arrays of different lengths, so each row takes its slice of all items.
std::string unnested_arrays(Statement& statement, const ColumnValues& arrays) {
  std::vector<std::optional<std::string>> items;
  std::vector<std::string> firsts;
  std::vector<std::string> lasts;
  for (const std::optional<std::string_view>& array : arrays) {
    auto read = read_bytea_array(array.value_or(""));
    OUTRIDER_CHECK(read.has_value(), "encode_letter() has made this array");
    firsts.push_back(binary_int4(static_cast<std::int32_t>(items.size() + 1)));
    std::ranges::move(*read, std::back_inserter(items));
    lasts.push_back(binary_int4(static_cast<std::int32_t>(items.size())));
  }
  const std::string all =
      statement.own(kByteaArrayOid, binary_bytea_array(ColumnValues(items.begin(), items.end())));
  const std::string first = unnested(statement, kInt4Oid, firsts);
  const std::string last = unnested(statement, kInt4Oid, lasts);
  return fmt::format("{}[{}:{}]", all, first, last);
}

/// A select list for the first `columns` of the letters. Its text is the same for any number of
/// them, except for a single one, which may be huge and so is not copied into arrays.
std::string letter_columns_sql(Statement& statement, const std::vector<LetterToInsert>& letters,
                               std::size_t columns) {
  std::vector<std::string> list;
  for (std::size_t i = 0; i < columns; ++i) {
    const auto [name, type_oid] = kLetterColumns[i];
    ColumnValues values;
    for (const LetterToInsert& each : letters) values.emplace_back(each.letter->columns[i]);
    std::string expression;
    if (letters.size() == 1) {
      expression = statement.refer(type_oid, values.front());
    } else if (type_oid == kByteaArrayOid) {
      expression = unnested_arrays(statement, values);
    } else {
      expression = unnested(statement, type_oid, values);
    }
    list.push_back(fmt::format("{} AS {}", expression, name));
  }
  return join(list, ", ");
}

}  // namespace

bool is_fenced(const QueryResult& rows) {
  return std::ranges::count(rows.columns, "fenced") > 0 &&
         rows.text(0, "fenced") == binary_bool(true);
}

std::string Statement::own(std::uint32_t type_oid, std::string bytes) {
  owned.push_back(std::move(bytes));
  return refer(type_oid, owned.back());
}

std::string Statement::refer(std::uint32_t type_oid, std::optional<std::string_view> bytes) {
  parameters.push_back({type_oid, bytes});
  return "$" + std::to_string(parameters.size());
}

std::string own_letters(Statement& statement, const SlotIdentity& identity) {
  const std::string system_id = statement.own(kTextOid, identity.system_id);
  const std::string slot = statement.own(kTextOid, identity.slot);
  return "system_id = " + system_id + " AND slot = " + slot;
}

std::uint64_t letter_bytes(const DeadLetter& letter) {
  std::uint64_t bytes = letter.event.table.size() + letter.event.event_id.size() +
                        letter.event.event_type.size() + letter.event.aggregate_id.size() +
                        letter.raw_row.size() + size_of(letter.parked_key);
  if (letter.record != nullptr) {
    bytes +=
        letter.record->topic.size() + size_of(letter.record->key) + size_of(letter.record->value);
    for (const RecordHeader& header : letter.record->headers) {
      bytes += header.name.size() + size_of(header.value);
    }
  }
  return bytes;
}

EncodedLetter encode_letter(const DeadLetter& letter) {
  const KafkaRecord nothing;
  const KafkaRecord& record = letter.record == nullptr ? nothing : *letter.record;
  std::vector<std::optional<std::string_view>> names;
  std::vector<std::optional<std::string_view>> values;
  for (const RecordHeader& header : record.headers) {
    names.emplace_back(header.name);
    values.push_back(header.value);
  }
  constexpr std::uint32_t kAttemptsMax = std::numeric_limits<std::int32_t>::max();
  EncodedLetter encoded;
  encoded.bytes = letter_bytes(letter);
  encoded.retried = letter.attempts > 0;
  encoded.columns = {
      binary_int8(static_cast<std::int64_t>(letter.row.commit_lsn.to_wire())),
      binary_int8(static_cast<std::int64_t>(letter.row.index)),
      binary_timestamptz(letter.commit_time),
      binary_int8(letter.xid),
      std::string(letter.event.table),
      std::string(letter.event.event_id),
      std::string(letter.event.event_type),
      std::string(letter.event.aggregate_id),
      binary_bool(letter.record != nullptr),
      std::string(record.topic),
      record.partition ? std::optional(binary_int4(*record.partition)) : std::nullopt,
      copy_of(record.key),
      std::nullopt,
      binary_bytea_array(names),
      binary_bytea_array(values),
      binary_int8(record.timestamp_ms),
      std::nullopt,
      binary_int8(static_cast<std::int64_t>(encoded.bytes)),
      std::string(to_string(letter.reason)),
      plain_code(letter.code),
      shortened(letter.message),
      copy_of(letter.parked_key),
      binary_int4(static_cast<std::int32_t>(std::min(letter.attempts, kAttemptsMax))),
  };
  // These two may be huge, and the list above is copied once more.
  encoded.columns[letter_column("payload")] =
      record.value && record.value_movable ? move_to_string(*record.value) : copy_of(record.value);
  encoded.columns[letter_column("raw_row")] = std::string(letter.raw_row);
  return encoded;
}

Statement insert_statement(const SlotIdentity& identity, const std::vector<LetterToInsert>& letters,
                           std::chrono::milliseconds retry_first, HolderFence fence) {
  Statement statement;
  const std::string system_id = statement.own(kTextOid, identity.system_id);
  const std::string slot = statement.own(kTextOid, identity.slot);
  const std::string retry = statement.own(kTextOid, interval_text(retry_first));
  const std::string columns = letter_columns_sql(statement, letters, kLetterColumns.size());
  std::vector<std::string> waits;
  std::vector<std::string> retries;
  for (const LetterToInsert& each : letters) {
    waits.push_back(interval_text(each.waited));
    retries.push_back(binary_bool(each.letter->retried));
  }
  const std::string waited = unnested(statement, kTextOid, waits);
  const std::string retried = unnested(statement, kBoolOid, retries);
  const std::string with = with_fence(statement, identity, fence);
  statement.sql = fmt::format(
      R"({with}stored AS (
  INSERT INTO outrider.dead_letters (
    system_id, slot, {names}, first_failure, last_failure, retry_after)
  SELECT {system_id}, {slot}, {names},
    statement_timestamp() - waited::interval,
    statement_timestamp() - waited::interval,
    CASE WHEN retried THEN statement_timestamp() + {retry}::interval END
  FROM (SELECT {columns}, {waited} AS waited, {retried} AS retried) AS given
  WHERE NOT (TABLE fence)
  ON CONFLICT ON CONSTRAINT dead_letters_row DO NOTHING
  RETURNING 1)
SELECT pg_catalog.count(*) AS letters, (TABLE fence) AS fenced FROM stored)",
      fmt::arg("with", with), fmt::arg("names", join(kLetterColumns, ", ", &LetterColumn::name)),
      fmt::arg("system_id", system_id), fmt::arg("slot", slot), fmt::arg("retry", retry),
      fmt::arg("columns", columns), fmt::arg("waited", waited), fmt::arg("retried", retried));
  return statement;
}

Statement missing_statement(const SlotIdentity& identity,
                            const std::vector<LetterToInsert>& letters) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  const std::string columns = letter_columns_sql(statement, letters, kRowColumns);
  statement.sql = fmt::format(
      R"(SELECT pg_catalog.count(*) AS letters
FROM (SELECT {columns}) AS wanted
WHERE NOT EXISTS (
  SELECT FROM outrider.dead_letters AS d
  WHERE {own}
    AND d.commit_lsn = wanted.commit_lsn
    AND d.index_in_transaction = wanted.index_in_transaction
    AND d.commit_time = wanted.commit_time))",
      fmt::arg("columns", columns), fmt::arg("own", own));
  return statement;
}

std::optional<std::uint64_t> read_letters_count(const QueryResult& rows) {
  if (rows.rows.empty()) {
    return std::nullopt;
  }
  const std::int64_t number = read_int8(rows.text(0, "letters")).value_or(-1);
  return number < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(number));
}

Statement delete_statement(const SlotIdentity& identity, const std::vector<std::int64_t>& numbers) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  statement.sql = "DELETE FROM outrider.dead_letters WHERE " + own + " AND number = ANY (" +
                  statement.own(kInt8ArrayOid, binary_int8_array(numbers)) + ")";
  return statement;
}

std::string delivered_letters_sql(std::string_view scope, std::string_view first_number,
                                  std::string_view last_lsn, std::string_view last_index) {
  return fmt::format(kDeliveredLetters, fmt::arg("scope", scope),
                     fmt::arg("first_number", first_number), fmt::arg("last_lsn", last_lsn),
                     fmt::arg("last_index", last_index));
}

Statement delivered_statement(const SlotIdentity& identity, std::int64_t first_number,
                              const RowPlace& last_row) {
  Statement statement;
  const auto bind = [&statement](std::uint32_t type_oid, auto value) {
    return statement.own(type_oid, binary_int8(static_cast<std::int64_t>(value)));
  };
  const std::string own = own_letters(statement, identity);
  const std::string number = bind(kInt8Oid, first_number);
  const std::string lsn = bind(kPgLsnOid, last_row.commit_lsn.to_wire());
  const std::string index = bind(kInt8Oid, last_row.index);
  statement.sql = "DELETE FROM outrider.dead_letters WHERE number = ANY (ARRAY(" +
                  delivered_letters_sql(own, number, lsn, index) + "))";
  return statement;
}

// A failover can take the slot back behind its restart position, so a discard stays for a week.
Statement discard_statement(const SlotIdentity& identity, const std::vector<std::int64_t>& numbers,
                            bool remembers, HolderFence fence) {
  const std::string row =
      "system_id, slot, commit_lsn, index_in_transaction, commit_time, event_id";
  Statement statement = delete_statement(identity, numbers);
  statement.sql = with_fence(statement, identity, fence) + "gone AS (" + statement.sql +
                  " AND NOT (TABLE fence) RETURNING " + row + ")";
  if (remembers) {
    statement.sql += ", kept AS (INSERT INTO outrider.discards (" + row +
                     ") TABLE gone ON CONFLICT DO NOTHING), expired AS (DELETE FROM "
                     "outrider.discards d WHERE " +
                     own_letters(statement, identity) +
                     " AND discarded_at < pg_catalog.now() - interval '7 days' AND NOT EXISTS "
                     "(SELECT FROM pg_catalog.pg_replication_slots s WHERE s.slot_name = d.slot "
                     "AND s.restart_lsn <= d.commit_lsn))";
  }
  statement.sql += " TABLE fence";
  return statement;
}

Statement refusal_statement(const SlotIdentity& identity, const RetryOutcome& outcome,
                            std::int64_t token) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  const std::string mark = statement.own(kInt8Oid, binary_int8(token));
  statement.sql =
      std::string("UPDATE outrider.dead_letters SET ") +
      (outcome.uses_attempt ? "attempts = attempts + 1, " : "") +
      "last_failure = statement_timestamp(), code = " +
      statement.own(kTextOid, plain_code(outcome.code)) +
      ", message = " + statement.own(kByteaOid, shortened(outcome.message)) +
      ", retry_after = statement_timestamp() + " +
      statement.own(kTextOid, interval_text(outcome.retry_after)) +
      "::interval, last_outcome = " + mark + " WHERE " + own +
      " AND number = " + statement.own(kInt8Oid, binary_int8(outcome.number)) +
      " AND last_outcome IS DISTINCT FROM " + mark;
  return statement;
}

Statement parked_keys_statement(const SlotIdentity& identity, std::uint64_t limit) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  statement.sql =
      "SELECT DISTINCT ON (parked_key) parked_key, commit_lsn, index_in_transaction "
      "FROM outrider.dead_letters WHERE " +
      own +
      " AND parked_key IS NOT NULL ORDER BY parked_key, commit_lsn, index_in_transaction LIMIT " +
      std::to_string(limit);
  return statement;
}

Statement summary_statement(const SlotIdentity& identity) {
  Statement statement;
  statement.sql =
      "SELECT reason, pg_catalog.count(*) AS letters, pg_catalog.min(first_failure) AS oldest "
      "FROM outrider.dead_letters WHERE " +
      own_letters(statement, identity) + " GROUP BY reason ORDER BY reason";
  return statement;
}

std::optional<LetterSummary> read_summary(const QueryResult& rows) {
  LetterSummary summary;
  for (std::size_t i = 0; i < rows.rows.size(); ++i) {
    const std::optional<std::string>& reason = rows.value(i, "reason");
    const std::int64_t count = read_int8(rows.text(i, "letters")).value_or(-1);
    const std::optional<WallTime> since = read_timestamptz(rows.text(i, "oldest"));
    if (!reason || count < 0) {
      return std::nullopt;
    }
    summary.letters += static_cast<std::uint64_t>(count);
    summary.by_reason.emplace_back(*reason, static_cast<std::uint64_t>(count));
    if (since && (!summary.oldest || *since < *summary.oldest)) {
      summary.oldest = since;
    }
  }
  return summary;
}

}  // namespace outrider
