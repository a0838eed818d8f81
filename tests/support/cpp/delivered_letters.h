// The dead-letter table's rules for parked keys and batches, for the stores in memory.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "core/ports/dead_letter_store.h"

namespace outrider::testing {

/// The letters that the outcome names as delivered.
inline std::vector<std::int64_t> delivered_letters(
    const std::map<std::int64_t, StoredLetter>& letters, const RetryOutcome& outcome) {
  const auto latest = letters.find(outcome.number);
  if (latest == letters.end() || latest->second.row != outcome.row) return {};
  std::vector<std::int64_t> numbers = outcome.numbers;
  std::erase_if(numbers, [&](std::int64_t number) {
    return !letters.contains(number) || letters.at(number).row > outcome.row;
  });
  return numbers;
}

/// Judges the filter's conditions on parked keys.
inline bool is_of_keys(const DeadLetterFilter& filter, const StoredLetter& letter) {
  const auto is_its_lane = [&](const Lane& lane) {
    return letter.parked_key == lane.key && (!filter.lanes_by_topic || letter.topic == lane.topic);
  };
  return (filter.parked_key.empty() || letter.parked_key == filter.parked_key) &&
         filter.parks.value_or(letter.parked_key.has_value()) == letter.parked_key.has_value() &&
         (filter.lanes.empty() || std::ranges::any_of(filter.lanes, is_its_lane)) &&
         !(filter.unmapped_only && letter.mapped);
}

inline std::vector<ParkedKey> parked_keys_in(const std::map<std::int64_t, StoredLetter>& letters) {
  std::map<Lane, RowPlace> firsts;
  for (const auto& [number, letter] : letters) {
    if (!letter.parked_key) continue;
    RowPlace& first =
        firsts.try_emplace({*letter.parked_key, letter.topic}, letter.row).first->second;
    first = std::min(first, letter.row);
  }
  std::vector<ParkedKey> keys;
  keys.reserve(firsts.size());
  for (const auto& [lane, first] : firsts) keys.push_back({lane.key, first, lane.topic});
  return keys;
}

}  // namespace outrider::testing
