// LookAhead scans the replication stream, without publishing, up to the LSN of a table snapshot
// that was taken after the slot was created.
//
// Such a snapshot also sees rows that the stream will deliver. The scan finds them, so that the
// snapshot can skip them and they are published in commit order. No LSN is confirmed meanwhile, and
// the stream must be restarted afterwards. Thread: loop. Errors of the stream and of StreamedRows
// are passed on. See docs/internals/design/sources.md.
#pragma once

#include <utility>

#include "postgres/replication/slot_source.h"
#include "postgres/snapshot/streamed_rows.h"

namespace outrider {

class LookAhead {
 public:
  /// Scans the stream from LSN `from`. The table snapshot must have been taken before `now`, and
  /// see no commit after LSN `until`.
  LookAhead(StreamedRows rows, Lsn from, Lsn until, MonoTime now)
      : rows_(std::move(rows)), from_(from), passed_(from), until_(until), since_(now) {}

  /// Called when the stream restarts. Rows found so far are kept.
  void restart() { in_transaction_ = false; }
  /// Reads one change from `stream` and records it if it is an insert. Every change except
  /// StreamEnd is returned as Skipped, so nothing is published.
  Result<bool> next(SlotSource& stream, Change& change, Now now);
  /// Whether every transaction that the snapshot sees has been read.
  bool done(const SlotSource& stream) const;

  Lsn passed() const { return passed_; }
  Lsn until() const { return until_; }
  StreamedRows& rows() { return rows_; }

 private:
  StreamedRows rows_;
  Lsn from_;
  Lsn commit_lsn_;  ///< Of the present transaction.
  Lsn passed_;
  Lsn until_;
  MonoTime since_;
  bool in_transaction_ = false;
};

}  // namespace outrider
