// DueTime builds the SQL for source.polling.due_column: the time before which a row is not sent.
//
// NULL is due at once, and a time without a zone is in UTC. `row` is an optional prefix like "o.".
// Pure.
#pragma once

#include <string>
#include <string_view>

#include "postgres/polling/bookkeeping.h"

namespace outrider {

struct DueTime {
  ColumnTraits column;

  /// The time as its index has it, which is never NULL.
  std::string value(std::string_view row = {}) const;
  /// The condition that a row is due.
  std::string has_come(std::string_view row = {}) const;
};

}  // namespace outrider
