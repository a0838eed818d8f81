// FakeTracer traces every event, so that the simulator sees a span that would stay open for good.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "core/ports/event_tracer.h"
#include "core/relay/ack_tracker.h"
#include "core/relay/dead_letter_retry.h"

namespace outrider::sim {

class FakeTracer final : public EventTracer {
 public:
  void taken(std::uint64_t sequence, const TracedEvent& /*event*/, WallTime /*now*/) override {
    open_.insert(sequence);
  }
  void accepted(std::uint64_t /*sequence*/, BrokerPlace /*place*/) override {}
  void refused(std::uint64_t /*sequence*/, DeadLetterReason /*reason*/) override {}
  void settled(std::uint64_t sequence, BrokerPlace /*place*/, WallTime /*now*/) override {
    open_.erase(sequence);
  }
  void forget(std::uint64_t sequence) override { open_.erase(sequence); }
  std::vector<std::uint64_t> under_way() const override { return {open_.begin(), open_.end()}; }

  /// True if the tracer has a row that the relay is done with.
  bool outlasts(const AckTracker& tracker) const {
    return std::ranges::any_of(open_, [&tracker](std::uint64_t sequence) {
      return (sequence & DeadLetterRetry::kSequenceBit) == 0 && !tracker.awaits(sequence);
    });
  }

 private:
  std::set<std::uint64_t> open_;
};

}  // namespace outrider::sim
