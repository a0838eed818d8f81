#include "service/daemon/run_end.h"

#include <algorithm>

#include "config/time_argument.h"

namespace outrider {
namespace {

using std::chrono::seconds;

constexpr seconds kLook{1};
/// A commit's time is taken a moment before it is in the WAL.
constexpr seconds kCommitDelay{1};

}  // namespace

Result<RunUntil> parse_until(const UntilFlags& flags) {
  RunUntil until;
  if (!flags.lsn.empty()) {
    until.bound.lsn = Lsn::parse(flags.lsn);
    if (!until.bound.lsn) {
      return fail(ErrorKind::configuration, "\"" + flags.lsn + "\" is not a WAL position",
                  "write it as the server does, for example 16/B374D848 (SELECT "
                  "pg_current_wal_lsn())");
    }
  }
  if (!flags.time.empty()) {
    OUTRIDER_TRY(until.bound.time, parse_time(flags.time, SystemClock().now().wall));
  }
  if (flags.idle_seconds) {
    until.idle = seconds(*flags.idle_seconds);
  }
  return until;
}

RunEnd::RunEnd(Pipeline& pipeline, const RunUntil& until) : pipeline_(pipeline), until_(until) {
  pipeline.stop_before(until.bound);
}

std::optional<std::string> RunEnd::reached(Now now) {
  asked_at_ = now.mono;
  // The first look at the catalog notes that the slot's older rows are published too.
  if (pipeline_.snapshot() != nullptr && pipeline_.snapshot()->finished() &&
      !pipeline_.wal()->awaits_first_look()) {
    return "the snapshot is published";
  }
  const bool reached = pipeline_.wal() != nullptr && pipeline_.wal()->bound_reached();
  if (reached || past_time(now)) {
    return "everything before the given end is published";
  }
  if (!until_.idle) {
    return std::nullopt;
  }
  const RelayCounters& counters = pipeline_.relay().counters();
  const std::uint64_t events = counters.events + counters.dead_letters;
  const bool quiet = events == events_ && pipeline_.relay().pending_records() == 0 &&
                     pipeline_.relay().source_state() == SourceState::streaming;
  events_ = events;
  if (!quiet) {
    quiet_since_.reset();
    return std::nullopt;
  }
  quiet_since_ = quiet_since_.value_or(now.mono);
  if (now.mono - *quiet_since_ < *until_.idle || !pipeline_.published_all_since(*quiet_since_)) {
    return std::nullopt;
  }
  return "no event came for " + std::to_string(until_.idle->count()) + " s";
}

/// With nothing committed behind the time, no transaction tells that it is over.
bool RunEnd::past_time(Now now) {
  const std::optional<SlotHealth>& server = pipeline_.slot_health();
  if (!until_.bound.time || !server ||
      now.wall + server->clock_ahead < *until_.bound.time + kCommitDelay) {
    return false;
  }
  past_since_ = past_since_.value_or(now.mono);
  return pipeline_.relay().source_state() == SourceState::streaming &&
         pipeline_.published_all_since(*past_since_);
}

std::optional<MonoTime> RunEnd::deadline() const {
  return until_.idle || until_.bound.time ? std::optional(asked_at_ + kLook) : std::nullopt;
}

}  // namespace outrider
