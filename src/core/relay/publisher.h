// Publisher sends rows to the sink or the dead-letter store, and handles the delivery reports.
//
// A row is sent, becomes a dead letter or has to wait; stored dead letters are retried between
// rows. Owns the list of rows that the broker has rejected, and the in-flight state of the current
// producer. An error from any call means that the relay has to stop. Thread: loop. Pure. Rules:
// docs/reference/delivery.md, docs/reference/dead-letters.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/relay/ack_tracker.h"
#include "core/relay/dead_letter_record.h"
#include "core/relay/dead_letter_retry.h"
#include "core/relay/event_trail.h"
#include "core/relay/failure_policy.h"
#include "core/relay/holdup.h"
#include "core/relay/known_letters.h"
#include "core/relay/open_transaction.h"
#include "core/relay/poison_isolator.h"
#include "core/relay/refusals.h"
#include "core/relay/relay_parts.h"
#include "core/relay/stream_handshake.h"
#include "core/relay/traffic.h"

namespace outrider {

/// librdkafka's memory per record for its message, header list and queue entry (measured,
/// docs/internals/design/delivery.md).
inline constexpr std::uint64_t kRecordOverheadBytes = 400;
/// Returns the bytes that a record counts against the in-flight limit: content plus client
/// overhead.
std::uint32_t in_flight_size(const Record& record);

/// A row to publish, with its source change, its transaction and its mapped record.
struct OutgoingRow : AckTracker::Row {
  const PendingChange& source;
  const OpenTransaction& transaction;
  const MappedRow& mapped;
  const Error* fault;  ///< The decoding or mapping error, if any; `mapped` is then incomplete.
};

enum class SkipState : std::uint8_t {
  pending,
  dead_letter,  ///< The row's dead letter is durable.
  gone,         ///< The row has left in another way, most likely by its delivery.
};

class Publisher {
 public:
  Publisher(const RelayOptions& options, const RelayPorts& ports, AckTracker& tracker,
            const StreamHandshake& handshake, RelayCounters& counters, Traffic& traffic);

  /// Sends the row or dead-letters it. Returns false if the row must wait and be passed in again.
  Result<bool> publish(const OutgoingRow& row, Now now);
  /// Tells a transactional sink that it may commit the records up to `point`.
  void mark(const ResumePoint& point, bool whole, Now now);
  /// True if a record was sent, or a transaction marked in part, since the last whole mark.
  bool awaits_whole_mark() const {
    return producer_.has_unmarked_records || producer_.marked.partial_rows > 0;
  }
  /// The earliest time at which to retry publishing a blocked row.
  MonoTime held_until() const { return held_until_; }
  /// Tells the operator why no rows are delivered, if so.
  Trouble trouble() const;
  /// Stops reporting that a row holds up delivery, once the relay no longer awaits that row's
  /// acknowledgement. Called after each event loop iteration that leaves no row to send.
  void review_holdup();

  void accepted(const Accepted& report);
  void delivered(const Delivered& report, Now now);
  /// Handles a rejection caused by the record, its route or its topic. A sink restart follows.
  Result<> refused(Refused refused, Now now);
  /// Queues a record that the sink has given back. It is answered by answer_refusals(), which is
  /// called once per event loop iteration; no row is taken meanwhile.
  void turned_down(TurnedDown report) { producer_.turned_down.push_back(std::move(report)); }
  Result<> answer_refusals(Now now);
  /// Restarts the sink and marks its in-flight rows for resending.
  void restart_sink(Now now);
  void forget_flushed() { refusals_.forget_before(tracker_.flushed_lsn()); }
  const PoisonIsolator& isolator() const { return producer_.isolator; }
  std::size_t suspects() const { return refusals_.suspects() + retry_.suspects(); }

  /// Loads the parked (blocked) keys when a stream starts, and the stored dead letters of rows that
  /// will be replayed, so that those rows can be skipped.
  void stream_joined(const StreamHandshake::Joined& joined, Now now);
  /// Collects the dead-letter store's acknowledgements. Called after each drive() of the store.
  void poll_store(Now now);
  std::size_t parked_keys() const { return policy_.parked_keys(); }

  /// Returns the oldest row that keeps failing. Only a sink with Refusals has one.
  std::optional<StuckEvent> stuck_event() const;
  /// Makes that row a dead letter, whatever the rate limit. Errors: no row is stuck, it has another
  /// `event_id` (unless that is empty), or there is no place for it.
  Result<StuckEvent> skip(std::string_view event_id);
  SkipState skip_state(std::uint64_t sequence) const;

  DeadLetterRetry& retry() { return retry_; }
  const DeadLetterRetry& retry() const { return retry_; }
  /// Advances dead-letter retries, once per event loop iteration. Returns true if dead letters were
  /// resent to a transactional sink; the caller must then call mark_retry() to commit them.
  bool serve_retry(bool stopping, bool row_is_held, Now now);
  void mark_retry(Now now);
  bool rows_wait_for_retry() const;
  std::optional<MonoTime> retry_deadline(Now now) const;

 private:
  /// The state of the current producer, which a sink restart resets.
  struct PerProducer {
    PoisonIsolator isolator;
    ResumePoint marked;
    bool has_unmarked_records = false;
    std::deque<TurnedDown> turned_down;
    /// How many of the first records in `turned_down` only follow a parked one.
    std::size_t followers = 0;
    /// The records that hold back their key in the sink until their dead letter is durable.
    std::vector<std::uint64_t> held_for_letter;
  };

  /// The row that an operator has last asked to skip.
  struct Skip {
    std::uint64_t sequence = 0;
    Error why;
    bool has_letter = false;
  };

  bool skips(std::uint64_t sequence) const { return skip_ && skip_->sequence == sequence; }
  Result<bool> offer(const OutgoingRow& row, Now now);
  Result<bool> send_row(const OutgoingRow& row, Now now);
  ProduceResult produce(const Record& record, const OutgoingRow& row, bool divisible, Now now);
  Result<bool> poisoned(const OutgoingRow& row, DeadLetterReason reason, const Error& error,
                        Now now);
  Result<bool> condemned(const OutgoingRow& row, const RefusalBook::Verdict& verdict, Now now);
  Result<bool> destination_is_down(const OutgoingRow& row, FailurePolicy::DestinationFault& fault,
                                   Now now);
  bool can_release_keys() const;
  Result<bool> follow(const FailurePolicy::Decision& decision, const OutgoingRow& row,
                      DeadLetterReason reason, const Error& error, Now now);
  Result<bool> dead_letter(const OutgoingRow& row, DeadLetterReason reason, const Error& error,
                           Now now);
  DeadLetter letter_of(const RowDetails& details, const RowPlace& place, DeadLetterReason reason,
                       const Error& error) const;
  void count_letter(const DeadLetter& letter, std::uint64_t sequence, const Error& error, Now now);
  RowDetails details_of(const OutgoingRow& row) const;
  Result<bool> answer(const TurnedDown& report, Now now);
  Result<bool> dead_letter(const TurnedDown& report, DeadLetterReason reason, const Error& error,
                           Now now);
  Result<ProduceStatus> write_letter(DeadLetter letter, std::uint64_t sequence, Now now);
  Result<bool> store_letter(std::uint64_t sequence, const DeadLetter& letter, Now now);
  Result<bool> send_letter(const OutgoingRow& row, const DeadLetter& letter, Now now);
  Error letter_topic_failed(Error error) const;
  bool may_yet_refuse(std::string_view aggregate_id) const;
  bool has_letter(const OutgoingRow& row) const;
  void read_known_letters(Now now);
  void in_broker_log(std::uint64_t sequence);
  bool hold(const OutgoingRow& row, MonoTime until, Error why, Now now);
  void end_holdup();
  AckTracker::HandOver hand_over(const Record& record, Now now);
  bool retry_may_begin() const;
  bool retry_awaits_commit() const;
  bool retry_unresolved() const;
  bool follows_lost_row(const StoredLetter& letter) const;
  bool send_retries(bool alone, Now now);
  ProduceResult send_retry(const Record& record, PoisonIsolator::Sent how, Now now);
  void retry_turned_down(const TurnedDown& report, Now now);
  void retry_rejected(const Rejection& error, Now now, Blame blame = Blame::record);

  const RelayPorts ports_;
  Transactional* const transactions_;
  Refusals* const answers_;
  const std::string letter_topic_;
  const SinkKind sink_kind_;
  const bool limits_only_streaks_;
  AckTracker& tracker_;
  const StreamHandshake& handshake_;
  RelayCounters& counters_;
  Traffic& traffic_;

  EventTrail trail_;
  PerProducer producer_;
  RefusalBook refusals_;
  FailurePolicy policy_;
  DeadLetterRecord letter_record_;
  /// The error from the last failed send to the dead-letter topic. If set, the relay pauses before
  /// it sends the next dead letter.
  std::optional<Error> letter_topic_refusal_;
  KnownLetters known_letters_;
  DeadLetterRetry retry_;
  bool retry_has_turn_ = false;
  bool retry_is_next_ = false;  ///< It gets its turn when the open PostgreSQL transaction ends.
  MonoTime held_until_{};
  Holdup holdup_;
  LetterStreak streak_;
  std::optional<Skip> skip_;
};

}  // namespace outrider
