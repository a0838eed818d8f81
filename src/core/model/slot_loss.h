// The diagnosis of a slot that lacks events: its cause, its start and the next step.
//
// The relay, doctor and `repair` look at different moments, at which the slot may be missing or
// already replaced. So the cause names only what stays true throughout, and comes first. What one
// of them has seen follows it as evidence, which an error's summary leaves out. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/lsn.h"
#include "base/result.h"
#include "base/timestamp_text.h"
#include "core/model/remedy.h"

namespace outrider {

enum class SlotFate : std::uint8_t {
  lost,   ///< It is missing or invalidated, or a relay has recorded that it was.
  moved,  ///< It is ahead of the checkpoint, and nothing records why.
  skips_commits,
};

/// The evidence that a relay's note gives.
inline constexpr char kReplacedByRelay[] = "the relay has made a new one in its place";

inline std::string slot_cause(std::string_view slot, SlotFate fate) {
  const std::string name = "slot \"" + std::string(slot) + "\" ";
  switch (fate) {
    case SlotFate::lost:
      return name + "was lost";
    case SlotFate::moved:
      return name + "was advanced by somebody else, or replaced after its loss";
    case SlotFate::skips_commits:
      break;
  }
  return name + "was copied without its snapshot, so the server skips commits";
}

/// The first clause of a message about missing events, which a gap keeps as its cause.
inline std::string cause_of(const Error& loss) {
  return loss.message.substr(0, loss.message.find("; "));
}

/// An end of a gap, as every message gives it.
inline std::string gap_time_text(WallTime time) {
  const auto ms = std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch());
  return rfc3339_text(ms.count()).value_or("");
}

inline std::string gap_start_clause(WallTime start) {
  return "the gap begins at " + gap_time_text(start);
}

inline std::string missed_commits_clause(Lsn from, Lsn to, std::string_view sink) {
  return "rows committed between " + from.to_string() + " and " + to.to_string() +
         " may be missing in " + std::string(sink);
}

/// The same while there is no usable slot, so that the gap has no end yet.
inline std::string endless_commits_clause(Lsn from, Lsn to, std::string_view sink) {
  return missed_commits_clause(from, to, sink) + ", and all later ones until there is a new slot";
}

inline Error slot_loss(std::string_view slot, SlotFate fate, std::string code,
                       const std::string& evidence) {
  const std::string first =
      fate == SlotFate::skips_commits ? std::string(kSnapshotAdvice) + "; otherwise " : "";
  return with_lost_slot(
      {ErrorKind::fatal, slot_cause(slot, fate), first + kRepairAdvice, std::move(code)},
      evidence.empty() ? "" : "; " + evidence);
}

/// What the stored checkpoint knows of a loss. No other source may give the start, since the gap
/// that is opened later takes it from there.
struct LossRecord {
  WallTime start{};  ///< The epoch if it is unknown.
  /// The checkpoint has no kind of slot, as after `teardown`, whose dropped slot looks lost too.
  bool may_be_torn_down = false;
};

/// Adds the record to the error of a lost slot, once.
inline Error with_record(Error loss, const LossRecord& record) {
  if (record.start != WallTime() && loss.since.empty()) {
    loss.since = gap_time_text(record.start);
    const std::string clause = "; " + gap_start_clause(record.start);
    const std::size_t at = cause_of(loss).size();
    if (loss.summary.size() >= at) loss.summary.insert(at, clause);
    loss.message.insert(at, clause);
  }
  if (record.may_be_torn_down && loss.hint == kRepairAdvice) {
    loss.hint += "; after a teardown, run \"outrider forget-position\" instead";
  }
  return loss;
}

}  // namespace outrider
