#include "postgres/snapshot/look_ahead.h"

#include <algorithm>
#include <variant>

namespace outrider {

Result<bool> LookAhead::next(SlotSource& stream, Change& change, Now now) {
  Result<bool> given = stream.next(change, now);
  if (!given && given.error().kind == ErrorKind::poison) {
    // Skip an undecodable row; it becomes a dead letter when the stream is reread for publishing.
    change = Skipped{};
    return true;
  }
  if (!given || !*given || std::holds_alternative<StreamEnd>(change)) return given;
  if (const auto* insert = std::get_if<Insert>(&change)) {
    // A restart of the server can make the stream begin before the part that is published.
    if (commit_lsn_ >= from_) OUTRIDER_TRY(rows_.add(*insert));
  } else if (const auto* begin = std::get_if<Begin>(&change)) {
    in_transaction_ = true;
    commit_lsn_ = begin->commit_lsn;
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

// The scan may end before the snapshot's LSN, once it has passed every commit that the snapshot
// sees. An idle server may take a long time to flush the WAL after the last of those commits.
bool LookAhead::done(const SlotSource& stream) const {
  return passed_ >= std::min(until_, stream.commits_end(since_).value_or(Lsn::max()));
}

}  // namespace outrider
