// Holdup and LetterStreak explain why no rows are delivered while both connections are up.
//
// They only produce text for readiness and the log. Thread: loop. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"

namespace outrider {

/// A held row and the reason for the hold. The holdup stays active during a retry, whose outcome is
/// unknown until the broker answers.
class Holdup {
 public:
  /// Returns true if the reason is new.
  bool hold(std::uint64_t sequence, const MappedRow& row, const std::string& why);
  /// Called when the row has been sent, or will be read again.
  void release() { row_waits_ = false; }
  void end() { *this = {}; }

  bool active() const { return !why_.empty(); }
  bool row_waits() const { return row_waits_; }
  std::uint64_t sequence() const { return sequence_; }
  /// The reason and the event; empty unless active().
  std::string describe() const { return why_ + event_; }

 private:
  std::uint64_t sequence_ = 0;
  bool row_waits_ = false;
  std::string why_;
  std::string event_;
};

/// Counts dead letters since the last acknowledged record. Rows of parked keys bypass the circuit
/// breaker, so a missing topic could otherwise dead-letter every row while the relay reports ready.
/// The streak ends when `acknowledged` (RelayCounters::acknowledged) grows.
class LetterStreak {
 public:
  static constexpr std::uint64_t kLettersToReport = 100;

  void add_letter(std::uint64_t acknowledged);
  /// Records a topic or route error as the cause of the streak.
  void blame(const Error& fault, std::string_view event_id, std::uint64_t acknowledged);
  void end() { *this = {}; }

  /// Empty unless the streak is long and a topic or route has caused it.
  std::string describe(std::uint64_t acknowledged) const;

 private:
  void update(std::uint64_t acknowledged);

  std::uint64_t acknowledged_ = 0;
  std::uint64_t letters_ = 0;
  std::string cause_;
};

}  // namespace outrider
