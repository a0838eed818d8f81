#include "core/checkpoint/witness.h"

#include <utility>

namespace outrider {

std::optional<Lsn> WitnessBook::due(MonoTime now) const {
  const std::optional<MonoTime> at = deadline();
  return at && *at <= now ? std::optional(wanted_) : std::nullopt;
}

void WitnessBook::written(MonoTime now) {
  under_way_ = wanted_;
  held_for_write_ |= std::exchange(held_, false);
  written_at_ = now;
  changed_ = false;
}

void WitnessBook::durable() {
  if (!under_way_) return;
  limit_ = *under_way_;
  held_for_write_ = false;
  under_way_.reset();
}

void WitnessBook::lost() {
  changed_ |= under_way_.has_value();
  under_way_.reset();
}

std::optional<MonoTime> WitnessBook::deadline() const {
  const bool blocks = wanted_ > limit_;
  if (under_way_ || !wanted_.is_valid() || (!blocks && !changed_)) return std::nullopt;
  if (!written_at_ || is_last_) return MonoTime::min();
  return *written_at_ + (blocks ? kBlockedInterval : kInterval);
}

}  // namespace outrider
