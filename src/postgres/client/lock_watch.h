// LockWatch finds the sessions that block a slow statement, and whether it blocks any.
//
// The blocked connection cannot run queries, so the watch opens a second one when first needed. It
// reports processes and the age of their transactions, never their statements. Owned and driven by
// a Connection. Thread: loop. It has no errors: if its query fails, the wait goes unexplained.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "postgres/client/sql_runner.h"

namespace outrider {

/// What another session can wait for. CREATE INDEX CONCURRENTLY waits for each older snapshot.
enum class Held : std::uint8_t { table, snapshot };

/// A condition: some session waits for what the backend `pid` holds. It needs no privilege.
std::string blocks_others_sql(Held held, std::string_view pid = "pg_catalog.pg_backend_pid()");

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
  /// The statement is one that gives way, and somebody waits for it.
  bool is_in_the_way() const { return is_in_the_way_; }

 private:
  Result<> advance(Now now);
  void take(const QueryResult& rows);
  Result<> ask_for_waiters(Now now);

  const OnLockWait tell_;
  const bool gives_way_;
  SqlRunner runner_;
  bool is_in_the_way_ = false;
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
