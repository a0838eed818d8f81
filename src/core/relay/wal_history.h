// WalHistory detects that the server's WAL differs from what was relayed, as after a restore.
//
// It keeps a fingerprint, or mark (commit LSN, xid and time), of each transaction with events, from
// the last flushed one on. A new stream must replay each with the same xid and commit time, and no
// other events in between; only the verified part is confirmed. A matching transaction verifies all
// WAL before it. Thread: loop. Pure. Limits: one mark per transaction in flight. Errors: a diverged
// history (`fatal`, SERVER_RESTORED). Rules: docs/internals/design/checkpoints.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "base/result.h"
#include "core/model/change.h"
#include "core/ports/position.h"

namespace outrider {

class WalHistory {
 public:
  /// Discards the recorded transactions and starts tracking at the slot's LSN; this process
  /// published nothing before it. No WAL is recorded or checked until the first call.
  /// `recovers`: the events before it are published from the tables instead.
  void reset(Lsn slot, WallTime server_now, bool recovers = false);

  /// Adopts an exactly-once checkpoint, and returns the position before which rows may be skipped
  /// as published. The WAL between the checkpoint's last transaction with events and its LSN has no
  /// fingerprint to verify, so it is read again.
  Result<ResumePoint> adopt(const StoredPosition& stored, std::chrono::microseconds clock_ahead);

  /// Returns the LSN at which the next stream should start, so that it replays the oldest
  /// remembered transaction for comparison.
  Lsn replay_from() const;
  void stream_started(const StreamStart& start);

  Result<> begin(const Begin& begin) {
    open_ = {HistoryMark::Kind::commit, begin.commit_lsn, begin.xid, begin.commit_time};
    return checking_ ? check_begin() : Result<>();
  }
  /// Records that the open transaction has an event. In a replay, fails if there was no event at
  /// this LSN the first time.
  Result<> event();
  /// Records that the server has sent everything committed before `lsn`.
  Result<> passed(Lsn lsn);
  void forget_before(Lsn flushed);

  /// Returns the first LSN after the last transaction in which an event was read.
  Lsn events_end() const;
  /// Whether the stream is still replaying WAL that was relayed before and must be verified.
  bool checking() const { return checking_; }
  /// The highest position that may be confirmed to the slot.
  Lsn verified() const { return checking_ ? verified_ : Lsn::max(); }
  /// True if the replayed transaction with this commit is known to be the one that was relayed.
  bool has_verified(Lsn commit_lsn) const {
    return !checking_ || (expected_ > 0 && commit_lsn <= verified_);
  }
  /// True if the server's WAL is known to match what was relayed, up to both the checkpoint's LSN
  /// and `flushed`.
  bool vouches_for(Lsn flushed) const;
  /// Returns the WAL fingerprint for a checkpoint at `point`: normally its last transaction with
  /// events.
  HistoryMark mark_of(const ResumePoint& point) const;
  /// Returns a one-time warning if events were skipped as already published although only their
  /// commit times could be checked against the checkpoint.
  std::optional<std::string> take_warning();

 private:
  Result<> check_begin();
  tl::unexpected<Error> diverged(const std::string& how);

  /// The fingerprints (commit LSN, xid and time) of relayed transactions, in LSN order. The first
  /// may instead only say that all commits before its LSN happened no later than its time.
  std::deque<HistoryMark> marks_;
  HistoryMark open_;
  Lsn known_until_;
  Lsn stored_;
  bool checking_ = false;
  std::size_t expected_ = 0;  ///< The index of the next fingerprint that the replay must match.
  Lsn verified_;
  /// The LSN of the first transaction that was assumed from its commit time alone to be already
  /// published, and was skipped. It is reported in a warning.
  Lsn skipped_by_time_;
  std::string skipped_unchecked_;  ///< Names the events of the last such warning.
  bool diverged_before_ = false;
};

}  // namespace outrider
