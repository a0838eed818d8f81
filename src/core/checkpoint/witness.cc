#include "core/checkpoint/witness.h"

#include <algorithm>
#include <utility>

namespace outrider {

void WitnessBook::open() {
  withdraw();
  under_way_.reset();
  written_at_.reset();
  limit_ = wanted_when_written_ = Lsn{};
}

// Another relay may sign the checkpoint before this one has the slot again, and leave no trace in
// the slot. So the next stream confirms nothing before its own witness is durable.
void WitnessBook::withdraw() {
  wanted_ = Lsn{};
  exact_.reset();
  hold();
}

void WitnessBook::reserve(Lsn lsn) { wanted_ = std::max(wanted_, lsn); }

bool WitnessBook::wanting() const {
  if (under_way_) return false;
  if (exact_) return limit() != *exact_ || changed_;
  if (!wanted_.is_valid()) return false;
  if (wanted_ > limit() || changed_) return true;
  return wanted_ > wanted_when_written_ && bytes_between(wanted_, limit_) < ahead_bytes_ / 2;
}

/// A reservation that is used up holds up every confirmation.
std::chrono::milliseconds WitnessBook::interval() const {
  return wanted_ > limit() ? kBlockedInterval : kInterval;
}

std::optional<Lsn> WitnessBook::due(MonoTime now, bool in_snapshot) const {
  if (exact_ && wanting()) return exact_;
  if (!wanting() || (written_at_ && now - *written_at_ < interval())) return std::nullopt;
  if (in_snapshot) return wanted_;
  std::uint64_t ahead = kAheadBytes;
  if (written_at_) {
    const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(now - *written_at_);
    const std::uint64_t used = bytes_between(wanted_when_written_, wanted_);
    const auto passed_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(passed.count(), 1));
    ahead = std::max(ahead, used / passed_ms * 2'000);
  }
  const std::uint64_t room = Lsn::max().to_wire() - wanted_.to_wire();
  return Lsn::from_wire(wanted_.to_wire() + std::min(ahead, room));
}

void WitnessBook::written(Lsn lsn, MonoTime now) {
  under_way_ = lsn;
  held_for_write_ = std::min(held_for_write_, std::exchange(held_, Lsn::max()));
  ahead_bytes_ = bytes_between(wanted_, lsn);
  wanted_when_written_ = wanted_;
  written_at_ = now;
  changed_ = false;
}

void WitnessBook::durable() {
  if (!under_way_) return;
  limit_ = *under_way_;
  held_for_write_ = Lsn::max();
  under_way_.reset();
}

std::optional<MonoTime> WitnessBook::deadline() const {
  if (!wanting()) return std::nullopt;
  return written_at_ && !exact_ ? *written_at_ + interval() : MonoTime::min();
}

}  // namespace outrider
