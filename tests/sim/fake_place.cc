// The dead-letter table as the relay sees it: durable after a while, away now and then.
#include "sim/chance.h"
#include "sim/sim_world.h"

namespace outrider::sim {

const std::vector<ParkedKey>& FakePlace::parked_keys() const {
  parked_.clear();
  for (const auto& [key, first] : table_.parked) {
    parked_.push_back({key, first});
  }
  return parked_;
}

Result<ProduceStatus> FakePlace::store(const DeadLetter& letter, std::uint64_t sequence, Now) {
  if (!ready() || pending_.size() >= 8 || happens(random_, 0.1)) {
    return ProduceStatus::busy;
  }
  StoredLetter stored;
  stored.row = letter.row;
  stored.commit_time = letter.commit_time;
  stored.event_id = letter.event.event_id;
  stored.mapped = letter.record != nullptr;
  stored.raw_row = letter.raw_row;
  if (letter.parked_key) {
    stored.parked_key = *letter.parked_key;
  }
  pending_.push_back({sequence, std::move(stored)});
  return ProduceStatus::accepted;
}

bool FakePlace::next_stored(std::uint64_t& sequence) {
  if (stored_.empty()) {
    return false;
  }
  sequence = stored_.front();
  stored_.pop_front();
  return true;
}

/// A page of two, so that pages end anywhere.
std::optional<std::vector<StoredLetter>> FakePlace::take_fetched() {
  if (!wish_ || !ready() || happens(random_, 0.3)) {
    return std::nullopt;
  }
  std::vector<StoredLetter> page;
  if (wish_->rows_from) {
    for (auto at = table_.rows.lower_bound(*wish_->rows_from);
         at != table_.rows.end() && at->first.commit_lsn < wish_->rows_before && page.size() < 2;
         ++at) {
      page.push_back(at->second);
    }
  }
  wish_.reset();
  return page;
}

void FakePlace::exchange(Now now) {
  up_ = now.mono >= table_.down_until;
  if (!up_) {
    return;
  }
  for (std::uint64_t n = draw(random_, 0, pending_.size()); n > 0; --n) {
    const Pending& first = pending_.front();
    const RowPlace row = first.letter.row;
    if (first.letter.parked_key) {
      table_.parked.try_emplace(*first.letter.parked_key, row);
    }
    table_.rows.try_emplace(row, first.letter);
    invariants_.dead_lettered(row);
    stored_.push_back(first.sequence);
    pending_.pop_front();
  }
}

}  // namespace outrider::sim
