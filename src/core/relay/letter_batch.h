// LetterBatch tracks the dead letters that were given to the sink together.
//
// It knows them only by their index in the batch, and gives each its own sequence number. Kafka may
// answer for different topics in any order. Thread: loop. Pure. Limits: the caller's batch size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/check.h"

namespace outrider {

class LetterBatch {
 public:
  /// Marks sequences of retries at the sink; the tracker's never get there.
  static constexpr std::uint64_t kSequenceBit = 1ULL << 62;

  std::size_t size() const { return delivered_.size(); }
  bool empty() const { return delivered_.empty(); }
  std::uint64_t next_sequence() const { return first_sequence_ + size(); }
  std::size_t index_of(std::uint64_t sequence) const {
    OUTRIDER_CHECK(sequence - first_sequence_ < size(), "a report names a letter that was sent");
    return sequence - first_sequence_;
  }

  void add() { delivered_.push_back(false); }
  void deliver(std::size_t index) {
    delivered_[index] = true;
    ++delivered_count_;
  }
  bool is_delivered(std::size_t index) const { return delivered_[index]; }
  bool is_complete() const { return delivered_count_ == size(); }

  /// Begins the next batch. No sequence number is used twice.
  void clear() {
    first_sequence_ += size();
    delivered_.clear();
    delivered_count_ = 0;
  }

 private:
  std::uint64_t first_sequence_ = kSequenceBit | 1;
  std::vector<bool> delivered_;
  std::size_t delivered_count_ = 0;
};

}  // namespace outrider
