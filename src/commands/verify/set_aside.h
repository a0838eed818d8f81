// Matches the dead letters and discards of one event id in one table with the rows of that id.
//
// Each accounts for one row only, since rows can share an id. Pure.
#pragma once

#include <cstdint>

#include "service/admin/event_fate.h"

namespace outrider::verify {

/// A dead letter or a discard, as it is sorted in front of the rows with its id.
struct SetAside {
  enum class Kind : std::uint8_t { letter, discard, resend, unplaced_discard };
  Kind kind = Kind::letter;
  std::int64_t time_ms = 0;  ///< Of a discard.
};

class SetAsideTally {
 public:
  void add(const SetAside& entry);
  /// Returns the facts of the next row. `searched` are those of a row that nothing accounts for.
  EventFacts take(EventFacts searched, std::int64_t row_time_ms);

 private:
  std::uint64_t letters_ = 0;
  std::uint64_t discards_ = 0;
  std::uint64_t resends_ = 0;
  std::int64_t newest_ms_ = kUnknownTime;
  bool has_unplaced_ = false;
};

}  // namespace outrider::verify
