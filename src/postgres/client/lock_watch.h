// LockWatch: finds out whom a statement that does not return is waiting for.
//
// The waiting connection cannot be asked, so the watch opens a second one the first time that a
// statement is slow. It names processes and the age of their transactions, never their statements.
// Owned and driven by a Connection. Thread: loop. It has no errors: if the server cannot be asked,
// the wait goes unexplained.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "postgres/client/sql_runner.h"

namespace outrider {

class LockWatch {
 public:
  /// `watched`: the options of the connection that may wait.
  LockWatch(EventLoop& loop, const ConnectionOptions& watched);

  /// A statement was sent. Without a `pid`, as behind a pooler, its process is found by its name.
  void begin(std::optional<int> pid, MonoTime first_look);
  /// The statement is over. Returns whom it was last seen waiting for, if anybody.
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
  std::optional<MonoTime> next_look_;  ///< Nothing while no statement runs.
  std::string holders_;
  std::string told_;  ///< The transactions that were reported last, so that each is named once.
};

/// Writes the wait to standard error, for a command that a person runs.
void print_lock_wait(const LockWait& wait);

}  // namespace outrider
