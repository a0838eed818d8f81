// WalHistory: checks that a stream is of the WAL that the relay's positions were taken from.
//
// Remembers the transactions with events, from the last flushed one on. A new stream has to bring
// each of them again with the same xid and commit time, and no event between them; it is confirmed
// only as far as it has done so. A transaction that matches vouches for all WAL before it.
// Thread: loop. Pure. Limits: one mark for each transaction in flight. Errors: another history
// (`fatal`, SERVER_RESTORED). Rules: docs/adr/0013-witness-and-stored-position.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "outrider/base/result.h"
#include "outrider/model/change.h"
#include "outrider/ports/position.h"

namespace outrider {

class WalHistory {
 public:
  /// Forget everything: what lies before `slot` is not this process's work. Until the first call
  /// nothing is remembered or checked.
  void reset(Lsn slot, WallTime server_now);

  /// Take in a position that was committed with its records. Returns the point before which rows
  /// may be skipped: the idle WAL behind its mark is read again, since nothing vouches for it.
  Result<ResumePoint> adopt(const StoredPosition& stored, std::chrono::microseconds clock_ahead);

  /// From where the next stream is wanted.
  Lsn replay_from() const;
  void stream_started(const StreamStart& start);

  /// A transaction begins.
  Result<> begin(const Begin& begin) {
    open_ = {HistoryMark::Kind::commit, begin.commit_lsn, begin.xid, begin.commit_time};
    return checking_ ? check_begin() : Result<>();
  }
  /// The open transaction has an event.
  Result<> event();
  /// Everything committed before `lsn` was sent.
  Result<> passed(Lsn lsn);
  void forget_before(Lsn flushed);

  /// The stream is within what is known of it.
  bool checking() const { return checking_; }
  /// The slot may be confirmed up to here.
  Lsn verified() const { return checking_ ? verified_ : Lsn::max(); }
  /// The stream has borne out the stored position and the relay's own.
  bool vouches_for(Lsn flushed) const;
  /// What is stored with that point.
  HistoryMark mark_of(const ResumePoint& point) const;
  /// Once, when events were skipped by a position that named no transaction.
  std::optional<std::string> take_warning();

 private:
  Result<> check_begin();
  tl::unexpected<Error> diverged(const std::string& how);

  /// Ascending; only the first may be of another kind than `commit`.
  std::deque<HistoryMark> marks_;
  HistoryMark open_;
  Lsn known_until_;
  Lsn stored_;
  bool checking_ = false;
  std::size_t expected_ = 0;  ///< While checking: the first mark that the stream has not reached.
  Lsn verified_;
  Lsn skipped_by_time_;  ///< The first such transaction.
  bool diverged_before_ = false;
};

}  // namespace outrider
