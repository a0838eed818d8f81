#include "core/relay/flow_window.h"

#include <algorithm>

#include "config/config.h"

namespace outrider {
namespace {

constexpr auto kSmallestWindow = static_cast<std::uint64_t>(LimitConfig::kBytesFirst);
constexpr auto kLargestWindow = static_cast<std::uint64_t>(LimitConfig::kBytesCap);
/// The in-flight window holds four round trips of data. It needs two because reading resumes only
/// when it is half empty, and twice that because one batch fills while another is in flight.
constexpr double kRoundTripsInWindow = 4;
constexpr std::chrono::seconds kUnusedFor{5};

}  // namespace

void FlowWindow::reopened(std::uint64_t sent_bytes, const SinkPath& path, MonoTime now) {
  const std::chrono::duration<double> cycle = now - reopened_at_;
  if (cycle.count() <= 0) return;
  const double in_transit =
      static_cast<double>(sent_bytes - sent_bytes_) * (path.round_trip / cycle);
  const double needed = kRoundTripsInWindow * in_transit + static_cast<double>(path.batch_bytes);
  const auto window = static_cast<double>(kSmallestWindow + growth_bytes_);
  resize(static_cast<std::uint64_t>(std::clamp(needed, window * 3 / 4, window * 2)), now);
  sent_bytes_ = sent_bytes;
  reopened_at_ = now;
}

void FlowWindow::observe(std::uint64_t in_flight_bytes, MonoTime now) {
  peak_bytes_ = std::max(peak_bytes_, in_flight_bytes);
  if (now - resized_at_ < kUnusedFor) return;
  const std::uint64_t window = kSmallestWindow + growth_bytes_;
  resize(peak_bytes_ < window / 4 ? window / 2 : window, now);
}

void FlowWindow::resize(std::uint64_t bytes, MonoTime now) {
  growth_bytes_ = std::clamp(bytes, kSmallestWindow, kLargestWindow) - kSmallestWindow;
  peak_bytes_ = 0;
  resized_at_ = now;
}

std::uint64_t FlowWindow::records_max() const {
  if (records_max_ != kAutomatic) return records_max_;
  return static_cast<std::uint64_t>(LimitConfig::kRecordsFirst) *
         (kSmallestWindow + growth_bytes_) / kSmallestWindow;
}

std::uint64_t FlowWindow::bytes_max() const {
  const std::uint64_t own = bytes_max_ != kAutomatic ? bytes_max_ : kSmallestWindow + growth_bytes_;
  return path_bytes_max_ == 0 ? own : std::min(own, path_bytes_max_);
}

}  // namespace outrider
