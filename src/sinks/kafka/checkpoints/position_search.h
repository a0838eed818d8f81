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

  /// The search falls back to the checkpoint stored without a source name only if
  /// `identity.system_id` is set and matches the server that wrote that checkpoint.
  PositionSearch(SlotIdentity identity, std::string source_name);

  /// A missing `value` is a tombstone. Fails if another Outrider version may have used this slot.
  Result<> take(std::string_view key, std::optional<std::string_view> value, std::int64_t offset);
  void clear();

  /// Whether a record or tombstone with the source's own key was seen, which supersedes older ones.
  bool has_own() const { return newest_.contains(source_name_); }
  bool own_is_tombstone() const { return has_own() && !newest_.at(source_name_).value; }

  /// The result, valid once every record newer than the source's own has been taken.
  Result<std::optional<StoredPosition>> checkpoint() const;
  /// The offset after the last record that checkpoint() depends on.
  std::int64_t end_offset() const;
  /// Another source name, possibly empty, under which this server has a checkpoint for the slot.
  std::optional<std::string> other_name() const;
  /// The number of records that were not written by Outrider.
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
