// YieldRule decides when a relay that cannot deliver leaves the slot to a standby.
//
// Some sinks notice an outage only when they send, so a standby that calls itself able may not be.
// A relay that has yielded therefore offers itself again only when it has seen its sink recover,
// or after a long rest. Thread: loop. Pure. Rules: docs/guides/failover.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/result.h"
#include "core/ports/peers.h"

namespace outrider {

class YieldRule {
 public:
  /// For so long a standby must be able while this relay is cut off. When the broker returns for
  /// both, one of them notices that first.
  static constexpr std::chrono::seconds kPatience{5};
  static constexpr std::chrono::minutes kRest{10};

  /// Takes the sink's present trouble, and returns what to tell the other relays.
  Fitness judge(const Trouble& sink, MonoTime now) {
    // A standby would handle the same events while this handler still may.
    if (sink && sink->cause == ErrorCause::hung_handler) return Fitness::unsure;
    if (sink) {
      // Only of an outage does a standby see the end.
      if (is_outage(*sink)) rests_until_ = {};
      return Fitness::cut_off;
    }
    return now >= rests_until_ ? Fitness::able : Fitness::unsure;
  }

  /// Returns true once if the relay should yield now. The patience doubles while no event arrives,
  /// since a frozen standby keeps its offer and never takes the slot.
  bool yields(bool standby_is_fitter, MonoTime now) {
    if (!standby_is_fitter) {
      due_.reset();
      return false;
    }
    due_ = due_.value_or(now + patience_);
    if (now < *due_) return false;
    due_.reset();
    rests_until_ = now + kRest;
    patience_ = std::min<std::chrono::seconds>(2 * patience_, kRest);
    return true;
  }

  /// Takes the number of events acknowledged so far. A relay that still delivers some stays.
  void count(std::uint64_t acknowledged) {
    if (std::exchange(acknowledged_, acknowledged) == acknowledged) return;
    due_.reset();
    patience_ = kPatience;
    rests_until_ = {};
  }

 private:
  std::uint64_t acknowledged_ = 0;
  std::chrono::seconds patience_ = kPatience;
  std::optional<MonoTime> due_;
  MonoTime rests_until_{};
};

}  // namespace outrider
