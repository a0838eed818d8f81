// LetterTable: the inbox's statements on outrider.inbox_dead_letters (sql/inbox.sql).
//
// Each runs in the caller's transaction, so a letter comes and goes together with its event's id or
// effect. Of the table's content it remembers only the size, which it bounds. Thread: the inbox's.
// Errors are the session's exceptions.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/literals.h"
#include "outrider/client/detail/session.h"
#include "outrider/client/inbox_event.h"

namespace outrider::client_detail {

/// Ends the error of a letter whose handler counts as broken.
inline constexpr char kHeldNote[] = " (it is retried by itself until its handler works again)";

/// What a letter has beside its event. Without a failure, the event is parked.
struct LetterNotes {
  std::string identity;
  std::optional<std::string_view> type;
  const Failure* failure = nullptr;
  int attempts = 0;
  bool is_held = false;  ///< It waits for its handler, not for a person.
};

/// Owns the bytes of an event that was read from the table.
struct StoredLetter {
  std::string number;
  int attempts = 0;
  std::string identity;
  bool is_held = false;
  SqlValue error;  ///< Of its last try.
  InboxClock::time_point failed_at;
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
  std::int64_t bytes = 0;
};

class LetterTable {
 public:
  LetterTable(Session& session, std::string consumer)
      : session_(&session), consumer_(std::move(consumer)) {}

  void limit(std::int64_t letters_max, std::int64_t bytes_max) {
    letters_max_ = letters_max;
    bytes_max_ = bytes_max;
  }

  /// With `in_order`, the letter waits for the earlier letters of its key. Throws at the bound.
  void store(const InboxEvent& event, const LetterNotes& notes, bool in_order) {
    reserve(event);
    // The link may skip a locked letter, since take() checks the order without it.
    constexpr const char* kSql = R"sql(
      INSERT INTO outrider.inbox_dead_letters (
        event_id, consumer, event_type, topic, partition, record_offset, timestamp_ms, key, payload,
        header_names, header_values, attempts, error, error_code, failed_at, retry_at, in_order,
        is_held, behind)
      VALUES (
        $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, nullif($14, ''),
        CASE WHEN $13::bytea IS NOT NULL THEN now() END,
        CASE WHEN $13::bytea IS NULL THEN now() END,
        $15, $16,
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
      names.add_bytes(name);
      values.add_bytes(value);
    }
    const Failure* failure = notes.failure;
    session_->query(
        kSql, {notes.identity, consumer_, bytea_literal(notes.type), std::string(event.topic),
               std::to_string(event.partition), std::to_string(event.offset),
               event.timestamp_ms ? SqlValue(std::to_string(*event.timestamp_ms)) : SqlValue(),
               bytea_literal(event.key), bytea_literal(event.payload), names.text(), values.text(),
               std::to_string(notes.attempts), failure != nullptr ? error_of(*failure) : SqlValue(),
               failure != nullptr ? failure->sqlstate : "", in_order && event.key ? "t" : "f",
               notes.is_held ? "t" : "f"});
  }

  /// Removes and returns the letter that is due first. Other processes skip it until the
  /// transaction ends, and a rollback puts it back.
  std::optional<StoredLetter> take_due() {
    const std::string sql = select_first("retry_at <= now()", "retry_at, number");
    return take(session_->query(sql.c_str(), {consumer_}));
  }

  /// Does the same with the held letter of that kind whose last try is the oldest. So one that can
  /// never succeed does not stand in the way of the others.
  std::optional<StoredLetter> take_held(std::string_view kind) {
    const std::string sql = select_first(
        "is_held AND retry_at IS NULL AND substr(coalesce(event_type, ''), 1, 256) = $2",
        "failed_at");
    return take(session_->query(sql.c_str(), {consumer_, bytea_literal(kind)}));
  }

  /// Holds failed letters after all, unless a person has had them tried again.
  void hold(const std::vector<std::string>& identities, int attempts_max) {
    constexpr const char* kSql = R"sql(
      UPDATE outrider.inbox_dead_letters SET is_held = true, error = error || $4::bytea
      WHERE consumer = $1 AND event_id = ANY ($2::text[]) AND attempts <= $3 AND NOT is_held)sql";
    ArrayLiteral array;
    for (const std::string& identity : identities) array.add(identity);
    session_->query(
        kSql, {consumer_, array.text(), std::to_string(attempts_max), bytea_literal(kHeldNote)});
  }

  /// Returns the kinds that have held letters, among those `types` if it is given.
  std::vector<std::string> held_kinds(const std::optional<std::vector<std::string_view>>& types) {
    constexpr const char* kSql = R"sql(
      SELECT DISTINCT encode(substr(coalesce(event_type, ''), 1, 256), 'hex')
      FROM outrider.inbox_dead_letters
      WHERE consumer = $1 AND is_held AND behind IS NULL
        AND ($2::bytea[] IS NULL OR event_type = ANY ($2))
      LIMIT 1000)sql";
    ArrayLiteral array;
    if (types) {
      for (const std::string_view type : *types) array.add_bytes(type);
    }
    std::vector<std::string> kinds;
    for (const auto& row : session_->query(kSql, {consumer_, types ? array.text() : SqlValue()})) {
      kinds.push_back(*from_hex(row[0]));
    }
    return kinds;
  }

  /// Notes a failed try. Without a pause, the letter waits for a person, or if it is held, for its
  /// handler. A letter that has been discarded or given up meanwhile stays so.
  void note_failure(const std::string& number, const Failure& failure, int attempts,
                    std::optional<std::chrono::milliseconds> pause, bool is_held) {
    constexpr const char* kSql = R"sql(
      UPDATE outrider.inbox_dead_letters
      SET attempts = greatest(attempts, $2), error = $3, error_code = nullif($4, ''),
          failed_at = now(), retry_at = now() + $5::bigint * interval '1 millisecond', is_held = $6
      WHERE number = $1 AND (retry_at IS NOT NULL OR is_held))sql";
    session_->query(
        kSql, {number, std::to_string(attempts), error_of(failure), failure.sqlstate,
               pause ? SqlValue(std::to_string(pause->count())) : SqlValue(), is_held ? "t" : "f"});
  }

  LetterCounts count() {
    constexpr const char* kSql = R"sql(
      SELECT count(*), count(*) FILTER (WHERE attempts = 0),
             coalesce(1000 * extract(epoch FROM now() - min(stored_at)), 0)::bigint,
             coalesce(sum(octet_length(payload)), 0)
      FROM outrider.inbox_dead_letters
      WHERE consumer = $1)sql";
    const std::vector<SqlValue> row = session_->query(kSql, {consumer_})[0];
    size_ = {std::stoll(*row[0]), std::stoll(*row[1]),
             std::chrono::milliseconds(std::stoll(*row[2])), std::stoll(*row[3])};
    return size_;
  }

 private:
  /// What other processes store is learnt at the next count, so the bound may be passed by that.
  void reserve(const InboxEvent& event) {
    if (size_.stored >= letters_max_ || size_.bytes >= bytes_max_) {
      throw std::runtime_error(
          "the stored letters have reached stored_letters_max or stored_bytes_max, so events wait "
          "in Kafka: mend the handler, or retry or discard letters with \"outrider inbox\"");
    }
    ++size_.stored;
    size_.bytes += static_cast<std::int64_t>(event.payload.value_or("").size());
  }

  /// sql/inbox.sql says at the index of keys why BETWEEN stands for an equality.
  static std::string select_first(const std::string& condition, const std::string& order) {
    constexpr const char* kSql = R"sql(
      SELECT number, attempts, topic, partition, record_offset, timestamp_ms,
             encode(key, 'hex'), encode(payload, 'hex'), encode(error, 'hex'), event_id, is_held,
             coalesce(1e6 * extract(epoch FROM clock_timestamp() - failed_at), 0)::bigint
      FROM outrider.inbox_dead_letters letter
      WHERE consumer = $1 AND behind IS NULL
        AND (NOT in_order OR number = (
          SELECT earlier.number
          FROM outrider.inbox_dead_letters earlier
          WHERE earlier.consumer = letter.consumer AND earlier.topic = letter.topic
            AND substr(earlier.key, 1, 256)
              BETWEEN substr(letter.key, 1, 256) AND substr(letter.key, 1, 256)
            AND earlier.key = letter.key
          ORDER BY substr(earlier.key, 1, 256), earlier.number
          LIMIT 1))
        AND )sql";
    return kSql + condition + " ORDER BY " + order + " LIMIT 1 FOR UPDATE SKIP LOCKED";
  }

  std::optional<StoredLetter> take(const Rows& first) {
    if (first.empty()) return std::nullopt;
    const std::vector<SqlValue>& row = first[0];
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
    letter.identity = *row[9];
    letter.is_held = row[10] == "t";
    letter.failed_at = InboxClock::now() - std::chrono::microseconds(std::stoll(*row[11]));
    letter.headers = remove(letter.number);
    return letter;
  }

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
  LetterCounts size_;  ///< At the last count, with what was stored here since.
  std::int64_t letters_max_ = std::numeric_limits<std::int64_t>::max();
  std::int64_t bytes_max_ = std::numeric_limits<std::int64_t>::max();
};

}  // namespace outrider::client_detail
