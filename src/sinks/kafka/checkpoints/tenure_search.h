// TenureSearch finds out, from the records of the position topic, who has held one slot.
//
// Kafka has no conditional write, so the newest checkpoint may be the late one of a former holder.
// Each tenure therefore keeps a copy of its checkpoint under a key of its own, which compaction
// leaves alone. A tenure's number is above the offset of its session marker
// (docs/internals/design/checkpoints.md). Records may come in any order. Pure. Limits: kCopiesMax
// keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/ports/position.h"

namespace outrider {

class TenureSearch {
 public:
  static constexpr std::size_t kCopiesMax = 64;

  /// `writer` names the relay that searches; it is empty for a command.
  TenureSearch(SlotIdentity identity, std::string_view source_name, std::string_view writer);

  /// Examines a record. Returns false if it is neither a marker nor a copy of this slot.
  bool take(std::string_view key, std::optional<std::string_view> value, std::int64_t offset);

  /// Returns the checkpoint that counts, given the two newest ones under the slot's own key.
  StoredPosition choose(StoredPosition newest, const std::optional<StoredPosition>& previous) const;

  /// The offset of the newest session marker of another relay; -1 if there is none.
  std::int64_t foreign_marker() const { return foreign_marker_; }
  /// The keys of the copies, which the next tenure's first checkpoint makes needless.
  std::vector<std::string> earlier_copies() const;

 private:
  struct Copy {
    std::int64_t offset = -1;
    std::optional<std::string> value;
  };

  SlotIdentity identity_;
  std::string marker_key_;
  std::string own_marker_;
  std::string copy_key_start_;
  std::map<std::string, Copy> copies_;  ///< The newest record of each key.
  std::int64_t foreign_marker_ = -1;
};

}  // namespace outrider
