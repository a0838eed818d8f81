// WitnessPacer chooses the position of the next at-least-once checkpoint.
//
// That position never goes back within one history of the WAL. A restart of the server can take the
// slot back, while a standby's copy of the slot stays where it was confirmed. Thread: loop. Pure.
// Rules: docs/internals/design/checkpoints.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/lsn.h"
#include "core/ports/write_pace.h"

namespace outrider {

class WitnessPacer {
 public:
  explicit WitnessPacer(const WritePace& pace) : pace_(pace) {}

  /// How far the relay has come. `events` counts all that were ever flushed.
  struct Progress {
    Lsn lsn;
    std::uint64_t events = 0;
  };

  /// `delivered` is the position of the checkpoint that the stream has loaded, if any.
  void stream_joined(Lsn delivered) {
    floor_ = delivered;
    chosen_ = {};
  }

  /// Whether this stream has asked for a checkpoint.
  bool has_chosen() const { return chosen_.lsn.is_valid(); }
  Lsn raised(Lsn lsn) const { return std::max(lsn, floor_); }

  /// When choose() will go on to this position; nothing if it has.
  std::optional<MonoTime> due(const Progress& own) const {
    return has_chosen() ? pace_.due(since_chosen(own)) : std::nullopt;
  }

  Lsn choose(const Progress& own, bool at_once, MonoTime now) {
    if (at_once || !has_chosen() || due(own).value_or(MonoTime::max()) <= now) {
      pace_.written(since_chosen(own), now);
      chosen_ = {raised(own.lsn), own.events};
    }
    return chosen_.lsn;
  }

 private:
  WritePace::Unwritten since_chosen(const Progress& own) const {
    return {.events = own.events - chosen_.events,
            .wal_bytes = bytes_between(chosen_.lsn, own.lsn)};
  }

  WritePace pace_;
  Lsn floor_;
  Progress chosen_;
};

}  // namespace outrider
