// PoisonIsolator tracks how in-flight records were sent, to find the one that caused a rejection.
//
// A broker rejects a whole batch, so only a record that was sent alone can be blamed. This state is
// reset with the producer; state that must outlive a producer (the known rejections) belongs in
// RefusalBook. Thread: loop. Pure. Rules: docs/internals/design/delivery.md.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/check.h"

namespace outrider {

class PoisonIsolator {
 public:
  enum class Sent : std::uint8_t {
    in_batch,
    alone,
    as_dead_letter,  ///< The record was sent alone to the dead-letter topic.
  };

  void sent(std::uint64_t sequence, Sent how) {
    ++unaccepted_;
    if (how != Sent::in_batch) alone_ = Alone{sequence, how};
    if (how == Sent::as_dead_letter) dead_letters_.push_back(sequence);
  }

  /// Records that the broker accepted a record. Returns whether it was sent in a batch, alone or as
  /// a dead letter.
  Sent accepted(std::uint64_t sequence) {
    OUTRIDER_CHECK(unaccepted_ > 0, "a record is accepted once");
    --unaccepted_;
    const Sent how = how_sent(sequence);
    if (how != Sent::in_batch) alone_.reset();
    return how;
  }

  /// Records that the broker rejected a record; a sink restart will follow. Returns whether the
  /// record was sent in a batch, alone or as a dead letter.
  Sent refused(std::uint64_t sequence) {
    isolating_ = true;
    return how_sent(sequence);
  }

  /// Forgets a delivered record, and returns true if it was a dead letter.
  bool delivered(std::uint64_t sequence) { return std::erase(dead_letters_, sequence) > 0; }

  std::uint64_t unaccepted() const { return unaccepted_; }
  /// Whether the broker has accepted every record, so that the next one would be sent alone.
  bool quiet() const { return unaccepted_ == 0; }
  /// Whether a record that was sent alone is in flight. Nothing else may be sent until it is
  /// answered.
  bool one_alone() const { return alone_.has_value(); }
  bool is_alone(std::uint64_t sequence) const { return how_sent(sequence) != Sent::in_batch; }
  bool isolating() const { return isolating_; }

 private:
  struct Alone {
    std::uint64_t sequence;
    Sent how;
  };

  Sent how_sent(std::uint64_t sequence) const {
    return alone_ && alone_->sequence == sequence ? alone_->how : Sent::in_batch;
  }

  std::uint64_t unaccepted_ = 0;
  std::optional<Alone> alone_;
  std::vector<std::uint64_t> dead_letters_;
  bool isolating_ = false;
};

}  // namespace outrider
