// FailureJudge tells a message that makes the receiver fail from a receiver that fails.
//
// A message is at fault once it has kept failing although later ones were delivered and few others
// fail. Its key's next messages are then at fault on their first failure, until one is delivered.
// The state outlives a restart of the sink, since polling restarts it to read other rows. Thread:
// loop. Pure. Limits: one entry for each failing key, and kKeysKept of earlier ones.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "sinks/keyed/lane_queues.h"

namespace outrider {

class FailureJudge {
 public:
  /// The failures that a message must have after a later message was delivered.
  static constexpr std::uint32_t kStrikes = 6;
  /// Patience ends early once records this much newer are delivered, since the relay reads only a
  /// limited distance past its oldest open record.
  static constexpr std::uint64_t kOvertakenMax = 20'000;
  /// If a larger share of the recent first attempts fails, the receiver is at fault.
  static constexpr double kFailingShareMax = 0.25;
  static constexpr std::size_t kKeysKept = 4'096;

  enum class Verdict : std::uint8_t {
    unknown,   ///< The receiver may be failing for all messages.
    suspect,   ///< Other messages are delivered, but this one gets further attempts.
    at_fault,  ///< The message counts as refused.
    repeated,  ///< As at_fault, and so was the previous message of its key.
  };

  FailureJudge(std::chrono::milliseconds patience, Lanes lanes)
      : patience_(patience), by_topic_(lanes == Lanes::by_topic_and_key) {}

  /// While the relay reads no rows, no further message can show that the receiver works. It then
  /// suffices that a newer one was delivered before.
  void set_reading(bool on) { reading_ = on; }

  /// Counts the outcome of a first attempt, except those that go to failed().
  void count(bool failure);
  void delivered(const QueuedMessage& queued, std::uint64_t ticket);
  Verdict failed(const QueuedMessage& queued, std::uint64_t ticket, MonoTime now);
  /// True if the last message with this record's key has failed.
  bool is_failing(const Record& record) const;

 private:
  struct Failure {
    std::size_t event = 0;  ///< A hash of the id of the failing event.
    std::uint64_t first_ticket = 0;
    MonoTime since{};
    MonoTime last{};
    std::uint32_t strikes = 0;
    bool at_fault = false;
  };

  std::size_t lane_of(const Record& record, std::string_view otherwise) const;
  void forget_old(MonoTime now);

  const std::chrono::milliseconds patience_;
  const bool by_topic_;
  bool reading_ = true;
  std::unordered_map<std::size_t, Failure> failures_;  ///< By a hash of the lane's name.
  std::size_t sweep_at_ = kKeysKept;
  /// The highest ticket and sequence number that were delivered.
  std::uint64_t newest_ticket_ = 0;
  std::uint64_t newest_sequence_ = 0;
  double failing_share_ = 0;
};

}  // namespace outrider
