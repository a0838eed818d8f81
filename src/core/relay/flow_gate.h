// FlowGate: when to stop pulling changes and when to go on, by records and bytes in flight.
//
// It closes at a limit and opens again at half of it, so that a slow broker causes long pauses
// instead of many short ones. Thread: loop. Limits: one row beyond the byte limit can be in flight,
// since a row is taken whole. Pure.
#pragma once

#include <cstdint>

namespace outrider {

class FlowGate {
 public:
  FlowGate(std::uint64_t records_max, std::uint64_t bytes_max)
      : records_max_(records_max), bytes_max_(bytes_max) {}

  /// Judge what is in flight now; true while pulling is allowed.
  bool update(std::uint64_t records, std::uint64_t bytes) {
    if (open_ && (records >= records_max_ || bytes >= bytes_max_)) {
      open_ = false;
    } else if (!open_ && records <= records_max_ / 2 && bytes <= bytes_max_ / 2) {
      open_ = true;
    }
    is_crowded_ = records > records_max_ / 2 || bytes > bytes_max_ / 2;
    return open_;
  }

  /// Count from the next update.
  void set_limits(std::uint64_t records_max, std::uint64_t bytes_max) {
    records_max_ = records_max;
    bytes_max_ = bytes_max;
  }

  bool open() const { return open_; }
  bool is_crowded() const { return is_crowded_; }

 private:
  std::uint64_t records_max_;
  std::uint64_t bytes_max_;
  bool open_ = true;
  bool is_crowded_ = false;
};

}  // namespace outrider
