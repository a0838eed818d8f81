// The dead-letter table as the relay sees it: durable after a while, away now and then.
#include <algorithm>

#include "sim/chance.h"
#include "sim/sim_world.h"
#include "support/cpp/delivered_letters.h"

namespace outrider::sim {

const std::vector<ParkedKey>& FakePlace::parked_keys() const {
  return parked_ = testing::parked_keys_in(table_.rows);
}

Result<ProduceStatus> FakePlace::store(const DeadLetter& letter, std::uint64_t sequence, Now) {
  if (!ready() || pending_.size() >= 8 || happens(random_, 0.1)) {
    return ProduceStatus::busy;
  }
  StoredLetter stored;
  stored.row = letter.row;
  stored.commit_time = letter.commit_time;
  stored.event_id = letter.event.event_id;
  stored.aggregate_id = letter.event.aggregate_id;
  stored.mapped = letter.record != nullptr;
  stored.raw_row = letter.raw_row;
  stored.attempts = letter.attempts;
  if (letter.record != nullptr) {
    stored.topic = letter.record->topic;
    stored.key = letter.record->key;
    stored.value = letter.record->value;
    for (const RecordHeader& header : letter.record->headers) {
      stored.headers.emplace_back(header.name, header.value);
    }
  }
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

/// A page of two, so that pages end anywhere; of five for a parked key, so that batches do too.
std::vector<StoredLetter> FakePlace::select(const DeadLetterFilter& filter, Now now) const {
  std::vector<StoredLetter> page;
  for (const auto& [number, letter] : table_.rows) {
    const bool due = letter.retry_after <= now.wall && letter.attempts < policy_.max_attempts;
    const bool in_range = !filter.rows_from || (letter.row >= *filter.rows_from &&
                                                letter.row.commit_lsn < filter.rows_before);
    if (number > after_ && in_range && (due || !filter.due_only) &&
        testing::is_of_keys(filter, letter)) {
      page.push_back(letter);
    }
  }
  if (filter.rows_from) {
    std::stable_sort(page.begin(), page.end(),
                     [](const StoredLetter& a, const StoredLetter& b) { return a.row < b.row; });
  }
  std::size_t size = std::min<std::size_t>(page.size(), filter.lanes.empty() ? 2 : 5);
  while (filter.rows_from && size < page.size() && page[size].row == page[size - 1].row) {
    ++size;
  }
  page.resize(size);
  return page;
}

void FakePlace::insert(StoredLetter letter, Now now) {
  for (const auto& [number, stored] : table_.rows) {
    if (stored.row == letter.row && stored.commit_time == letter.commit_time) {
      return;
    }
  }
  letter.number = ++table_.last_number;
  if (letter.attempts > 0) {
    letter.retry_after = now.wall + retry_delay(policy_, 1);
  }
  invariants_.dead_lettered(letter.event_id, letter.row);
  table_.rows.emplace(table_.last_number, std::move(letter));
}

void FakePlace::apply(const RetryOutcome& outcome, Now now) {
  const auto found = table_.rows.find(outcome.number);
  if (found == table_.rows.end()) {
    return;
  }
  if (outcome.delivered) {
    for (const std::int64_t number : testing::delivered_letters(table_.rows, outcome)) {
      invariants_.letter_removed(table_.rows.at(number).event_id);
      table_.rows.erase(number);
    }
  } else {
    found->second.attempts += outcome.uses_attempt ? 1 : 0;
    found->second.retry_after = now.wall + outcome.retry_after;
  }
}

void FakePlace::exchange(Now now) {
  up_ = now.mono >= table_.down_until;
  if (!up_) {
    return;
  }
  for (std::uint64_t n = draw(random_, 0, pending_.size()); n > 0; --n) {
    insert(std::move(pending_.front().letter), now);
    stored_.push_back(pending_.front().sequence);
    pending_.pop_front();
  }
  for (std::uint64_t n = draw(random_, 0, outcomes_.size()); n > 0; --n) {
    apply(outcomes_.front(), now);
    outcomes_.pop_front();
  }
  if (wish_ && pending_.empty() && outcomes_.empty() && happens(random_, 0.7)) {
    page_ = select(*std::exchange(wish_, std::nullopt), now);
  }
}

}  // namespace outrider::sim
