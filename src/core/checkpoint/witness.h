// WitnessBook keeps track of which witness a store has to write; at least once only.
//
// The slot may be confirmed up to the witness that is durable. The relay paces the positions that
// it asks for, so a new one is written at once. Pure: the caller writes, and tells what became of
// it. Rules: docs/internals/design/checkpoints.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"

namespace outrider {

class WitnessBook {
 public:
  /// Between two witnesses of the same position.
  static constexpr std::chrono::milliseconds kInterval{1'000};
  /// Between two witnesses while a confirmation waits.
  static constexpr std::chrono::milliseconds kBlockedInterval{20};

  /// A stream begins or ends. Another relay may sign the checkpoint meanwhile, so the next stream
  /// confirms nothing before a witness of its own is durable.
  void reset() { *this = {}; }

  /// The slot shall be confirmed up to here.
  void reserve(Lsn lsn) { wanted_ = std::max(wanted_, lsn); }
  /// The same for the last position, whose witness does not wait for its interval.
  void settle(Lsn lsn) {
    reserve(lsn);
    is_last_ = true;
  }
  /// Whether that witness is durable. Its position alone does not tell, because all witnesses of a
  /// snapshot have the same one.
  bool settled_at(Lsn lsn) const { return is_last_ && limit_ >= lsn && !under_way_ && !changed_; }

  /// What stands beside the position in its record has changed, so it is written again.
  void changed() { changed_ = true; }
  /// The same, and is_held() says so until a witness with the change is durable.
  void hold() { changed_ = held_ = true; }
  bool is_held() const { return held_ || held_for_write_ || !limit_.is_valid(); }

  /// The witness to write now, if any; the caller answers with written().
  std::optional<Lsn> due(MonoTime now) const;
  void written(MonoTime now);
  /// What was written last is durable.
  void durable();
  /// What was written last has an unknown fate.
  void lost();

  Lsn limit() const { return limit_; }
  std::optional<MonoTime> deadline() const;

 private:
  Lsn wanted_;
  Lsn limit_;
  bool changed_ = false;
  bool held_ = false;            ///< For a change that is not written yet.
  bool held_for_write_ = false;  ///< For one that is written, and not known to be durable.
  bool is_last_ = false;
  std::optional<Lsn> under_way_;
  std::optional<MonoTime> written_at_;
};

}  // namespace outrider
