// Holdup and LetterStreak: why no rows arrive although database and broker are connected.
//
// Both only produce text for readiness and the log. Thread: loop. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"

namespace outrider {

/// A row that had to wait, and why. It lasts while the row is tried again, because an attempt says
/// nothing until the broker has answered it.
class Holdup {
 public:
  /// Returns true if the reason is new.
  bool hold(std::uint64_t sequence, const MappedRow& row, const std::string& why);
  /// The row was handed over, or will be read again.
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

/// The dead letters since the last acknowledged record. Rows behind parked keys pass the circuit
/// breaker, so without this count a missing topic could take every row from a relay that is ready.
/// `acknowledged` is RelayCounters::acknowledged, whose growth ends the streak.
class LetterStreak {
 public:
  static constexpr std::uint64_t kLettersToReport = 100;

  void add_letter(std::uint64_t acknowledged);
  /// A topic or route has refused this event.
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
