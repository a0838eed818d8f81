// The letters that a RetryOutcome names as delivered, for dead-letter stores in memory.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "core/ports/dead_letter_store.h"

namespace outrider::testing {

inline std::vector<std::int64_t> delivered_letters(
    const std::map<std::int64_t, StoredLetter>& letters, const RetryOutcome& outcome) {
  std::vector<std::int64_t> numbers;
  const StoredLetter* first = nullptr;
  for (const auto& [number, letter] : letters) {
    if (number == outcome.number) {
      first = &letter;
    } else if (first == nullptr || !letter.parked_key || letter.parked_key != first->parked_key ||
               letter.row <= first->row || letter.row > outcome.row) {
      continue;
    }
    numbers.push_back(number);
    if (letter.row == outcome.row) return numbers;
  }
  return {};
}

}  // namespace outrider::testing
