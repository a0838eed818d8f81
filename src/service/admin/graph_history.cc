#include "service/admin/graph_history.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace outrider {
namespace {

/// How long the last latency stays on the graph, so that rare events remain visible.
constexpr std::chrono::seconds kLatencyShown{10};

/// Returns a quantile of the latency histogram (`share` is 0.99 for p99), interpolated within its
/// bucket, or -1 if the histogram is empty.
float latency_quantile(const LatencyCounts::Counts& counts, double share) {
  const auto& bounds = LatencyCounts::kBounds;
  double rank =
      share * static_cast<double>(std::accumulate(counts.begin(), counts.end(), std::uint64_t{0}));
  for (std::size_t i = 0; i < counts.size(); ++i) {
    const auto count = static_cast<double>(counts[i]);
    if (count > 0 && count >= rank) {
      const double low = i == 0 ? 0 : bounds[i - 1];
      const double high = bounds[std::min(i, bounds.size() - 1)];
      return static_cast<float>(low + (high - low) * rank / count);
    }
    rank -= count;
  }
  return -1;
}

}  // namespace

void GraphHistory::add(const Sample& sample, std::size_t points_max) {
  const float seconds = std::chrono::duration<float>(sample.uptime - last_.uptime).count();
  if (seconds <= 0) return;
  LatencyCounts::Counts counts = sample.latencies;
  for (std::size_t i = 0; i < counts.size(); ++i) counts[i] -= last_.latencies[i];
  Point point{sample.uptime, static_cast<float>(sample.published - last_.published) / seconds,
              latency_quantile(counts, 0.5), latency_quantile(counts, 0.99),
              static_cast<float>(sample.lag_seconds)};
  if (point.median_seconds >= 0) {
    last_event_ = sample.uptime;
  } else if (!points_.empty() && sample.uptime - last_event_ <= kLatencyShown) {
    point.median_seconds = points_.back().median_seconds;
    point.p99_seconds = points_.back().p99_seconds;
  }
  while (!points_.empty() &&
         (points_.size() >= points_max || sample.uptime - points_.front().uptime > kSpan)) {
    points_.pop_front();
  }
  points_.push_back(point);
  last_ = sample;
}

void GraphHistory::append_to(JsonWriter& json, std::chrono::milliseconds after) const {
  const auto append = [&json](float value, float factor) {
    value < 0 ? json.null() : json.number(std::int64_t{std::llround(value * factor)});
  };
  json.open_array();
  for (const Point& point : points_) {
    if (point.uptime <= after) continue;
    json.open_array().number(std::int64_t{point.uptime.count()});
    append(point.events_per_second, 60);
    append(point.median_seconds, 1e6F);
    append(point.p99_seconds, 1e6F);
    append(point.lag_seconds, 1e3F);
    json.close_array();
  }
  json.close_array();
}

}  // namespace outrider
