// PacedTransport is the part that transports share which send requests and get replies.
//
// It holds the outcomes until the sink takes them, slows down after failures, and counts several
// failures in a row as an outage. Thread: loop. It does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <random>
#include <utility>

#include "sinks/keyed/request_pace.h"
#include "sinks/keyed/transport.h"

namespace outrider {

class PacedTransport : public Transport {
 public:
  static constexpr std::uint32_t kSetbacksOfAnOutage = 3;

  bool next_outcome(SendOutcome& outcome) final {
    if (outcomes_.empty()) return false;
    outcome = std::move(outcomes_.front());
    outcomes_.pop_front();
    return true;
  }

  Trouble trouble() const override { return trouble_; }
  Trouble stall_reason() const override { return setback_; }

 protected:
  /// `unanswered` is the trouble until the first reply.
  PacedTransport(std::size_t requests_min, std::size_t requests_max, Error unanswered)
      : pace_(requests_max, std::random_device()(), requests_min),
        trouble_(std::move(unanswered)) {}

  void note_outage(const Error& error) {
    trouble_ = error;
    if (error.kind == ErrorKind::configuration) failure_ = error;
  }

  /// Call it after RequestPace::set_back(). Throttling alone is no outage.
  void note_setback(const Error& error, bool throttled) {
    setback_ = error;
    const bool outage = !throttled && pace_.setbacks() >= kSetbacksOfAnOutage;
    if (outage || trouble_ || error.kind == ErrorKind::configuration) note_outage(error);
  }

  void note_reply() {
    trouble_.reset();
    setback_.reset();
  }

  RequestPace pace_;
  std::deque<SendOutcome> outcomes_;
  Trouble trouble_;  ///< The current outage.
  Trouble setback_;
  std::optional<Error> failure_;  ///< The error that the next drive() returns.
};

}  // namespace outrider
