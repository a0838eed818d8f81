// UnsentBound finds the position from which only the present stream can have sent an event.
//
// A former holder of the slot, an earlier stream and a reader of the tables have all stopped before
// some moment. Whatever commits after that moment is beyond their reach. Thread: loop. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"
#include "core/model/slot_health.h"

namespace outrider {

class UnsentBound {
 public:
  /// Call it in each turn. `stream` numbers the open stream, and is nothing unless that is the
  /// only sender now.
  void note(std::optional<std::uint64_t> stream, const std::optional<SlotHealth>& server,
            MonoTime now) {
    if (stream != stream_) {
      stream_ = stream;
      alone_since_ = now;
      from_ = Lsn::max();
    }
    // The end of the WAL lags behind an asynchronous commit, whose rows are visible already.
    if (stream_ && from_ == Lsn::max() && server && server->wal_end.is_valid() &&
        server->seen_at >= alone_since_ + server->write_delay) {
      from_ = server->wal_end;
    }
  }

  /// Lsn::max() while that is not known.
  Lsn from() const { return from_; }

 private:
  std::optional<std::uint64_t> stream_;
  MonoTime alone_since_{};
  Lsn from_ = Lsn::max();
};

}  // namespace outrider
