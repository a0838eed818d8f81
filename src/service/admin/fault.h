// Diagnoses a pipeline's fault: its cause, start time and remedy, and whether events are safe.
//
// Several components often report the same outage, so the error closest to the root cause is
// chosen. Events are reported as safe only while the relay can check the slot or table that holds
// them. The texts appear on the status page, so none contains an event's key or payload.
// Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "core/model/remedy.h"
#include "core/model/slot_health.h"

namespace outrider {

/// The state that a pipeline's components report. A healthy component's error text is empty.
struct FaultFacts {
  std::string pipeline;
  SinkKind sink = kDefaultSink;
  std::string slot;  ///< The replication slot's name; empty in polling mode.
  std::optional<SlotHealth> slot_health;
  bool has_streamed = false;  ///< True once the slot or polled table passed the start-up checks.

  bool has_unjudged_loss = false;  ///< The slot was lost, and the relay has yet to deal with that.

  bool ready = false;
  bool paused = false;
  bool stopping = false;
  std::string reason;  ///< Why the pipeline is ready or not, as /readyz reports it.
  WallTime since;

  std::optional<Error> stop_error;
  std::string refused_event;  ///< The id of the event that caused stop_error.
  enum class AfterStop : std::uint8_t { exits, waits, retries, restarts };
  AfterStop after_stop = AfterStop::exits;

  Trouble source;  ///< Why the stream or the polling is interrupted.
  Trouble broker;
  Trouble producer;
  Trouble held_rows;
  Trouble checkpoints;
  Trouble stall;

  struct DeadLetters {
    std::optional<WallTime> since;
    std::optional<std::uint64_t> count;
    std::string topic;  ///< The dead-letter topic; empty if dead letters go to a table.
    std::string last_event;
    std::string last_error;
    std::uint64_t waiting = 0;  ///< Further events, which were never refused.
  };
  std::optional<DeadLetters> dead_letters;

  struct Gaps {
    WallTime since;
    std::string summary;
    Remedy remedy = {};  ///< Of the oldest.
  };
  std::optional<Gaps> gaps;
};

enum class EventSafety : std::uint8_t { safe, unknown, at_risk, may_be_missing };
const char* to_string(EventSafety safety);

struct PipelineFault {
  enum class State : std::uint8_t { dead_letters, not_ready, paused, stopping, stopped, gaps };
  State state = State::not_ready;
  /// When the fault began; unset for dead letters in a polled table, which records no time for
  /// them.
  std::optional<WallTime> since;
  std::string cause;
  EventSafety events = EventSafety::unknown;
  std::string safety;  ///< A sentence that tells the operator whether events are safe.
  std::string remedy;
  std::vector<RemedyStep> steps;  ///< The commands of the remedy, where those are known.
  std::string code;
  bool is_slot_loss = false;  ///< It has stopped the pipeline; see core/model/slot_loss.h.
  ErrorSide side = ErrorSide::unknown;
  std::string detail;  ///< The original error text, which may quote the client library.
};
const char* to_string(PipelineFault::State state);

/// Returns the pipeline's main fault and its remedy, or nothing if the pipeline is ready and has no
/// gaps or dead letters.
std::optional<PipelineFault> explain_fault(const FaultFacts& facts);

/// Formats the fault as one line, without its code and detail.
std::string fault_message(const PipelineFault& fault, WallTime now);

}  // namespace outrider
