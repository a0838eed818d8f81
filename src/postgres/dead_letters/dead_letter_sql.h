// The statements of the dead-letter table as pure functions: what is sent, and what comes back.
//
// All that stems from a row goes as bytes, so that no content of a row can be refused by the server
// (a zero byte, another encoding); sizes are bounded by kLetterBytesMax, which is checked before.
// Statements name everything with its schema, for a session whose search_path is pg_catalog. The
// table: sql/dead_letters.sql; why it is as it is: docs/internals/design/delivery.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "core/model/dead_letter.h"
#include "core/ports/dead_letter_store.h"
#include "core/ports/position.h"
#include "postgres/client/connection.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// One message to the server holds less than 1 GiB, and so does one row in its memory.
inline constexpr std::uint64_t kLetterBytesMax = 1'000'000'000;

/// A statement whose parameters may point into itself; it can be moved, not copied.
struct Statement {
  std::string sql;
  std::vector<SqlParameter> parameters;
  std::deque<std::string> owned;

  Statement() = default;
  Statement(Statement&&) = default;
  Statement& operator=(Statement&&) = default;
  Statement(const Statement&) = delete;
  Statement& operator=(const Statement&) = delete;

  /// Each adds a parameter and gives back its name, as "$3".
  std::string own(std::uint32_t type_oid, std::string bytes);
  std::string refer(std::uint32_t type_oid, std::optional<std::string_view> bytes);
};

/// "system_id = $1 AND slot = $2", with these parameters added: a relay sees its own letters only.
std::string own_letters(Statement& statement, const SlotIdentity& identity);

/// A letter as the columns that are filled from it, each in binary form.
struct EncodedLetter {
  std::vector<std::optional<std::string>> columns;
  std::uint64_t bytes = 0;
  bool retried = false;  ///< Failed itself, so a time of the next attempt makes sense.
  DeadLetterReason reason = DeadLetterReason::refused;

  bool is_waiting() const { return !retried && only_waits(reason); }
};

/// The bytes of the row in the letter: what kLetterBytesMax and kFetchBytesMax count.
std::uint64_t letter_bytes(const DeadLetter& letter);

EncodedLetter encode_letter(const DeadLetter& letter);

struct LetterToInsert {
  const EncodedLetter* letter = nullptr;
  std::chrono::milliseconds waited{0};  ///< Since the refusal.
};

/// The WAL sender that has to hold the slot for a statement to take effect, or 0 if nobody may. A
/// statement with a fence answers with a column `fenced`.
using HolderFence = std::optional<int>;
bool is_fenced(const QueryResult& rows);

/// Store letters in the given order; a row that is there already is left as it is. Says how many
/// were stored. The letters must live until the statement is sent.
Statement insert_statement(const SlotIdentity& identity, const std::vector<LetterToInsert>& letters,
                           std::chrono::milliseconds retry_first, HolderFence fence = {});

/// Says how many of these are not in the table: a trigger may keep rows out without an error.
Statement missing_statement(const SlotIdentity& identity,
                            const std::vector<LetterToInsert>& letters);

/// What both say; nothing for an answer that is none.
std::optional<std::uint64_t> read_letters_count(const QueryResult& rows);

struct LetterFetch {
  DeadLetterFilter filter;
  std::int64_t after = 0;
  std::uint32_t count = 0;
  std::uint32_t attempts_max = 0;  ///< Only for due_only.
  bool parks_by_topic = false;     ///< Only for with_queue.
  bool has_discards = false;       ///< The table of discards can be read.
};

Statement fetch_statement(const SlotIdentity& identity, const LetterFetch& fetch);

Result<std::vector<StoredLetter>> read_letters(const QueryResult& rows);

/// For DeadLetterFilter::with_discarded, where the table of discards exists.
Statement settled_rows_statement(const SlotIdentity& identity, const LetterFetch& fetch);
std::vector<StoredLetter> read_settled_rows(const QueryResult& rows);

/// Deletes letters. With `remembers` their rows go into the table of discards.
Statement discard_statement(const SlotIdentity& identity, const std::vector<std::int64_t>& numbers,
                            bool remembers, HolderFence fence);

Statement delete_statement(const SlotIdentity& identity, const std::vector<std::int64_t>& numbers);

/// A query for the numbers of the letters that were delivered together. `scope` is a condition on
/// their system_id and slot.
std::string delivered_letters_sql(std::string_view scope, const RetryOutcome& batch);
/// Removes those letters, all or none.
Statement delivered_statement(const SlotIdentity& identity, const RetryOutcome& batch);

struct LetterRefusal {
  RetryOutcome outcome;
  std::int64_t token = 0;  ///< Is kept with the letter, so that a repeat counts no second attempt.
};
/// Each refusal has to be of another letter.
Statement refusal_statement(const SlotIdentity& identity,
                            const std::vector<LetterRefusal>& refusals);

/// Each parked key once with its first row, or `by_topic` once for each topic; at most `limit`.
Statement parked_keys_statement(const SlotIdentity& identity, bool by_topic, std::uint64_t limit);

Result<std::vector<ParkedKey>> read_parked_keys(const QueryResult& rows);

/// How many letters of this slot there are.
struct LetterSummary {
  std::uint64_t letters = 0;
  std::optional<WallTime> oldest;  ///< first_failure of the oldest one.
  std::vector<std::pair<std::string, std::uint64_t>> by_reason;  ///< Sorted by reason.
  std::uint64_t waiting = 0;                   ///< Those of the letters that were never refused.
  std::optional<WallTime> waiting_since = {};  ///< Of the oldest of those.

  /// Counts one more letter, which was stored at `at`.
  void add(const EncodedLetter& letter, WallTime at);
};

/// The condition on a letter `d` that its event only waits, and was never refused.
std::string only_waits_sql();

Statement summary_statement(const SlotIdentity& identity);

/// Nothing for rows of another form.
std::optional<LetterSummary> read_summary(const QueryResult& rows);

}  // namespace outrider
