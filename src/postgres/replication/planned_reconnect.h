// PlannedReconnect chooses when a healthy stream ends, to be opened again with other options.
//
// It waits for all delivered changes to be confirmed. Nothing is read meanwhile, so the wait has a
// timeout: one stuck record must not hold up the others, and the relay core skips what it has
// already published when the stream is replayed. The core then reconnects. Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"

namespace outrider {

class PlannedReconnect {
 public:
  static constexpr std::chrono::seconds kConfirmTimeout{2};

  struct Delivery {
    Lsn confirmed;  ///< The flush LSN last reported to the server.
    bool in_flight = false;
    /// False while the relay is paused. It could not reopen the stream, so this one stays open.
    bool reading = true;
  };

  /// Unless it is `forced`, the reconnect is called off if records stay in flight.
  PlannedReconnect(Lsn given_end, bool forced, MonoTime now)
      : given_end_(given_end), forced_(forced), until_(now + kConfirmTimeout) {}

  void drive(const Delivery& delivery, Now now) {
    if (step_ == Step::confirming && delivery.reading &&
        (is_settled(delivery) || now.mono >= until_)) {
      step_ = delivery.in_flight && !forced_ ? Step::called_off : Step::due;
    }
  }

  std::optional<MonoTime> deadline(const Delivery& delivery) const {
    if (step_ != Step::confirming || !delivery.reading) return std::nullopt;
    return is_settled(delivery) ? MonoTime{} : until_;
  }

  bool called_off() const { return step_ == Step::called_off; }
  bool is_due() const { return step_ == Step::due; }

 private:
  enum class Step : std::uint8_t { confirming, called_off, due };

  bool is_settled(const Delivery& delivery) const {
    return delivery.confirmed >= given_end_ && !delivery.in_flight;
  }

  const Lsn given_end_;
  const bool forced_;
  const MonoTime until_;
  Step step_ = Step::confirming;
};

}  // namespace outrider
