// FailureJudge tells a message that makes its destination fail from a destination that fails.
//
// A message gets a strike when it fails, a later message is delivered, and it then fails again. It
// is at fault once it has kStrikes and patience has ended; an outage gives no strikes. The state
// outlives a restart of the sink, since polling restarts it to read other rows. Thread: loop. Pure.
// Limits: one entry for each failing key, kKeysKept of earlier ones and of invalid messages, and
// kDestinationsMax. Reasons: docs/internals/design/delivery.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "sinks/keyed/group_queues.h"

namespace outrider {

class FailureJudge {
 public:
  /// One strike proves nothing, since requests overtake each other as an outage begins.
  static constexpr std::uint32_t kStrikes = 2;
  /// Where waiting keys are not parked, patience is cut to kShortPatience once records this much
  /// newer are delivered, since the relay reads only so far past its oldest open record.
  static constexpr std::uint64_t kOvertakenMax = 20'000;
  static constexpr std::chrono::milliseconds kShortPatience{1'000};
  /// If a larger share of the recent messages fails, the few deliveries count against none.
  static constexpr double kFailingShareMax = 2.0 / 3;
  /// So many messages in a row may be called invalid before that counts as an outage.
  static constexpr std::uint32_t kInvalidRunMax = 5;
  static constexpr std::size_t kKeysKept = 4'096;
  static constexpr std::size_t kDestinationsMax = 16'384;

  enum class Verdict : std::uint8_t {
    unknown,   ///< The destination may be failing for all messages.
    suspect,   ///< A later message was delivered, but this one gets further attempts.
    at_fault,  ///< The message counts as refused.
    repeated,  ///< As at_fault, and so was the previous message of its key.
  };

  FailureJudge(std::chrono::milliseconds patience, Grouping grouping, bool destination_per_topic,
               bool parks_waiting_keys = false)
      : patience_(patience),
        cuts_patience_(!parks_waiting_keys),
        groups_by_topic_(grouping == Grouping::by_topic_and_key),
        destination_per_topic_(destination_per_topic) {}

  /// While the relay reads no rows, no further message can show that the destination works.
  void set_reading(bool on) { reading_ = on; }
  /// While the stream waits behind the failing messages, only a verdict can bring further ones.
  void set_stream_waiting(bool on) { stream_waits_ = on; }

  /// Call it for each send, with its first message.
  void sending(const QueuedMessage& queued, std::uint64_t ticket);
  void delivered(const QueuedMessage& queued, std::uint64_t ticket, MonoTime now);
  /// Judges a message that has failed alone. A dead letter's retry is judged by this one attempt.
  Verdict failed(const QueuedMessage& queued, bool has_successor, const SendOutcome& outcome,
                 MonoTime now);

  /// Counts a message that was called invalid, but no retry of it, which says nothing new
  /// about the destination. Returns false during an outage.
  bool believes_invalid(const QueuedMessage& queued);
  /// True if the last kInvalidRunMax messages were all called invalid.
  bool calls_all_invalid() const { return whole_.invalid_run >= kInvalidRunMax; }
  /// True if the record's destination keeps failing while other destinations work.
  bool destination_fails_alone(const Record& record, MonoTime now);

  /// True if the record's destination has taken a send that began after the one with this ticket.
  bool has_taken_later(const Record& record, std::uint64_t ticket) const;
  /// True if the message's destination has taken a send that began after this message had to wait.
  bool others_pass(const QueuedMessage& queued) const {
    return has_taken_later(queued.message->record, queued.wait.last_ticket);
  }
  bool is_overtaken(const QueuedMessage& queued) const {
    return newest_sequence_ > queued.sequence;
  }

  std::optional<MonoTime> last_delivery() const { return whole_.delivered_at; }

 private:
  struct Deliveries {
    std::uint64_t at_once = 0;
    std::uint64_t after_failure = 0;
  };

  /// A message that was given up although an outage may have begun. Only one that has a successor
  /// brings a further message, which shows whether the destination works.
  enum class BlindVerdict : std::uint8_t { none, alone, with_successor };

  struct Destination {
    void note_delivery(std::uint64_t ticket, bool had_failed, MonoTime now);
    /// Notes the verdict. False if one that tells as much was given since the last delivery.
    bool allows(BlindVerdict verdict);

    Deliveries deliveries;
    std::uint64_t newest_ticket = 0;  ///< Of the sends that were delivered.
    std::optional<MonoTime> delivered_at;
    double failing_share = 0;
    // These three describe the time since the last delivery.
    std::optional<MonoTime> failing_since;
    std::uint64_t new_failures = 0;  ///< Further keys that have begun to fail, as in an outage.
    BlindVerdict blind_verdict = BlindVerdict::none;
    std::uint32_t invalid_run = 0;
    std::uint64_t run_ticket = 0;  ///< Only the delivery of a later send ends the run.
  };

  struct Failure {
    std::size_t event = 0;     ///< A hash of the id of the failing event.
    std::uint64_t ticket = 0;  ///< Of the last strike, or else of the first failure.
    MonoTime last{};
    /// The time and the deliveries at the failure before the first strike.
    MonoTime since{};
    Deliveries before = {};
    std::uint32_t strikes = 0;
    std::size_t code = 0;           ///< A hash of the error code of the last strike.
    bool follows_delivery = false;  ///< If the attempt in flight fails, that is a strike.
    bool at_fault = false;
  };

  std::size_t group_of(const QueuedMessage& queued) const;
  Destination& destination_of(const Record& record);
  /// How long a delivery, or a verdict against a key, still says something.
  MonoTime::duration memory() const;
  bool has_delivered_lately(const Destination& destination, MonoTime now) const;
  void note_new_failure(Destination& destination, std::uint64_t ticket);
  bool is_at_fault(const QueuedMessage& queued, bool has_successor, const Failure& failure,
                   Destination& destination, MonoTime now) const;
  bool blocks_stream(const Failure& failure, Destination& destination, MonoTime now) const;
  void forget_old(MonoTime now);

  const std::chrono::milliseconds patience_;
  const bool cuts_patience_;
  const bool groups_by_topic_;
  const bool destination_per_topic_;
  bool reading_ = true;
  bool stream_waits_ = false;
  Destination whole_;                                    ///< All destinations together.
  std::unordered_map<std::size_t, Destination> topics_;  ///< By a hash of the topic.
  std::unordered_map<std::size_t, Failure> failures_;    ///< By a hash of the group's name.
  std::unordered_set<std::size_t> counted_invalid_;      ///< Hashes of their contents.
  std::size_t sweep_at_ = kKeysKept;
  std::uint64_t last_ticket_ = 0;      ///< Of the last send.
  std::uint64_t newest_sequence_ = 0;  ///< Of the records that were delivered.
};

}  // namespace outrider
