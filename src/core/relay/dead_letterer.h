// DeadLetterer applies the failure policy to rows that cannot be sent, and makes their letters.
//
// Such a row becomes a letter in the store or the dead-letter topic, waits, or stops the relay.
// Owns the records that the sink has given back, and the row that an operator skips. A call that
// returns false has taken nothing and is repeated; an error means that the relay has to stop.
// Thread: loop. Pure. Rules: docs/reference/dead-letters.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/relay/dead_letter_record.h"
#include "core/relay/dead_letter_retry.h"
#include "core/relay/letter_book.h"
#include "core/relay/outlet.h"

namespace outrider {

enum class SkipState : std::uint8_t {
  pending,
  dead_letter,  ///< The row's dead letter is durable.
  gone,         ///< The row has left in another way, most likely by its delivery.
};

class DeadLetterer {
 public:
  DeadLetterer(const RelayOptions& options, const RelayPorts& ports, AckTracker& tracker,
               const StreamHandshake& handshake, RelayCounters& counters, Outlet& outlet,
               LetterBook& book, DeadLetterRetry& retry);

  /// Loads the parked (blocked) keys when a stream starts, and the stored dead letters of rows that
  /// will be replayed, so that those rows can be skipped.
  void stream_joined(const StreamHandshake::Joined& joined);
  /// Collects the dead-letter store's acknowledgements. Called after each drive() of the store.
  void poll_store(Now now);
  void read_known_letters(Now now);
  bool has_letter(const OutgoingRow& row) const;
  /// Returns the details that the row's letter would have.
  RowDetails details_of(const OutgoingRow& row) const;

  // A row that is not sent, by the cause.
  Result<bool> skipped(const OutgoingRow& row, Now now);
  Result<bool> behind_parked_key(const OutgoingRow& row, Now now);
  Result<bool> poisoned(const OutgoingRow& row, DeadLetterReason reason, const Error& error,
                        Now now);
  Result<bool> condemned(const OutgoingRow& row, const RefusalBook::Verdict& verdict, Now now);
  Result<bool> destination_is_down(const OutgoingRow& row, FailurePolicy::DestinationFault& fault,
                                   Now now);
  /// The broker has rejected the record of a dead letter.
  Result<> letter_refused(Rejection error);

  // A row that the stream has missed, and that another relay has read from its table.
  bool knows_lanes() const { return book_.has_table && !book_.loader.is_loading(); }
  bool has_parked(std::string_view key, std::string_view topic) const {
    return book_.lanes.find(book_.lanes.lane_of(key, topic)) != nullptr;
  }
  /// Stores its letter behind those of its lane. Returns a ticket, or nothing if the store is busy.
  Result<std::optional<std::uint64_t>> store_missed(DeadLetter letter, Now now);
  bool has_stored_missed(std::uint64_t ticket) const { return ticket <= missed_.stored; }

  /// Queues a record that the sink has given back. It is answered by answer_refusals(), which is
  /// called once per event loop iteration; no row is taken meanwhile.
  void turned_down(TurnedDown report) { given_back_.queue.push_back(std::move(report)); }
  bool owes_answers() const { return !given_back_.queue.empty(); }
  Result<> answer_refusals(Now now);
  /// Parks the keys that wait in the sink while others could pass, because the window is half full.
  void relieve_window(bool is_full, Now now);
  /// Parks the keys that wait alone, so that a stop, a recovery or a snapshot can end.
  void relieve_stop(Now now);
  void producer_lost() { given_back_ = GivenBack{}; }

  /// Returns the oldest row that keeps failing. Only a sink with Refusals has one.
  std::optional<StuckEvent> stuck_event() const;
  /// Makes that row a dead letter, whatever the rate limit. Errors: no row is stuck, it has another
  /// `event_id` (unless that is empty), or there is no place for it.
  Result<StuckEvent> skip(std::string_view event_id);
  bool skips(std::uint64_t sequence) const { return skip_ && skip_->sequence == sequence; }
  SkipState skip_state(std::uint64_t sequence) const;

 private:
  /// The records that the current producer has given back.
  struct GivenBack {
    std::deque<TurnedDown> queue;
    /// How many of the first records in `queue` only follow a parked one.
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

  /// The letters of missed rows, which the store reports in their order.
  struct Missed {
    std::uint64_t taken = 0;
    std::uint64_t stored = 0;
    std::uint64_t last_index = 0;
  };

  /// A letter that is about to be written.
  struct Draft {
    DeadLetter letter;
    std::string_view topic;             ///< A row may have one without having a record.
    bool follows = false;               ///< Its lane is parked already.
    std::chrono::milliseconds wait{0};  ///< Until the first retry of a new lane.
  };

  bool can_release_keys() const;
  bool may_postpone() const;
  Result<bool> follow(const FailurePolicy::Decision& decision, const OutgoingRow& row,
                      DeadLetterReason reason, const Error& error, Now now);
  Result<bool> dead_letter(const OutgoingRow& row, DeadLetterReason reason, const Error& error,
                           Now now);
  Result<bool> answer(const TurnedDown& report, Now now);
  Result<bool> dead_letter(const TurnedDown& report, DeadLetterReason reason, const Error& error,
                           Now now);
  Draft draft_of(const RowDetails& details, const RowPlace& place, std::string_view topic,
                 DeadLetterReason reason, const Error& error) const;
  void count_letter(const Draft& draft, std::uint64_t sequence, const Error& error, Now now);
  Result<ProduceStatus> write_letter(DeadLetter letter, std::uint64_t sequence, Now now);
  Result<bool> store_letter(std::uint64_t sequence, const DeadLetter& letter, Now now);
  Result<bool> send_letter(const OutgoingRow& row, const DeadLetter& letter, Now now);
  Error letter_topic_failed(Error error) const;
  bool may_yet_refuse(std::string_view aggregate_id, std::string_view topic) const;

  const RelayPorts ports_;
  Refusals* const answers_;
  const DeadLetterConfig config_;
  const SinkKind sink_kind_;
  AckTracker& tracker_;
  const StreamHandshake& handshake_;
  RelayCounters& counters_;
  Outlet& outlet_;
  LetterBook& book_;
  DeadLetterRetry& retry_;

  GivenBack given_back_;
  Missed missed_;
  DeadLetterRecord letter_record_;
  /// The error from the last failed send to the dead-letter topic. If set, the relay pauses before
  /// it sends the next dead letter.
  std::optional<Error> letter_topic_refusal_;
  std::optional<Skip> skip_;
};

}  // namespace outrider
