// DeadLetterTable, the core's side: what is to be done in the table, in its order.
#include <algorithm>
#include <utility>

#include "postgres/dead_letters/dead_letter_table.h"

namespace outrider {

Result<ProduceStatus> DeadLetterTable::store(const DeadLetter& letter, std::uint64_t sequence,
                                             Now now) {
  const std::uint64_t bytes = letter_bytes(letter);
  if (bytes > kLetterBytesMax) {
    return fail(
        ErrorKind::fatal,
        "a dead letter of " + std::to_string(bytes) + " bytes is larger than a row of PostgreSQL",
        "set dead_letters.on_poison: stop and take the row out of the outbox");
  }
  const bool full = waiting_letters_ > 0 && (waiting_letters_ >= options_.waiting_letters_max ||
                                             waiting_bytes_ + bytes > options_.waiting_bytes_max);
  if (!ready_ || full) {
    return ProduceStatus::busy;
  }
  work_.emplace_back(Store{encode_letter(letter), sequence, now.mono});
  ++waiting_letters_;
  waiting_bytes_ += bytes;
  return ProduceStatus::accepted;
}

bool DeadLetterTable::next_stored(std::uint64_t& sequence) {
  if (stored_.empty()) {
    return false;
  }
  sequence = stored_.front();
  stored_.pop_front();
  return true;
}

void DeadLetterTable::fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
                            Now /*now*/) {
  fetched_.reset();
  work_.emplace_back(LetterFetch{filter, after, count, options_.attempts_max});
}

std::optional<std::vector<StoredLetter>> DeadLetterTable::take_fetched() {
  return std::exchange(fetched_, std::nullopt);
}

void DeadLetterTable::resolve(const RetryOutcome& outcome, Now /*now*/) {
  ++unresolved_;
  if (outcome.delivered) {
    work_.emplace_back(Remove{outcome.number, outcome.row});
    return;
  }
  work_.emplace_back(Refuse{outcome, static_cast<std::int64_t>(tokens_())});
}

void DeadLetterTable::discard(std::int64_t number, Now /*now*/) {
  ++unresolved_;
  work_.emplace_back(Remove{number});
}

void DeadLetterTable::forget_stores() {
  // What the server was asked already is answered, and nobody waits for it.
  const auto first = work_.begin() + static_cast<std::ptrdiff_t>(std::max(under_way_, checking_));
  const auto forgotten = std::remove_if(first, work_.end(), [this](const Work& work) {
    const auto* store = std::get_if<Store>(&work);
    if (store != nullptr) {
      --waiting_letters_;
      waiting_bytes_ -= store->letter.bytes;
    }
    return store != nullptr;
  });
  work_.erase(forgotten, work_.end());
  stored_.clear();
}

/// Work is done in its order: what comes behind a letter that may not be stored waits, too.
bool DeadLetterTable::has_work() const {
  return !work_.empty() && (storing_ || !std::holds_alternative<Store>(work_.front()));
}

}  // namespace outrider
