// CatchUp: how far a pipeline is behind the end of the server's WAL, and when it will be there.
//
// Fed with each answer about the slot: where the server's WAL ended and up to where everything was
// published then. Looks back over kWindow. "Caught up" means that everything which the server had
// written kDelay ago is published, so a server that writes all the time can be caught up with.
// Pure. Thread: loop. Units: bytes of WAL, seconds. Limits: one sample each kSampleGap. Large
// transactions are published at their commit: the position then stands and jumps.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"

namespace outrider {

class CatchUp {
 public:
  static constexpr std::chrono::seconds kWindow{30};
  static constexpr std::chrono::seconds kDelay{2};
  static constexpr std::chrono::milliseconds kSampleGap{500};
  /// What waits for less is no trouble yet; a position that has not moved for so long stands.
  static constexpr std::chrono::seconds kStanding{5};
  /// A rate over less than this is not told.
  static constexpr std::chrono::seconds kRateMin{3};

  enum class State : std::uint8_t {
    unknown,         ///< The server was not asked, or cannot be.
    caught_up,       ///< Nothing waits, or only what was just written.
    catching_up,     ///< The distance shrinks, or it is too early to tell.
    falling_behind,  ///< Something has waited for kStanding, and the server writes faster.
    standing,        ///< The same, and nothing has moved since.
  };

  struct View {
    State state = State::unknown;
    std::uint64_t bytes_left = 0;
    std::optional<double> bytes_per_s;         ///< Of WAL that became published.
    std::optional<double> server_bytes_per_s;  ///< Of WAL that was written meanwhile.
    std::optional<double> seconds_left;        ///< Only while the distance shrinks.
  };

  /// The server's WAL ended at `wal_end` when it was asked; everything before `position` is
  /// published.
  void seen(MonoTime asked, Lsn wal_end, Lsn position);
  /// The server cannot be asked any more: nothing is known.
  void lost() { samples_.clear(); }

  View view() const;

 private:
  struct Sample {
    MonoTime asked{};
    Lsn wal_end;
    Lsn position;

    std::uint64_t left() const { return bytes_between(position, wal_end); }
  };

  bool caught_up() const;
  /// The youngest sample that is at least so much older than the newest one.
  const Sample* before(std::chrono::seconds age) const;

  std::deque<Sample> samples_;  ///< The newest is the last one.
};

const char* to_string(CatchUp::State state);

}  // namespace outrider
