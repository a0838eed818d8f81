// FlowWindow sizes the limits on in-flight records and bytes that the user has not set.
//
// The window starts small. It doubles after it has throttled reading, up to what throughput and the
// broker's round-trip time require and never beyond a fixed cap, and halves when it is mostly
// unused. It grows only after acknowledgements, so an outage costs no memory. A limit that the user
// has set is never exceeded. After a timeout the sink may impose a lower byte limit
// (docs/internals/design/kafka.md). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/clock.h"
#include "core/ports/sink.h"

namespace outrider {

class FlowWindow {
 public:
  /// Takes the configured in-flight limits. A limit of kAutomatic is sized automatically.
  FlowWindow(std::uint64_t records_max, std::uint64_t bytes_max)
      : records_max_(records_max), bytes_max_(bytes_max) {}

  void set_limits(std::uint64_t records_max, std::uint64_t bytes_max) {
    records_max_ = records_max;
    bytes_max_ = bytes_max;
  }

  /// Resizes the window after it was full, or nearly full, and has drained. `sent_bytes` is the
  /// total sent so far, from which the throughput is derived.
  void reopened(std::uint64_t sent_bytes, const SinkPath& path, MonoTime now);
  /// Applies the sink's own cap on in-flight bytes, if it has one.
  void fit(const SinkPath& path) { path_bytes_max_ = path.window_bytes_max; }
  /// True if the bytes in flight peaked above half of the window and are now below half that peak.
  bool was_nearly_full(std::uint64_t in_flight_bytes) const {
    return peak_bytes_ > bytes_max() / 2 && in_flight_bytes < peak_bytes_ / 2;
  }
  /// Shrinks a mostly unused window. Called once per event loop iteration.
  void observe(std::uint64_t in_flight_bytes, MonoTime now);

  std::uint64_t records_max() const;
  std::uint64_t bytes_max() const;

 private:
  void resize(std::uint64_t bytes, MonoTime now);

  std::uint64_t records_max_;
  std::uint64_t bytes_max_;
  std::uint64_t path_bytes_max_ = 0;
  std::uint64_t growth_bytes_ = 0;  ///< How far the window has grown beyond its minimum size.
  std::uint64_t sent_bytes_ = 0;
  MonoTime reopened_at_{};
  std::uint64_t peak_bytes_ = 0;  ///< The most bytes in flight since the window was last resized.
  MonoTime resized_at_{};
};

}  // namespace outrider
