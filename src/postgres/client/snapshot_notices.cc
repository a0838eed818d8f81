#include "postgres/client/snapshot_notices.h"

#include <algorithm>
#include <cstddef>

namespace outrider {
namespace {

/// Invalid if the text has no position. A translation may name several in any order.
Lsn lowest_position_in(std::string_view text) {
  constexpr std::string_view kLsnCharacters = "0123456789ABCDEF/";
  Lsn lowest;
  for (std::size_t begin = text.find_first_of(kLsnCharacters); begin != std::string_view::npos;) {
    const std::size_t end = std::min(text.find_first_not_of(kLsnCharacters, begin), text.size());
    const Lsn found = Lsn::parse(text.substr(begin, end - begin)).value_or(Lsn());
    if (found.is_valid() && (!lowest.is_valid() || found < lowest)) lowest = found;
    begin = text.find_first_of(kLsnCharacters, end);
  }
  return lowest;
}

}  // namespace

void SnapshotNotices::take(std::string_view function, std::string_view message,
                           std::string_view detail) {
  if (function == "CreateDecodingContext") {
    // The detail has the confirmed position, and the restart position, which is never later.
    restart_lsn_ = lowest_position_in(detail);
    return;
  }
  const bool is_restore = function == "SnapBuildRestore";
  if (!is_restore && function != "SnapBuildFindSnapshot") return;
  // Each step before the last names the transactions that it waits for, by their count and an id.
  if (!is_restore && detail.find_first_of("0123456789") != std::string_view::npos) {
    has_waited_ = true;
    return;
  }
  consistent_point_ = lowest_position_in(message);
  is_restored_ = is_restore;
}

}  // namespace outrider
