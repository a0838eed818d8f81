// StopRule decides whether an error is retried, restarts the pipeline, or stops it.
//
// A pipeline stops only when going on could lose or corrupt events, when its own configuration is
// wrong, or when a policy says so. Settings that have worked once are not wrong: if the server
// rejects them later, that may be temporary. Thread: loop. Pure. Rules: docs/reference/delivery.md.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/backoff.h"
#include "core/relay/relay_parts.h"

namespace outrider {

class StopRule {
 public:
  enum class Side : std::uint8_t { source, sink, dead_letters };
  enum class Action : std::uint8_t { retry, restart, stop };

  explicit StopRule(const RelayOptions& options);

  /// Records that the settings of the source, sink or dead-letter store have worked once.
  void prove(Side side) { proven_.at(static_cast<std::size_t>(side)) = true; }
  void note_streamed() { streamed_ = true; }
  /// Records that a checkpoint exists, against which a new pipeline could validate the slot.
  void note_checkpoint() { checkpointed_ = true; }
  /// True once the settings have worked, streaming has begun and any required checkpoint exists.
  /// Further note_*() calls then change nothing and can be skipped.
  bool settled() const;

  Action decide(const Error& error, Side side) const;

 private:
  bool restart_recovers(const Error& error) const;

  const bool unattended_;
  const SlotPolicy slot_;
  std::array<bool, 3> proven_;
  bool streamed_ = false;
  bool checkpointed_ = false;
};

/// A backoff for errors that recur after each successful reconnect, which would reset an ordinary
/// backoff. It resets after a minute without errors.
class Relapses {
 public:
  explicit Relapses(const RelayOptions& options)
      : backoff_(options.reconnect_first, options.reconnect_max, options.random_seed) {}

  void add(MonoTime now);
  /// The number of errors in the last minute.
  std::size_t recent(MonoTime now);
  std::chrono::milliseconds next_delay() { return backoff_.next(); }

 private:
  std::deque<MonoTime> times_;
  Backoff backoff_;
};

}  // namespace outrider
