// PlannedReconnect closes a healthy replication connection, to reconnect with other options.
//
// It waits for all delivered changes to be confirmed, claims the slot against standby relays, and
// lets the server end the COPY, which proves that it has the confirmation. Nothing is read
// meanwhile, so each step has a timeout: one stuck record must not hold up the others, and the
// relay core skips what it has already published when the stream is replayed. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/lsn.h"
#include "postgres/replication/replication_stream.h"
#include "postgres/replication/slot_claim.h"

namespace outrider {

class PlannedReconnect {
 public:
  static constexpr std::chrono::seconds kConfirmTimeout{2};
  static constexpr std::chrono::seconds kClaimTimeout{2};
  static constexpr std::chrono::seconds kEndTimeout{1};

  struct Delivery {
    Lsn confirmed;  ///< The flush LSN last reported to the server.
    bool in_flight = false;
    /// False while the relay is paused. It could not reopen the stream, so this one stays open.
    bool reading = true;
  };

  /// Unless it is `forced`, the reconnect is called off if records stay in flight.
  PlannedReconnect(ReplicationStream& connection, SlotClaim& claim, Lsn given_end, bool forced,
                   MonoTime now)
      : connection_(connection),
        claim_(claim),
        given_end_(given_end),
        forced_(forced),
        until_(now + kConfirmTimeout) {}

  void drive(const Delivery& delivery, Now now) {
    if (step_ == Step::confirming && delivery.reading &&
        (is_settled(delivery) || now.mono >= until_)) {
      step_ = delivery.in_flight && !forced_ ? Step::called_off : Step::claiming;
      until_ = now.mono + kClaimTimeout;
      if (step_ == Step::claiming) claim_.take(now);
    }
    if (step_ == Step::claiming && (!claim_.pending() || now.mono >= until_)) {
      step_ = Step::ending;
      until_ = now.mono + kEndTimeout;
      // A failure to end the COPY surfaces at the next read.
      connection_.finish();
    }
    if (step_ != Step::ending) return;
    const auto pulled = connection_.pull(now);
    const bool ended = pulled && pulled->what == ReplicationStream::Pulled::What::ended;
    if (pulled && !ended && now.mono < until_) return;
    all_confirmed_ = ended && delivery.confirmed >= given_end_;
    step_ = Step::closed;
    connection_.close();
  }

  std::optional<MonoTime> deadline(const Delivery& delivery) const {
    if (closed() || (step_ == Step::confirming && !delivery.reading)) return std::nullopt;
    if (step_ == Step::confirming && is_settled(delivery)) return MonoTime{};
    return earliest(connection_.deadline(), until_);
  }

  bool takes_status() const { return step_ < Step::ending; }
  bool called_off() const { return step_ == Step::called_off; }
  bool closed() const { return step_ == Step::closed; }
  bool all_confirmed() const { return all_confirmed_; }

 private:
  enum class Step : std::uint8_t { confirming, called_off, claiming, ending, closed };

  bool is_settled(const Delivery& delivery) const {
    return delivery.confirmed >= given_end_ && !delivery.in_flight;
  }

  ReplicationStream& connection_;
  SlotClaim& claim_;
  const Lsn given_end_;
  const bool forced_;
  MonoTime until_;
  Step step_ = Step::confirming;
  bool all_confirmed_ = false;
};

}  // namespace outrider
