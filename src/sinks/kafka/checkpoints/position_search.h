// PositionSearch: picks one slot's checkpoint out of the records of the position topic.
//
// Records may come in any order, and the highest offset of a key counts. A source with a name that
// has no record under it yet continues from the unnamed checkpoint, if its own server wrote that.
// Pure. Limits: kSourceNamesMax names besides its own, and a bounded cache of other slots' keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "outrider/base/result.h"
#include "outrider/ports/position.h"

namespace outrider {

class PositionSearch {
 public:
  static constexpr std::size_t kSourceNamesMax = 64;

  /// Without a system identifier, no unnamed checkpoint is taken over.
  PositionSearch(SlotIdentity identity, std::string source_name);

  /// No value is a tombstone. Fails if another version of Outrider may have written for this slot.
  Result<> take(std::string_view key, std::optional<std::string_view> value, std::int64_t offset);
  void clear();

  /// A record or a tombstone of the source's own key was taken, so older records do not matter.
  bool has_own() const { return newest_.contains(source_name_); }
  bool own_is_tombstone() const { return has_own() && !newest_.at(source_name_).value; }

  /// The answer, once every record that is newer than the source's own was taken.
  Result<std::optional<StoredPosition>> checkpoint() const;
  /// The offset after every record that the answer depends on.
  std::int64_t end_offset() const;
  /// Another name under which this server has a checkpoint for the slot; it may be the empty one.
  std::optional<std::string> other_name() const;
  /// Records that no Outrider wrote.
  std::uint64_t foreign_records() const { return foreign_; }

 private:
  struct Newest {
    std::int64_t offset = -1;
    std::optional<std::string> value;
  };

  std::optional<StoredPosition> of_this_server(const std::string& name) const;

  SlotIdentity identity_;
  std::string source_name_;
  std::map<std::string, Newest> newest_;       ///< By source name.
  std::set<std::string, std::less<>> others_;  ///< Keys that need not be parsed again.
  std::uint64_t foreign_ = 0;
};

}  // namespace outrider
