#include "sinks/kafka/checkpoints/position_search.h"

#include <algorithm>
#include <utility>

#include "core/checkpoint/position_record.h"

namespace outrider {
namespace {

constexpr std::size_t kCachedKeysMax = 4'096;
constexpr std::size_t kCachedKeyBytesMax = 512;

}  // namespace

PositionSearch::PositionSearch(SlotIdentity identity, std::string source_name,
                               std::string_view writer)
    : identity_(std::move(identity)),
      source_name_(std::move(source_name)),
      tenures_(identity_, source_name_, writer) {}

Result<> PositionSearch::take(std::string_view key, std::optional<std::string_view> value,
                              std::int64_t offset) {
  ++records_;
  if (others_.contains(key) || tenures_.take(key, value, offset)) return {};
  std::string name;
  OUTRIDER_TRY(const PositionKeyIs kind, judge_position_key(key, identity_, &name));
  if (kind == PositionKeyIs::foreign) ++foreign_;
  if (kind == PositionKeyIs::anothers && others_.size() < kCachedKeysMax &&
      key.size() <= kCachedKeyBytesMax) {
    others_.emplace(key);
  }
  if (kind != PositionKeyIs::ours) return {};
  const bool needed = name == source_name_ || name.empty() || newest_.contains(name);
  if (!needed && newest_.size() >= kSourceNamesMax) return {};
  Newest& newest = newest_[name];
  if (offset == newest.offset) return {};
  Newest other{offset, std::nullopt};
  if (value) other.value = std::string(*value);
  if (offset > newest.offset) std::swap(other, newest);
  if (name == source_name_ && other.offset > previous_.offset) previous_ = std::move(other);
  return {};
}

void PositionSearch::clear() {
  newest_.clear();
  previous_ = {};
  foreign_ = 0;
}

// A checkpoint without a number follows every tenure that began before it was written.
Result<StoredPosition> PositionSearch::decode(const Newest& record) const {
  return decode_position(record.value.value_or(""), identity_,
                         static_cast<std::uint64_t>(record.offset + 1));
}

std::optional<StoredPosition> PositionSearch::of_this_server(const Newest& record) const {
  Result<StoredPosition> position = decode(record);
  if (!position || position->identity.system_id != identity_.system_id) return std::nullopt;
  return std::move(*position);
}

Result<std::optional<StoredPosition>> PositionSearch::checkpoint() const {
  const auto found = newest_.find(has_own() ? source_name_ : "");
  if (found == newest_.end() || !found->second.value) return std::nullopt;
  OUTRIDER_TRY(StoredPosition position, decode(found->second));
  if (!has_own() && position.identity.system_id != identity_.system_id) return std::nullopt;
  return tenures_.choose(std::move(position), of_this_server(previous_));
}

bool PositionSearch::may_find_successor_before(std::int64_t offset) const {
  if (!has_own() || records_ >= kSuccessorRecordsMax) return false;
  const Result<StoredPosition> newest = decode(newest_.at(source_name_));
  return newest && !newest->exactly_once && std::cmp_less(newest->tenure, offset);
}

std::int64_t PositionSearch::end_offset() const {
  const std::int64_t own = has_own() ? newest_.at(source_name_).offset : -1;
  const bool unnamed = newest_.contains("") && of_this_server(newest_.at(""));
  return 1 + std::max(own, unnamed ? newest_.at("").offset : -1);
}

std::optional<std::string> PositionSearch::other_name() const {
  for (const auto& entry : newest_) {
    if (entry.first != source_name_ && of_this_server(entry.second)) return entry.first;
  }
  return std::nullopt;
}

}  // namespace outrider
