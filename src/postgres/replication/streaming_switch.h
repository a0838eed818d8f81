// StreamingSwitch decides whether the next connection asks pgoutput for in-progress transactions.
//
// Streaming is suspended when the relay cannot buffer a transaction. Switching it on or off needs a
// new connection, on which the server decodes again from the slot's restart_lsn. So streaming
// resumes only after restart_lsn has passed that transaction, with exponential backoff if it keeps
// being suspended (docs/internals/design/sources.md). Thread: loop. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"

namespace outrider {

class StreamingSwitch {
 public:
  static constexpr std::chrono::minutes kPauseFirst{1};
  static constexpr std::chrono::minutes kPauseMax{60};
  /// If streaming is suspended again within this time after resuming, the next suspension is
  /// longer.
  static constexpr std::chrono::minutes kRelapseWithin{10};

  bool suspended() const { return suspended_; }
  std::uint64_t suspensions() const { return suspensions_; }

  /// Turns streaming off. `lsn` is a position inside the transaction that could not be buffered.
  void suspend(Lsn lsn, MonoTime now) {
    const bool relapse = resumed_at_ && now - *resumed_at_ < kRelapseWithin;
    pause_ = relapse ? std::clamp(2 * pause_, kPauseFirst, kPauseMax) : std::chrono::minutes(0);
    not_before_ = now + pause_;
    lsn_ = lsn;
    suspended_ = true;
    ++suspensions_;
  }

  /// Turns streaming back on, and returns true, once the pause is over and `restart_lsn` has passed
  /// the transaction that could not be buffered.
  bool resume(Lsn restart_lsn, MonoTime now) {
    if (!suspended_ || restart_lsn <= lsn_ || now < not_before_) return false;
    suspended_ = false;
    resumed_at_ = now;
    return true;
  }

 private:
  bool suspended_ = false;
  Lsn lsn_;
  MonoTime not_before_{};
  std::chrono::minutes pause_{0};
  std::optional<MonoTime> resumed_at_;
  std::uint64_t suspensions_ = 0;
};

}  // namespace outrider
