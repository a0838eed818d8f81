// LetterTable: the inbox's statements on outrider.inbox_dead_letters (sql/inbox.sql).
//
// Each runs in the caller's transaction, so a letter comes and goes together with its event's id or
// effect. It remembers nothing of the table's content. Thread: the inbox's. Errors are the
// session's exceptions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/literals.h"
#include "outrider/client/detail/session.h"
#include "outrider/client/inbox_event.h"

namespace outrider::client_detail {

/// What a letter has beside its event. Without a failure, the event is parked.
struct LetterNotes {
  std::string identity;
  std::optional<std::string_view> type;
  const Failure* failure = nullptr;
  int attempts = 0;
};

/// Owns the bytes of an event that was read from the table.
struct StoredLetter {
  std::string number;
  int attempts = 0;
  SqlValue error;  ///< Of its last try.
  std::string topic;
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::optional<std::int64_t> timestamp_ms;
  SqlValue key;
  SqlValue payload;
  std::vector<std::pair<std::string, SqlValue>> headers;

  InboxEvent event() const {
    InboxEvent event{"", topic, key, payload, partition, offset};
    for (const auto& [name, value] : headers) event.headers.emplace_back(name, value);
    event.id = event.header("id").value_or("");
    event.timestamp_ms = timestamp_ms;
    return event;
  }
};

struct LetterCounts {
  std::int64_t stored = 0;
  std::int64_t parked = 0;
  std::chrono::milliseconds oldest_age{0};
};

class LetterTable {
 public:
  LetterTable(Session& session, std::string consumer)
      : session_(&session), consumer_(std::move(consumer)) {}

  /// With `in_order`, the letter waits for the earlier letters of its key.
  void store(const InboxEvent& event, const LetterNotes& notes, bool in_order) {
    // The link may skip a locked letter, since take() checks the order without it.
    constexpr const char* kSql = R"sql(
      INSERT INTO outrider.inbox_dead_letters (
        event_id, consumer, event_type, topic, partition, record_offset, timestamp_ms, key, payload,
        header_names, header_values, attempts, error, error_code, failed_at, retry_at, in_order,
        behind)
      VALUES (
        $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, nullif($14, ''),
        CASE WHEN $13::bytea IS NOT NULL THEN now() END,
        CASE WHEN $13::bytea IS NULL THEN now() END,
        $15,
        (SELECT number
         FROM outrider.inbox_dead_letters
         WHERE $15::boolean AND consumer = $2::text AND topic = $4::text
           AND substr(key, 1, 256) = substr($8::bytea, 1, 256) AND key = $8::bytea
         ORDER BY number DESC
         LIMIT 1
         FOR KEY SHARE SKIP LOCKED))
      ON CONFLICT (event_id, consumer) DO NOTHING)sql";
    ArrayLiteral names;
    ArrayLiteral values;
    for (const auto& [name, value] : event.headers) {
      names.add(bytea_literal(name));
      values.add(bytea_literal(value));
    }
    const Failure* failure = notes.failure;
    session_->query(
        kSql, {notes.identity, consumer_, bytea_literal(notes.type), std::string(event.topic),
               std::to_string(event.partition), std::to_string(event.offset),
               event.timestamp_ms ? SqlValue(std::to_string(*event.timestamp_ms)) : SqlValue(),
               bytea_literal(event.key), bytea_literal(event.payload), names.text(), values.text(),
               std::to_string(notes.attempts), failure != nullptr ? error_of(*failure) : SqlValue(),
               failure != nullptr ? failure->sqlstate : "", in_order && event.key ? "t" : "f"});
  }

  /// Removes and returns the letter that is due first, or else that of `number` before its time.
  /// Other processes skip it until the transaction ends, and a rollback puts it back.
  std::optional<StoredLetter> take(const SqlValue& number) {
    // sql/inbox.sql says at the index of keys why BETWEEN stands for an equality.
    constexpr const char* kSql = R"sql(
      SELECT number, attempts, topic, partition, record_offset, timestamp_ms,
             encode(key, 'hex'), encode(payload, 'hex'), encode(error, 'hex')
      FROM outrider.inbox_dead_letters letter
      WHERE consumer = $1 AND behind IS NULL AND retry_at IS NOT NULL
        AND CASE WHEN $2::bigint IS NULL THEN retry_at <= now() ELSE number = $2 END
        AND (NOT in_order OR number = (
          SELECT earlier.number
          FROM outrider.inbox_dead_letters earlier
          WHERE earlier.consumer = letter.consumer AND earlier.topic = letter.topic
            AND substr(earlier.key, 1, 256)
              BETWEEN substr(letter.key, 1, 256) AND substr(letter.key, 1, 256)
            AND earlier.key = letter.key
          ORDER BY substr(earlier.key, 1, 256), earlier.number
          LIMIT 1))
      ORDER BY retry_at, number
      LIMIT 1
      FOR UPDATE SKIP LOCKED)sql";
    const Rows due = session_->query(kSql, {consumer_, number});
    if (due.empty()) return std::nullopt;
    const std::vector<SqlValue>& row = due[0];
    StoredLetter letter;
    letter.number = *row[0];
    letter.attempts = std::stoi(*row[1]);
    letter.topic = *row[2];
    letter.partition = std::stoi(*row[3]);
    letter.offset = std::stoll(*row[4]);
    if (row[5]) letter.timestamp_ms = std::stoll(*row[5]);
    letter.key = from_hex(row[6]);
    letter.payload = from_hex(row[7]);
    letter.error = from_hex(row[8]);
    letter.headers = remove(letter.number);
    return letter;
  }

  /// Notes a failed try. Without a pause, the letter waits for a person. A letter that has been
  /// discarded or given up meanwhile stays so.
  void note_failure(const std::string& number, const Failure& failure, int attempts,
                    std::optional<std::chrono::milliseconds> pause) {
    constexpr const char* kSql = R"sql(
      UPDATE outrider.inbox_dead_letters
      SET attempts = greatest(attempts, $2), error = $3, error_code = nullif($4, ''),
          failed_at = now(), retry_at = now() + $5::bigint * interval '1 millisecond'
      WHERE number = $1 AND retry_at IS NOT NULL)sql";
    session_->query(kSql, {number, std::to_string(attempts), error_of(failure), failure.sqlstate,
                           pause ? SqlValue(std::to_string(pause->count())) : SqlValue()});
  }

  LetterCounts count() {
    constexpr const char* kSql = R"sql(
      SELECT count(*), count(*) FILTER (WHERE attempts = 0),
             coalesce(1000 * extract(epoch FROM now() - min(stored_at)), 0)::bigint
      FROM outrider.inbox_dead_letters
      WHERE consumer = $1)sql";
    const std::vector<SqlValue> row = session_->query(kSql, {consumer_})[0];
    return {std::stoll(*row[0]), std::stoll(*row[1]),
            std::chrono::milliseconds(std::stoll(*row[2]))};
  }

 private:
  static SqlValue error_of(const Failure& failure) {
    constexpr std::size_t kErrorBytesMax = 4096;
    return bytea_literal(std::string_view(failure.message).substr(0, kErrorBytesMax));
  }

  /// Returns the letter's headers.
  std::vector<std::pair<std::string, SqlValue>> remove(const std::string& number) {
    constexpr const char* kSql = R"sql(
      WITH removed AS (
        DELETE FROM outrider.inbox_dead_letters
        WHERE number = $1
        RETURNING header_names, header_values)
      SELECT encode(name, 'hex'), encode(value, 'hex')
      FROM removed, unnest(header_names, header_values) WITH ORDINALITY header(name, value, place)
      ORDER BY place)sql";
    std::vector<std::pair<std::string, SqlValue>> headers;
    for (const auto& row : session_->query(kSql, {number})) {
      headers.emplace_back(from_hex(row[0]).value_or(""), from_hex(row[1]));
    }
    return headers;
  }

  Session* session_;  ///< A pointer, so that a TestInbox can be assigned.
  std::string consumer_;
};

}  // namespace outrider::client_detail
