#include "core/relay/parked_lanes.h"

#include <algorithm>

namespace outrider {

const ParkedLanes::State* ParkedLanes::find(const Lane& lane) const {
  const auto found = lanes_.find(lane);
  return found == lanes_.end() ? nullptr : &found->second;
}

std::vector<Lane> ParkedLanes::of_key(std::string_view key) const {
  std::vector<Lane> found;
  for (auto each = lanes_.lower_bound(Name(key, "")); each != lanes_.end(); ++each) {
    if (each->first.key != key) break;
    found.push_back(each->first);
  }
  return found;
}

bool ParkedLanes::park(const Lane& lane, const RowPlace& row, bool mapped, MonoTime due) {
  const auto [entry, is_new] = lanes_.try_emplace(lane, State{row, due});
  State& state = entry->second;
  // A resumed snapshot may deliver the same row again at a lower position.
  state.first = std::min(state.first, row);
  state.has_unmapped |= !mapped;
  next_due_ = earliest(next_due_, state.due);
  return is_new;
}

void ParkedLanes::set_due(const Lane& lane, MonoTime due, std::optional<Destination> away) {
  const auto found = lanes_.find(lane);
  if (found == lanes_.end()) return;
  found->second.due = due;
  found->second.away = away;
  next_due_ = earliest(next_due_, due);
}

void ParkedLanes::make_due(std::string_view key) {
  for (const Lane& lane : of_key(key)) set_due(lane, MonoTime{});
}

void ParkedLanes::make_all_due() {
  for (auto& [lane, state] : lanes_) next_due_ = state.due = MonoTime{};
}

std::vector<Lane> ParkedLanes::due(MonoTime now) {
  std::vector<std::pair<RowPlace, const Lane*>> found;
  next_due_.reset();
  for (const auto& [lane, state] : lanes_) {
    next_due_ = earliest(next_due_, state.due);
    if (state.due <= now) found.emplace_back(state.first, &lane);
  }
  std::ranges::stable_sort(found, {}, &std::pair<RowPlace, const Lane*>::first);
  std::vector<Lane> lanes;
  lanes.reserve(found.size());
  for (const auto& [first, lane] : found) lanes.push_back(*lane);
  return lanes;
}

}  // namespace outrider
