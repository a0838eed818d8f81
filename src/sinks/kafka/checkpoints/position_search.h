// PositionSearch finds one slot's checkpoint among the records of the position topic.
//
// Records may come in any order; for each key the highest offset wins. Keys include the option
// source.name, which tells apart servers with the same database and slot names. If no record has
// the configured name yet, the checkpoint without a name is used, provided that it is from the same
// PostgreSQL server. Pure. Limits: kSourceNamesMax other source names, and a bounded cache of other
// slots' keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "core/ports/position.h"
#include "sinks/kafka/checkpoints/tenure_search.h"

namespace outrider {

class PositionSearch {
 public:
  static constexpr std::size_t kSourceNamesMax = 64;
  /// So many records are searched for the checkpoint that a late one may have replaced.
  static constexpr std::uint64_t kSuccessorRecordsMax = 4'000;

  /// The search falls back to the checkpoint stored without a source name only if
  /// `identity.system_id` is set and matches the server that wrote that checkpoint.
  PositionSearch(SlotIdentity identity, std::string source_name, std::string_view writer = {});

  /// Examines one record of the position topic. A missing `value` is a tombstone. Fails if the key
  /// may belong to this slot but has a format version that this build does not support.
  Result<> take(std::string_view key, std::optional<std::string_view> value, std::int64_t offset);
  void clear();

  /// Returns true if a record or tombstone for this slot and source name was seen, which makes
  /// older records irrelevant.
  bool has_own() const { return newest_.contains(source_name_); }
  bool own_is_tombstone() const { return has_own() && !newest_.at(source_name_).value; }

  /// Returns the slot's checkpoint, if any. The result is valid only after take() has seen the
  /// topic from the latest record for this slot and source.name to its end.
  Result<std::optional<StoredPosition>> checkpoint() const;
  /// Whether the records before `offset` may hold a later tenure's checkpoint than the newest one.
  bool may_find_successor_before(std::int64_t offset) const;
  const TenureSearch& tenures() const { return tenures_; }
  /// Returns the position topic's offset just after the last record that determines the checkpoint.
  std::int64_t end_offset() const;
  /// Returns a source.name other than the configured one (possibly the empty name) under which this
  /// server and slot have a checkpoint, or nullopt if there is none.
  std::optional<std::string> other_name() const;
  /// The number of records that were not written by Outrider.
  std::uint64_t foreign_records() const { return foreign_; }

 private:
  struct Newest {
    std::int64_t offset = -1;
    std::optional<std::string> value;
  };

  Result<StoredPosition> decode(const Newest& record) const;
  std::optional<StoredPosition> of_this_server(const Newest& record) const;

  SlotIdentity identity_;
  std::string source_name_;
  TenureSearch tenures_;
  std::uint64_t records_ = 0;
  std::map<std::string, Newest> newest_;  ///< The slot's latest record for each source name.
  Newest previous_;                       ///< The one before it, for the configured name.
  /// The record keys of other slots, cached to avoid parsing them again.
  std::set<std::string, std::less<>> others_;
  std::uint64_t foreign_ = 0;
};

}  // namespace outrider
