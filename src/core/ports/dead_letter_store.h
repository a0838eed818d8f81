// The ports of the dead-letter store: where rows go that cannot become records.
//
// A dead letter counts as done when it is durable there, exactly as a record does when the broker
// acknowledged it: until then the position stays. Stores are pipelined and reported by sequence.
// The adapter is a table in PostgreSQL (dead_letter_table.h); a dead-letter topic needs
// none, its letters are records. Thread: loop; nothing blocks. Errors: a store retries all of them
// with backoff and names them by trouble(). drive() also returns those that may need a person
// (missing table, no grant, wrong schema version), and the core decides whether to stop.
#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "core/model/dead_letter.h"
#include "core/ports/pollable.h"
#include "core/ports/position.h"
#include "core/ports/sink.h"

namespace outrider {

/// The events that a dead letter holds back: those of its key, and with Kafka only in its topic.
struct Lane {
  std::string key;
  std::string topic;  ///< Empty where topics do not count, and for rows that have none.

  auto operator<=>(const Lane&) const = default;
};

/// Which letters a command means; empty fields match all. Conditions are joined by "and".
struct DeadLetterFilter {
  std::optional<DeadLetterReason> reason;
  std::string event_type;
  std::string aggregate_id;
  std::string parked_key;
  std::vector<std::int64_t> numbers;
  std::vector<std::string> event_ids;
  std::optional<std::chrono::seconds> older_than;  ///< Since the last failure.
  std::optional<std::int64_t> since_ms;  ///< The last failure is at or after this Unix time.
  std::optional<std::int64_t> until_ms;  ///< The last failure is before this Unix time.
  /// For automatic retries: retry_after has passed, and max_attempts is not reached.
  bool due_only = false;
  /// Letters of rows from here on, given in the order of the rows instead of the letters'. After
  /// a restore several can share a row position; a page has all of them, even beyond its limits.
  std::optional<RowPlace> rows_from;
  Lsn rows_before;  ///< With rows_from: of transactions that were committed before this.
  std::string topic = {};        ///< Where it was to go. Polled rows keep none, and never match.
  bool newest_first = false;     ///< Descending numbers, below `after` unless that is 0.
  bool without_content = false;  ///< Key, payload, headers and raw row may be left empty.
  bool for_discard = false;      ///< A polled row whose time is in doubt then does not match.
  /// If not 0, a fetch may end at the letter so far from `after`, and gives it even if it does not
  /// match (StoredLetter::matches). That bounds the work of a filter that has no index.
  std::uint32_t examined_max = 0;
  std::optional<std::int64_t> number_max = {};  ///< Leaves out the letters that came later.
  /// With rows_from and no other condition: discarded letters are given too. Of each letter only
  /// the row, its commit time and its event id or raw row are filled in.
  bool with_discarded = false;
  std::optional<bool> parks = {};  ///< Only the letters with a parked key, or only those without.
  bool unmapped_only = false;
  bool refused_only = false;  ///< Leaves out the events that only wait, and were never refused.
  /// Only the letters of these parked keys. With `lanes_by_topic` the topic has to match too, which
  /// for a letter without a record is empty.
  std::vector<Lane> lanes = {};
  bool lanes_by_topic = false;
  bool without_followers = false;  ///< Leaves out the events that only wait behind another letter.
  bool with_queue = false;         ///< Fills in StoredLetter::followers and StoredLetter::behind.
};

/// What became of one letter that was sent again, or of a batch that was delivered.
///
/// A batch is named by its `numbers`, and by the `number` and `row` of the letter with the latest
/// row. That pair tells whether the numbers still mean the same letters. A stored checkpoint may
/// have no `numbers`: then `number` is the first letter's, `row` that of a later one of its parked
/// key, and the batch has the key's letters that lie between the two by both number and row.
struct RetryOutcome {
  std::int64_t number = 0;
  bool delivered = false;  ///< The letter is removed.
  std::string code;        ///< Else: the new refusal; attempts grow by one.
  std::string message;
  std::chrono::milliseconds retry_after{0};  ///< Else: earliest next automatic attempt, from now.
  RowPlace row = {};                         ///< Only of a batch.
  bool uses_attempt = true;                  ///< False if the destination may be at fault.
  std::vector<std::int64_t> numbers = {};    ///< Ascending.
};

/// The letters that were delivered together with this checkpoint.
inline RetryOutcome retried_batch(const ResumePoint& point) {
  RetryOutcome batch;
  batch.number = point.retried_letter;
  batch.delivered = true;
  batch.row = point.retried_row;
  batch.numbers = point.retried_numbers;
  return batch;
}

/// Whether the relay retries a letter by itself, by whether that letter parks a key.
inline bool is_retried(const DeadLetterConfig& config, bool parks) {
  return config.automatic_retry == AutomaticRetry::on ||
         (config.automatic_retry == AutomaticRetry::automatic && parks);
}

/// Whether a key that waits for its receiver is parked before it fills the window.
inline bool parks_waiting_keys(const DeadLetterConfig& config) {
  return config.on_poison == OnPoison::park_key && is_retried(config, true);
}

/// Until the next automatic attempt, after so many that were refused; doubles with each.
inline std::chrono::milliseconds retry_delay(const DeadLetterConfig& config,
                                             std::int64_t refusals) {
  std::int64_t delay = config.retry_first_ms;
  for (std::int64_t i = 1; i < refusals && delay < config.retry_max_ms; ++i) {
    delay *= 2;
  }
  return std::chrono::milliseconds(std::min(delay, config.retry_max_ms));
}

/// The same for a letter that parks a key, behind which other events wait.
inline std::chrono::milliseconds parked_retry_delay(const DeadLetterConfig& config,
                                                    std::int64_t refusals) {
  constexpr std::chrono::milliseconds kMost = std::chrono::minutes(10);
  return std::min(retry_delay(config, refusals), kMost);
}

/// The stored letters of one parked key, and with Kafka of one topic.
struct ParkedKey {
  std::string key;
  RowPlace first;
  std::string topic = {};  ///< Empty for the letters that have no record.
};

/// Takes the dead letters of the stream.
class DeadLetterWriter : public Pollable {
 public:
  /// Whose letters these are; before that nothing is stored or read. Called again with the same
  /// identity after each reconnect of the stream; parked keys are read once, at the first call.
  virtual void open(const SlotIdentity& identity, Now now) = 0;

  /// Open, verified, parked keys read. Until then the core pulls no rows.
  virtual bool ready() const = 0;

  /// Keys that were parked when the place was opened; each once.
  virtual const std::vector<ParkedKey>& parked_keys() const = 0;

  /// Another relay may have stored letters since: parked keys are read again, and ready() is false
  /// until then.
  virtual void read_again(Now /*now*/) {}

  /// Off while the slot may be another relay's, which then decides about the rows: what was taken
  /// waits. forget_stores() drops what waits, without a report.
  virtual void set_storing(bool /*on*/) {}
  virtual void forget_stores() {}
  /// Another relay has held the slot: drops the stores and discards that are not done yet.
  virtual void end_tenure(Now /*now*/) { forget_stores(); }

  /// True once after the place itself began to hold back later rows of every key parked so far: the
  /// core forgets them.
  virtual bool takes_over_keys() { return false; }

  /// Take one letter (all bytes are copied). busy: nothing was taken; its buffer is full or it is
  /// not ready. Storing the same row again is no error and changes nothing.
  virtual Result<ProduceStatus> store(const DeadLetter& letter, std::uint64_t sequence,
                                      Now now) = 0;

  /// A letter became durable; false when there is none.
  virtual bool next_stored(std::uint64_t& sequence) = 0;

  /// Why nothing can be stored now, for people; nothing when it can.
  virtual Trouble trouble() const = 0;
};

/// Reads stored dead letters back, for retries and commands. It is driven through the writer.
class DeadLetterReader {
 public:
  virtual ~DeadLetterReader() = default;

  /// Letters lie apart from their rows and name them by their place in the WAL: a row that comes
  /// again after a crash may have one.
  virtual bool names_rows() const { return false; }

  /// Begin to read letters with number > `after`, in ascending order, at most `count` and at most
  /// kFetchBytesMax bytes (but one at least). One fetch at a time.
  virtual void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
                     Now now) = 0;
  /// The result of the last fetch, once; nothing while it is under way. An empty list: no more.
  virtual std::optional<std::vector<StoredLetter>> take_fetched() = 0;

  /// Record what became of a retry. Done before any later fetch is answered.
  virtual void resolve(const RetryOutcome& outcome, Now now) = 0;
  /// Remove a letter without sending it.
  virtual void discard(std::int64_t number, Now now) = 0;
  /// False if a discard leaves no trace, so that a replay of the WAL can bring its row back.
  virtual bool remembers_discards() const { return true; }
  /// Outcomes and removals that are not durable yet.
  virtual std::size_t unresolved() const = 0;

  /// As the writer's.
  virtual bool ready() const = 0;
  virtual Trouble trouble() const = 0;

  static constexpr std::uint64_t kFetchBytesMax = 4 * 1024 * 1024;
};

}  // namespace outrider
