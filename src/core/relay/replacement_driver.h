// ReplacementDriver decides when a lost slot is replaced, and stores the checkpoints for that.
//
// A replacement begins when the loss stops the relay. It also begins if a relay has to wait for its
// broker before it can stop or go on, since events that are only in the WAL would be lost
// meanwhile. Thread: loop. Pure. Rules: docs/reference/recovery.md.
#pragma once

#include <chrono>
#include <optional>

#include "core/relay/relay_parts.h"
#include "core/relay/stream_handshake.h"

namespace outrider {

class ReplacementDriver {
 public:
  /// A broker that works answers within this time. Only its checkpoint can reveal a restored copy.
  static constexpr std::chrono::seconds kBrokerPatience{2};

  explicit ReplacementDriver(const RelayPorts& ports) : ports_(ports) {}

  /// For a relay that is not stopping. Even one that will send the missed rows must not wait for
  /// its sink, since an application may delete them at once. Returns true if the source must look
  /// for the slot again.
  bool drive_start(const StreamHandshake& handshake, Now now);
  /// For a relay that stops with `error`, to which the new slot is added. `may_reload` is false
  /// while loading the checkpoint would abort records that can still be committed.
  void drive_stop(StreamHandshake& handshake, Error& error, bool may_reload, Now now);
  /// The checkpoint cannot be written, so a replacement that depends on it ends.
  void checkpoint_failed() { has_checkpoint_failed_ = true; }
  void cancel();

  bool pending() const;
  std::optional<MonoTime> deadline() const;

 private:
  bool has_waited(MonoTime now);
  void serve_checkpoint(StreamHandshake& handshake, bool may_reload, Now now);

  const RelayPorts ports_;
  std::optional<MonoTime> begins_at_;
  bool has_begun_at_start_ = false;
  bool has_begun_at_stop_ = false;
  bool is_writing_ = false;
  bool has_checkpoint_failed_ = false;
};

}  // namespace outrider
