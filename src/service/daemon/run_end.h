// RunEnd: when `outrider run --until-…` is over for one pipeline.
//
// A position or a time is exact: nothing that was committed at or behind it is published, because
// the source does not give it; everything before it is. Idle means that no event came for a while
// and everything the server had written by then is published. A snapshot with source.snapshot: only
// ends a run the same way. Whoever waits as a standby is not at its end. Thread: loop. The pipeline
// outlives it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"
#include "service/pipeline/pipeline.h"

namespace outrider {

/// As typed.
struct UntilFlags {
  std::string lsn;
  std::string time;
  std::optional<std::int64_t> idle_seconds;
};

struct RunUntil {
  StreamBound bound;
  std::optional<std::chrono::seconds> idle;
};

/// Errors: `configuration` for a text that is no position or no time.
Result<RunUntil> parse_until(const UntilFlags& flags);

class RunEnd {
 public:
  RunEnd(Pipeline& pipeline, const RunUntil& until);

  /// Why the run is over; nothing while it is not.
  std::optional<std::string> reached(Now now);
  /// When to ask again although nothing happens.
  std::optional<MonoTime> deadline() const;

 private:
  /// All that the server had written when it was asked, not before `since`, is published.
  bool past_time(Now now);

  Pipeline& pipeline_;
  const RunUntil until_;
  std::uint64_t events_ = 0;
  std::optional<MonoTime> quiet_since_;
  std::optional<MonoTime> past_since_;
  MonoTime asked_at_{};
};

}  // namespace outrider
