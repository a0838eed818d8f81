// WitnessBook: which witness to write, and when; at least once only.
//
// The slot may be confirmed up to the highest witness that is durable. So witnesses run ahead of
// what is asked for by kAheadBytes or by two seconds' worth of WAL, whichever is more; one is
// written when half of that is used up, at most one an interval (sooner only when all of it is
// used up, since confirmations wait then), none when nothing moves. Pure:
// the caller writes and tells what became of it. Rules: docs/internals/design/checkpoints.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"

namespace outrider {

class WitnessBook {
 public:
  static constexpr std::uint64_t kAheadBytes = 16 * 1024 * 1024;
  static constexpr std::chrono::milliseconds kInterval{1'000};
  /// While the reservation is used up; the next one is sized by the rate just seen.
  static constexpr std::chrono::milliseconds kBlockedInterval{20};

  /// A session begins. What an earlier one wanted or reserved does not count: each session writes a
  /// witness of its own before anything is confirmed, so that its writer can be told from another.
  void open();

  /// Nothing is due until the next reserve() or settle(), which signs the witness again.
  void withdraw();

  /// The slot shall be confirmed up to here.
  void reserve(Lsn lsn);

  /// What stands beside the position in its record has changed: it is to be written again, at the
  /// usual pace, although the position may be the same.
  void changed() { changed_ = true; }
  /// Like changed(), but the next process must not begin after later rows without knowing of the
  /// change. The slot stays at what is wanted now until a witness with the change is durable.
  void hold() {
    changed_ = true;
    held_ = std::min(held_, wanted_);
  }
  bool is_held() const { return std::min(held_, held_for_write_) != Lsn::max(); }

  /// The last position of the session, which is flushed, even if nothing was asked for before: a
  /// witness of exactly this is written at once, so that after a clean stop the slot may stand
  /// nowhere above.
  void settle(Lsn exact) {
    changed_ = changed_ || exact_ != exact;
    exact_ = exact;
    reserve(exact);
  }
  /// Whether that witness is durable. Its position alone does not tell, because all witnesses of a
  /// snapshot have the same one.
  bool settled_at(Lsn lsn) const {
    return exact_ == lsn && limit() == lsn && !under_way_ && !changed_;
  }

  /// The witness to write now, if any; the caller answers with written(). `in_snapshot`: it does
  /// not run ahead, so that the slot stays where it is until the snapshot's end is stored.
  std::optional<Lsn> due(MonoTime now, bool in_snapshot = false) const;
  void written(Lsn lsn, MonoTime now);

  /// What was written last is durable.
  void durable();
  /// What was written last has an unknown fate.
  void lost() { under_way_.reset(); }

  Lsn limit() const { return std::min({limit_, held_, held_for_write_}); }
  /// The highest position asked for: what a witness says is flushed.
  Lsn wanted() const { return wanted_; }

  std::optional<MonoTime> deadline() const;

 private:
  bool wanting() const;
  std::chrono::milliseconds interval() const;

  Lsn wanted_;
  Lsn limit_;
  Lsn held_ = Lsn::max();            ///< For a change that is not written yet.
  Lsn held_for_write_ = Lsn::max();  ///< For one that is written, and not known to be durable.
  Lsn wanted_when_written_;
  std::uint64_t ahead_bytes_ = kAheadBytes;
  bool changed_ = false;
  std::optional<Lsn> exact_;
  std::optional<Lsn> under_way_;
  std::optional<MonoTime> written_at_;
};

}  // namespace outrider
