// GraphHistory: the last minutes of a pipeline's rate, latency and lag, for the status page.
//
// The relay stores this history so that the graphs are already filled when the page opens. Samples
// are taken about once a second, but the event loop is never woken just for that, so the intervals
// vary and each point has a timestamp. Thread: loop. Limits: kSpan of history, and the number of
// points that the caller allows.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/json.h"
#include "base/latency_counts.h"

namespace outrider {

class GraphHistory {
 public:
  static constexpr std::chrono::minutes kSpan{5};

  struct Sample {
    std::chrono::milliseconds uptime{};
    std::uint64_t published = 0;
    LatencyCounts::Counts latencies{};
    double lag_seconds = 0;
  };

  /// Records the time at which a start or restart reset the pipeline's counters to zero.
  void count_from(std::chrono::milliseconds uptime) { last_ = {.uptime = uptime}; }
  void add(const Sample& sample, std::size_t points_max);
  /// Writes the points newer than `after` as a JSON array of [uptime in ms, events a minute, median
  /// latency in µs, p99 latency in µs, lag in ms].
  void append_to(JsonWriter& json, std::chrono::milliseconds after) const;

 private:
  struct Point {
    std::chrono::milliseconds uptime;
    float events_per_second;
    float median_seconds;  ///< The median latency; negative if there was no recent event.
    float p99_seconds;
    float lag_seconds;
  };

  std::deque<Point> points_;
  Sample last_;
  std::chrono::milliseconds last_event_{};
};

}  // namespace outrider
