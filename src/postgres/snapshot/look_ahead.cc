#include "postgres/snapshot/look_ahead.h"

#include <algorithm>
#include <variant>

namespace outrider {

Result<bool> LookAhead::next(SlotSource& stream, Change& change, Now now) {
  Result<bool> given = stream.next(change, now);
  if (!given && given.error().kind == ErrorKind::poison) {
    // Skip the poison row for now; it becomes a dead letter when the stream is read again.
    change = Skipped{};
    return true;
  }
  if (!given || !*given || std::holds_alternative<StreamEnd>(change)) return given;
  if (const auto* insert = std::get_if<Insert>(&change)) {
    OUTRIDER_TRY(rows_.add(*insert));
  } else if (const auto* begin = std::get_if<Begin>(&change)) {
    in_transaction_ = true;
    passed_ = std::max(passed_, begin->commit_lsn);
  } else if (const auto* commit = std::get_if<Commit>(&change)) {
    in_transaction_ = false;
    passed_ = std::max(passed_, commit->commit_end_lsn);
  } else if (const auto* alive = std::get_if<Keepalive>(&change); alive && !in_transaction_) {
    passed_ = std::max(passed_, alive->wal_end);
  }
  change = Skipped{};
  return true;
}

// Reading can stop at the last commit, before the snapshot's LSN, since an idle server may take a
// long time to flush the WAL that follows that commit.
bool LookAhead::done(const SlotSource& stream) const {
  return passed_ >= std::min(until_, stream.commits_end(since_).value_or(Lsn::max()));
}

}  // namespace outrider
