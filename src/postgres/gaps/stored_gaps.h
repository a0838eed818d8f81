// StoredGaps is the form in which a checkpoint holds the open gaps.
//
// It is a JSON object within the catalog state (catalog_state.h). A text that cannot be read stands
// for a possible gap, since it may have held one. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "postgres/gaps/gap_book.h"

namespace outrider {

struct StoredGaps {
  std::int64_t last_number = 0;  ///< Outlasts its gap, so that no number is given twice.
  std::vector<Gap> gaps;

  std::string encode() const;
  static StoredGaps decode(std::string_view text);

  bool operator==(const StoredGaps&) const = default;
};

}  // namespace outrider
