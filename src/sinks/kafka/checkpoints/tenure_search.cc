#include "sinks/kafka/checkpoints/tenure_search.h"

#include <algorithm>
#include <utility>

#include "core/checkpoint/position_record.h"

namespace outrider {

TenureSearch::TenureSearch(SlotIdentity identity, std::string_view source_name,
                           std::string_view writer)
    : identity_(std::move(identity)),
      marker_key_(encode_position_key(marker_identity(identity_), source_name)),
      own_marker_(encode_session_marker(writer)),
      copy_key_start_(encode_position_key(copy_identity(identity_, 0), source_name)) {
  copy_key_start_.erase(copy_key_start_.rfind('0'));
}

bool TenureSearch::take(std::string_view key, std::optional<std::string_view> value,
                        std::int64_t offset) {
  if (key == marker_key_) {
    if (value && *value != own_marker_) foreign_marker_ = std::max(foreign_marker_, offset);
    return true;
  }
  if (!key.starts_with(copy_key_start_)) return false;
  Copy& copy = copies_[std::string(key)];
  if (offset > copy.offset) copy = {offset, std::optional<std::string>(value)};
  if (copies_.size() > kCopiesMax) {
    const auto offset_of = [](const auto& each) { return each.second.offset; };
    copies_.erase(std::ranges::min_element(copies_, {}, offset_of));
  }
  return true;
}

StoredPosition TenureSearch::choose(StoredPosition newest,
                                    const std::optional<StoredPosition>& previous) const {
  // Kafka fences a transactional writer, so its checkpoint is never late.
  if (newest.exactly_once) return newest;
  StoredPosition latest = newest;
  const auto consider = [&](const StoredPosition& other) {
    if (other.tenure > latest.tenure && !other.exactly_once &&
        other.identity.system_id == newest.identity.system_id) {
      latest = other;
    }
  };
  for (const auto& [key, copy] : copies_) {
    if (const auto decoded = decode_position(copy.value.value_or(""), identity_)) {
      consider(*decoded);
    }
  }
  if (previous) consider(*previous);
  if (std::pair(latest.identity.timeline, latest.point.lsn) >=
      std::pair(newest.identity.timeline, newest.flushed)) {
    return latest;
  }
  // The former holder has delivered more than its successor could confirm, so its position holds.
  newest.writer = latest.writer;
  newest.tenure = latest.tenure;
  newest.receipts_from =
      std::max(newest.receipts_from, std::min(latest.receipts_from, latest.point.lsn));
  return newest;
}

std::vector<std::string> TenureSearch::earlier_copies() const {
  std::vector<std::string> keys;
  for (const auto& [key, copy] : copies_) {
    if (copy.value) keys.push_back(key);
  }
  return keys;
}

}  // namespace outrider
