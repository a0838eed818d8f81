// Heartbeat: runs the operator's statement once in a while, over a connection that others own.
//
// For readers that want a sign of life: an insert into the outbox table becomes a record like any
// other. Says when it is due and what to send; whoever has the control connection sends it and
// hands the answer back. Thread: loop. Errors: an answer that is one is told once; it never ends a
// stream.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/clock.h"
#include "config/config.h"
#include "postgres/client/connection.h"
#include "postgres/client/notes.h"

namespace outrider {

class Heartbeat {
 public:
  Heartbeat(const SourceConfig& source, const NoteSink& note)
      : sql_(source.heartbeat_sql), interval_(source.heartbeat_interval_ms), note_(note) {}

  /// Nothing: there is none.
  std::optional<MonoTime> deadline() const {
    return sql_.empty() ? std::nullopt : std::optional(next_);
  }
  bool due(MonoTime now) const { return !sql_.empty() && now >= next_; }
  /// With the role's search path, which the connection otherwise does without.
  std::string ask(Now now) {
    next_ = now.mono + interval_;
    return "SET LOCAL search_path TO DEFAULT; " + sql_;
  }
  void take(const Answer& answer);

 private:
  const std::string sql_;
  const std::chrono::milliseconds interval_;
  const NoteSink& note_;
  MonoTime next_{};
  std::string trouble_;  ///< The last error, told once.
};

}  // namespace outrider
