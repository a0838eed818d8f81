// Explains why no rows are delivered although PostgreSQL and the broker are connected: either one
// row blocks the stream (Holdup), or every row becomes a dead letter (LetterStreak).
//
// Both classes only produce errors for the readiness check and the log. Thread: loop. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "core/model/kafka_record.h"
#include "core/ports/sink.h"

namespace outrider {

/// Tracks the row that blocks the stream, and the reason. It stays active while the row is resent,
/// because the outcome is unknown until the broker answers.
class Holdup {
 public:
  /// Records that a row is blocked because of `why`. Returns true if the reason has changed.
  bool hold(std::uint64_t sequence, const OutboxEvent& event, std::string_view topic, Error why,
            MonoTime now);
  /// Records that the blocked row no longer waits: it has been sent, or will be read again.
  void release() { row_waits_ = false; }
  void end() { *this = {}; }

  bool active() const { return why_.has_value(); }
  bool row_waits() const { return row_waits_; }
  std::uint64_t sequence() const { return event_.sequence; }
  /// The blocked row, while active().
  const StuckEvent& event() const { return event_; }
  /// Returns the reason, which names the blocked event.
  const Trouble& trouble() const { return why_; }

 private:
  StuckEvent event_;
  bool row_waits_ = false;
  Trouble why_;
};

/// Counts consecutive dead letters, so that the relay does not report ready while a missing topic
/// dead-letters every row. The dead-letter rate limit would miss that, because it exempts rows of
/// parked (blocked) keys. The count resets when RelayCounters::acknowledged grows.
class LetterStreak {
 public:
  static constexpr std::uint64_t kLettersToReport = 100;

  void add_letter(std::uint64_t acknowledged);
  /// Records a topic or route error as the cause of the consecutive dead letters.
  void blame(const Error& fault, std::string_view event_id, std::uint64_t acknowledged);
  void end() { *this = {}; }

  /// Returns a warning if a topic or route error has caused many consecutive dead letters.
  Trouble trouble(std::uint64_t acknowledged) const;

 private:
  void update(std::uint64_t acknowledged);

  std::uint64_t acknowledged_ = 0;
  std::uint64_t letters_ = 0;
  Trouble cause_;
};

}  // namespace outrider
