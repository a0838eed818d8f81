// LetterBatch holds the dead letters that were given to the sink together, until all are answered.
//
// It gives each its own sequence number. A sink may answer for different keys and topics in any
// order. Thread: loop. Pure. Limits: the caller's batch size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "base/check.h"
#include "core/ports/dead_letter_store.h"

namespace outrider {

struct RetriedLetter {
  StoredLetter stored;
  std::optional<Lane> lane = {};  ///< Set if the lane's later letters wait for this one.
};

class LetterBatch {
 public:
  /// Marks sequences of retries at the sink; the tracker's never get there.
  static constexpr std::uint64_t kSequenceBit = 1ULL << 62;

  enum class Fate : std::uint8_t {
    open,
    delivered,
    failed,  ///< It stays in the table for another run.
    unsent,  ///< The sink has given it back, because it waited behind one that failed.
  };
  struct Entry {
    RetriedLetter letter;
    Fate fate = Fate::open;
  };

  const std::deque<Entry>& entries() const { return entries_; }
  std::size_t size() const { return entries_.size(); }
  bool empty() const { return entries_.empty(); }
  bool is_answered() const { return answered_ == size(); }
  std::uint64_t next_sequence() const { return first_sequence_ + size(); }
  const RetriedLetter& letter_of(std::uint64_t sequence) const {
    return entries_[index_of(sequence)].letter;
  }

  /// References to earlier entries stay valid.
  void add(RetriedLetter letter) { entries_.push_back({std::move(letter)}); }
  void answer(std::uint64_t sequence, Fate fate) {
    answered_ += std::exchange(entries_[index_of(sequence)].fate, fate) == Fate::open ? 1 : 0;
  }

  /// Begins the next batch. No sequence number is used twice.
  std::deque<Entry> take() {
    first_sequence_ += size();
    answered_ = 0;
    return std::exchange(entries_, {});
  }

 private:
  std::size_t index_of(std::uint64_t sequence) const {
    OUTRIDER_CHECK(sequence - first_sequence_ < size(), "a report names a letter that was sent");
    return sequence - first_sequence_;
  }

  std::uint64_t first_sequence_ = kSequenceBit | 1;
  std::deque<Entry> entries_;
  std::size_t answered_ = 0;
};

}  // namespace outrider
