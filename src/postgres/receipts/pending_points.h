// PendingPoints holds the next verified points until the stream has passed them.
//
// A point replaces only the one from which it was made, so a former relay's late write has no
// effect. Pure. Thread: loop. Limits: one point for each table.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "base/lsn.h"

namespace outrider {

class PendingPoints {
 public:
  struct Change {
    std::string from;
    std::string to;
    Lsn fence;
  };

  bool has(const std::string& table) const { return changes_.contains(table); }
  void put(const std::string& table, Change change);
  void drop_if(const std::function<bool(const std::string& table)>& is_dropped);
  void clear() { *this = {}; }

  bool has_passed(Lsn position) const { return !changes_.empty() && first_fence_ <= position; }
  /// Removes the points that this position has passed, and returns the statement that stores them
  /// if the `condition` holds.
  std::string take_passed_sql(Lsn position, const std::string& slot, const std::string& condition);

 private:
  void find_first_fence();

  std::map<std::string, Change> changes_;
  Lsn first_fence_ = Lsn::max();
};

}  // namespace outrider
