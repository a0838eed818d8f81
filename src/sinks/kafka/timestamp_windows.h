// TimestampWindows decides which records need the present time, because their topic would refuse
// the one they have.
//
// A topic's settings give its window, but they may be unreadable or outdated, and a record ages on
// its way. So a batch that a broker refuses for its time narrows the window for a while, to half of
// the distance that was refused. Thread: loop. Pure. Limits: one entry for each topic that has
// refused a batch.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <string_view>

#include "core/model/kafka_record.h"
#include "sinks/kafka/producer.h"

namespace outrider {

/// The earliest and the latest timestamp in a batch.
struct TimestampSpan {
  std::int64_t earliest_ms = 0;
  std::int64_t latest_ms = 0;
};

class TimestampWindows {
 public:
  /// How long a refusal narrows a window. Somebody may raise the limit meanwhile.
  static constexpr std::int64_t kNarrowedForMs = 600'000;
  /// A refusal of a time this close to ours teaches nothing: our own clock must be wrong.
  static constexpr std::int64_t kDistanceMinMs = 1'000;

  /// Whether the record needs the present time. It must have passed check_time().
  bool needs_present_time(const Record& record, const TopicLimits& limits, std::int64_t now_ms);

  /// Learns from a batch that was refused for its timestamps. Returns false if a row may be at
  /// fault, because its time is ahead of both our clock and the database's.
  bool learn(std::string_view topic, TimestampSpan refused, std::int64_t now_ms);

 private:
  struct Window {
    std::int64_t back_ms = std::numeric_limits<std::int64_t>::max();
    std::int64_t ahead_ms = std::numeric_limits<std::int64_t>::max();
    std::int64_t until_ms = 0;
  };

  std::map<std::string, Window, std::less<>> narrowed_;
  std::int64_t latest_commit_ms_ = 0;  ///< The database's clock has reached at least this.
};

}  // namespace outrider
