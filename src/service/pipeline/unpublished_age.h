// UnpublishedAge: how long the oldest committed transaction has waited for Kafka; exact, or a
// bound.
//
// While a received transaction is unconfirmed its commit time tells, exactly. Otherwise something
// may wait that was never received (link cut or hung, reading paused, a standby without an active
// relay). So it remembers when the server's WAL ended where: once everything before that position
// is published, nothing unpublished can have been committed before that moment. Now minus the last
// such moment is an upper bound, whatever the stream claims. Pure. Thread: loop. Units: seconds.
// Limits: remembers kEndsMax ends of WAL; the bound grows looser, never wrong, when more lie
// between.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"

namespace outrider {

class UnpublishedAge {
 public:
  struct Age {
    double seconds = 0;
    bool upper_bound = false;
  };

  /// The server is asked every `interval`. Until it was seen caught up once, the bound counts from
  /// `start`, which may be less than the truth.
  UnpublishedAge(MonoTime start, std::chrono::milliseconds interval);

  /// The server's WAL ended at `wal_end`, or further on, when it was asked.
  void seen(MonoTime asked, Lsn wal_end);
  /// Everything that the server committed before `position` is published.
  void published(Lsn position);
  /// published() may tell a position so much later than it is reached, which is no delay either.
  void set_report_delay(std::chrono::milliseconds delay) { report_delay_ = delay; }

  /// `oldest`: commit time of the oldest received transaction that is not published.
  Age at(Now now, std::optional<WallTime> oldest) const;

 private:
  static constexpr std::size_t kEndsMax = 64;

  struct End {
    MonoTime asked{};
    Lsn wal_end;
  };

  const std::chrono::milliseconds tolerance_;
  MonoTime caught_up_at_;
  std::chrono::milliseconds report_delay_{0};
  std::deque<End> ends_;  ///< Those that are not reached, oldest first.
};

}  // namespace outrider
