// RetrySchedule: when a message that the broker has put off is sent again.
//
// Each has a pause of its own, which doubles up to kPauseMax. When retries keep failing, as at a
// full queue or under throttling, only a few are let go at a time, however many keys wait; the
// first that gets through releases the brake. No message is given up. Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>

#include "sinks/keyed/lane_queues.h"

namespace outrider {

class RetrySchedule {
 public:
  static constexpr std::chrono::milliseconds kPauseFirst{20};
  static constexpr std::chrono::milliseconds kPauseMax{1'000};
  /// After so many failed retries in a row, kProbes are sent each kProbeInterval.
  static constexpr std::uint32_t kFailuresToBrake = 32;
  static constexpr std::uint32_t kProbes = 10;
  static constexpr std::chrono::milliseconds kProbeInterval{100};
  /// A message that is put off for so long is trouble; a single failed entry is not.
  static constexpr std::chrono::seconds kOverdue{2};

  void put_off(QueuedMessage queued, const Error& why, MonoTime now);
  /// For each message, put off or not.
  void delivered(const QueuedMessage& queued);
  /// One whose pause is over.
  std::optional<QueuedMessage> take_due(MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// For people; empty unless a message that was put off is still not delivered.
  std::string reason() const;
  bool overdue() const { return overdue_ > 0; }

 private:
  bool braked() const { return failures_ >= kFailuresToBrake; }

  std::multimap<MonoTime, QueuedMessage> paused_;
  std::minstd_rand jitter_;
  std::size_t undelivered_ = 0;
  std::size_t overdue_ = 0;
  std::uint32_t failures_ = 0;
  std::uint32_t probes_ = 0;
  MonoTime next_probes_at_{};
  Error last_;
};

}  // namespace outrider
