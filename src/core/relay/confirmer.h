// Confirmer schedules standby status updates and remembers the last LSN confirmed to the slot.
//
// The caller decides which LSN may be confirmed. Thread: loop. Pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "core/relay/relay_parts.h"

namespace outrider {

class Confirmer {
 public:
  explicit Confirmer(const RelayOptions& options)
      : confirms_(options.confirm),
        confirm_interval_(options.confirm_interval),
        interval_max_(options.status_interval),
        interval_(options.status_interval) {}

  /// Schedules status updates for a new stream. `replays` is true if the source reads the WAL.
  void stream_started(const StreamStart& start, bool replays, MonoTime now) {
    interval_ = interval_max_;
    if (start.wal_sender_timeout.count() > 0) {
      interval_ = std::min(interval_, start.wal_sender_timeout / kStatusesPerServerTimeout);
    }
    if (replays) {
      // If the slot's confirmed LSN has moved back, lower the relay's copy too: the server may have
      // been restored from a backup, and have different rows before the previously confirmed LSN.
      confirmed_ = std::min(confirmed_, start.stored_slot_lsn());
    }
    sent_at_ = now;
    reply_wanted_ = true;
  }

  /// Adopts the slot's confirmed position once the slot is validated. `first` is true for the first
  /// stream of this process.
  void stream_joined(const StreamStart& start, bool first) {
    if (first) {
      first_lsn_ = start.confirmed_flush_lsn;
    }
    confirmed_ = std::max(confirmed_, start.slot_confirmed_lsn);
  }

  void request_reply() { reply_wanted_ = true; }

  MonoTime deadline(Lsn confirmable) const {
    const bool moved = confirms_ && confirmable > confirmed_;
    return sent_at_ + (moved ? std::min(interval_, confirm_interval_) : interval_);
  }
  bool due(Lsn confirmable, MonoTime now) const {
    return reply_wanted_ || now >= deadline(confirmable);
  }

  /// Returns the status update to send. A dry run always reports its starting position.
  StandbyStatus to_send(const StandbyStatus& current) const {
    return confirms_ ? current : StandbyStatus{first_lsn_, first_lsn_};
  }

  void sent(const StandbyStatus& status, MonoTime now) {
    confirmed_ = status.flushed_lsn;
    sent_at_ = now;
    reply_wanted_ = false;
  }

  /// Whether the relay advances the slot; false for a dry run.
  bool confirms() const { return confirms_; }
  Lsn confirmed() const { return confirmed_; }

 private:
  static constexpr int kStatusesPerServerTimeout = 3;

  const bool confirms_;
  const std::chrono::milliseconds confirm_interval_;
  const std::chrono::milliseconds interval_max_;
  std::chrono::milliseconds interval_;
  Lsn first_lsn_;
  Lsn confirmed_;
  MonoTime sent_at_{};
  bool reply_wanted_ = false;
};

}  // namespace outrider
