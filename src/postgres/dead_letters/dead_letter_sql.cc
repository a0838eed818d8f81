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
#include "core/model/superseded_letter.h"
#include "postgres/client/binary_values.h"
#include "postgres/dead_letters/discards.h"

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

// The letters are read by the primary key alone. The other conditions invite a scan of all letters
// while the table lacks statistics, as it does when a key has just been parked.
constexpr std::string_view kListedLetters = R"sql(
WITH numbered AS MATERIALIZED (
  SELECT number, system_id, slot, commit_lsn, index_in_transaction
  FROM outrider.dead_letters
  WHERE number = ANY ('{{{numbers}}}'::bigint[])
), listed AS (
  SELECT number, commit_lsn, index_in_transaction
  FROM numbered
  WHERE {scope} AND (commit_lsn, index_in_transaction) <= ({lsn}, {index})
)
SELECT number
FROM listed
WHERE EXISTS (
  SELECT FROM listed
  WHERE number = {number} AND commit_lsn = {lsn} AND index_in_transaction = {index}))sql";

// For a stored checkpoint that names a batch by its two ends.
constexpr std::string_view kLettersBetween = R"sql(
WITH numbered AS MATERIALIZED (
  SELECT number, system_id, slot, parked_key, commit_lsn, index_in_transaction
  FROM outrider.dead_letters
  WHERE number = {number}
), head AS (
  SELECT number, parked_key, commit_lsn, index_in_transaction
  FROM numbered
  WHERE {scope}
), tail AS (
  SELECT CASE WHEN (commit_lsn, index_in_transaction) = ({lsn}, {index}) THEN number
    ELSE (
      SELECT pg_catalog.min(d.number)
      FROM outrider.dead_letters d
      WHERE {scope} AND d.parked_key = head.parked_key AND d.number > head.number
        AND d.commit_lsn = {lsn} AND d.index_in_transaction = {index})
    END AS number
  FROM head
)
SELECT number
FROM head
WHERE (TABLE tail) IS NOT NULL
UNION ALL
SELECT d.number
FROM outrider.dead_letters d, head
WHERE (TABLE tail) > {number} AND {scope} AND d.parked_key = head.parked_key
  AND d.number > {number} AND d.number <= (TABLE tail)
  AND (d.commit_lsn, d.index_in_transaction) > (head.commit_lsn, head.index_in_transaction)
  AND (d.commit_lsn, d.index_in_transaction) <= ({lsn}, {index}))sql";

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

void keep_earlier(std::optional<WallTime>& kept, const std::optional<WallTime>& other) {
  if (other && (!kept || *other < *kept)) kept = other;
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
  encoded.reason = letter.reason;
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

std::string delivered_letters_sql(std::string_view scope, const RetryOutcome& batch) {
  const auto text_of = [](std::int64_t number) { return std::to_string(number); };
  return fmt::format(fmt::runtime(batch.numbers.empty() ? kLettersBetween : kListedLetters),
                     fmt::arg("scope", scope), fmt::arg("number", batch.number),
                     fmt::arg("numbers", join(batch.numbers, ",", text_of)),
                     fmt::arg("lsn", "'" + batch.row.commit_lsn.to_string() + "'::pg_lsn"),
                     fmt::arg("index", static_cast<std::int64_t>(batch.row.index)));
}

Statement delivered_statement(const SlotIdentity& identity, const RetryOutcome& batch) {
  Statement statement;
  statement.sql = "DELETE FROM outrider.dead_letters WHERE number = ANY (ARRAY(" +
                  delivered_letters_sql(own_letters(statement, identity), batch) + "))";
  return statement;
}

Statement discard_statement(const SlotIdentity& identity, const std::vector<std::int64_t>& numbers,
                            bool remembers, HolderFence fence) {
  const std::string row =
      "system_id, slot, commit_lsn, index_in_transaction, commit_time, event_id, table_name";
  Statement statement = delete_statement(identity, numbers);
  statement.sql = with_fence(statement, identity, fence) + "gone AS (" + statement.sql +
                  " AND NOT (TABLE fence) RETURNING " + row + ")";
  if (remembers) statement.sql += ", kept AS (" + keep_discards_sql("TABLE gone") + ")";
  statement.sql += " TABLE fence";
  return statement;
}

Statement refusal_statement(const SlotIdentity& identity,
                            const std::vector<LetterRefusal>& refusals) {
  Statement statement;
  const std::string own = own_letters(statement, identity);
  const auto array = [&](std::uint32_t type_oid, auto value_of) {
    std::vector<std::string> values;
    for (const LetterRefusal& each : refusals) values.push_back(value_of(each));
    return statement.own(array_type_of(type_oid),
                         binary_array(type_oid, ColumnValues(values.begin(), values.end())));
  };
  using Each = const LetterRefusal&;
  const std::string numbers = array(kInt8Oid, [](Each r) { return binary_int8(r.outcome.number); });
  const std::string tokens = array(kInt8Oid, [](Each r) { return binary_int8(r.token); });
  const std::string attempts =
      array(kInt4Oid, [](Each r) { return binary_int4(r.outcome.uses_attempt ? 1 : 0); });
  const std::string codes = array(kTextOid, [](Each r) { return plain_code(r.outcome.code); });
  const std::string messages =
      array(kByteaOid, [](Each r) { return shortened(r.outcome.message); });
  const std::string delays =
      array(kTextOid, [](Each r) { return interval_text(r.outcome.retry_after); });
  statement.sql = fmt::format(
      R"(UPDATE outrider.dead_letters
SET attempts = attempts + {attempts}{at}, last_failure = statement_timestamp(),
  code = CASE code WHEN '{kept}' THEN code ELSE {codes}{at} END, message = {messages}{at},
  retry_after = statement_timestamp() + {delays}{at}::interval, last_outcome = {tokens}{at}
WHERE number = ANY ({numbers}) AND ({own}) IS TRUE AND last_outcome IS DISTINCT FROM {tokens}{at})",
      fmt::arg("at", "[pg_catalog.array_position(" + numbers + ", number)]"),
      fmt::arg("numbers", numbers), fmt::arg("tokens", tokens), fmt::arg("attempts", attempts),
      fmt::arg("codes", codes), fmt::arg("messages", messages), fmt::arg("delays", delays),
      fmt::arg("own", own), fmt::arg("kept", kRepublishedCode));
  return statement;
}

Statement parked_keys_statement(const SlotIdentity& identity, bool by_topic, std::uint64_t limit) {
  Statement statement;
  statement.sql = fmt::format(
      R"(SELECT DISTINCT ON (parked_key, topic) parked_key, {topic} AS topic,
  commit_lsn, index_in_transaction
FROM outrider.dead_letters d
WHERE {own} AND parked_key IS NOT NULL
ORDER BY 1, 2, 3, 4
LIMIT {limit})",
      fmt::arg("topic", by_topic ? "d.topic" : "''::bytea"),
      fmt::arg("own", own_letters(statement, identity)), fmt::arg("limit", limit));
  return statement;
}

std::string only_waits_sql() {
  std::vector<std::string> reasons;
  for (const auto& [reason, word] : kDeadLetterReasons) {
    if (only_waits(reason)) reasons.push_back(fmt::format("'{}'", word));
  }
  return "(d.attempts = 0 AND d.reason IN (" + join(reasons, ", ") + "))";
}

Statement summary_statement(const SlotIdentity& identity) {
  Statement statement;
  statement.sql = fmt::format(
      R"(SELECT reason, pg_catalog.count(*) AS letters, pg_catalog.min(first_failure) AS oldest,
  pg_catalog.count(*) FILTER (WHERE {waits}) AS waiting,
  pg_catalog.min(first_failure) FILTER (WHERE {waits}) AS waiting_since
FROM outrider.dead_letters d
WHERE {own}
GROUP BY reason
ORDER BY reason)",
      fmt::arg("waits", only_waits_sql()), fmt::arg("own", own_letters(statement, identity)));
  return statement;
}

void LetterSummary::add(const EncodedLetter& letter, WallTime at) {
  ++letters;
  keep_earlier(oldest, at);
  const std::string reason = to_string(letter.reason);
  auto count = std::ranges::lower_bound(by_reason, std::pair(reason, std::uint64_t{0}));
  if (count == by_reason.end() || count->first != reason) {
    count = by_reason.emplace(count, reason, 0);
  }
  ++count->second;
  if (!letter.is_waiting()) return;
  ++waiting;
  keep_earlier(waiting_since, at);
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
    keep_earlier(summary.oldest, since);
    summary.waiting += static_cast<std::uint64_t>(read_int8(rows.text(i, "waiting")).value_or(0));
    keep_earlier(summary.waiting_since, read_timestamptz(rows.text(i, "waiting_since")));
  }
  return summary;
}

}  // namespace outrider
