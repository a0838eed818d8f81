// LockWatch finds the sessions that block a slow statement.
//
// The blocked connection cannot run queries, so the watch opens a second one when first needed. It
// reports processes and the age of their transactions, never their statements. Owned and driven by
// a Connection. Thread: loop. It has no errors: if its query fails, the wait goes unexplained.
#pragma once

#include <optional>
#include <string>

#include "postgres/client/sql_runner.h"

namespace outrider {

class LockWatch {
 public:
  /// `watched` holds the options of the connection whose lock waits are to be explained.
  LockWatch(EventLoop& loop, const ConnectionOptions& watched);

  /// Starts watching a statement of backend `pid`. If the pid is unknown, as behind a pooler, the
  /// backend is found by its application_name.
  void begin(std::optional<int> pid, MonoTime first_look);
  /// Stops watching. Returns the last known blockers of the statement, if any.
  std::string end();
  void close();

  void drive(Now now);
  std::optional<MonoTime> deadline() const;

 private:
  Result<> advance(Now now);
  void take(const QueryResult& rows);

  const OnLockWait tell_;
  SqlRunner runner_;
  std::optional<int> pid_;
  /// When to query for blocking sessions next; unset while no statement runs.
  std::optional<MonoTime> next_look_;
  MonoTime looked_at_{};
  std::string holders_;
  /// The blocking transactions that were last reported.
  std::string told_;
};

/// Prints the lock wait to standard error, for interactive commands.
void print_lock_wait(const LockWait& wait);

}  // namespace outrider
