// SqlSession: one database connection used statement by statement, waiting for each.
//
// For commands of their own (init, doctor, teardown), not part of the relay's loop. Owns its loop
// and connection. Blocks, at most kStatementTimeout a statement; SIGINT and SIGTERM end the wait.
// A statement that waits for a lock says on standard error who holds it.
// Errors: those of the connection and of the server, with the SQLSTATE.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
#include "outrider/loop/event_loop.h"
#include "postgres/client/connection.h"

namespace outrider {

inline constexpr std::chrono::seconds kStatementTimeout{60};

class SqlSession {
 public:
  struct Options {
    std::string application_name;
    bool replication = false;  ///< As a walsender, which takes replication commands too.
    std::string dsn_name = "source.dsn";
  };

  static Result<std::unique_ptr<SqlSession>> open(const std::string& conninfo,
                                                  const Options& options);

  Result<QueryResult> query(const std::string& sql);

  /// Runs `work` as one transaction, for DDL on tables that are in use. Writers queue behind a
  /// statement that waits for a lock, so it waits only briefly; then the transaction is rolled
  /// back, and `work` runs again after a pause, for up to kStatementTimeout in all.
  Result<> change_schema(const std::function<Result<>()>& work);

  /// Whether a pooler may give each transaction another server session, and this one to others.
  bool pooled() const { return connection_->pooled(); }

  int server_version() const { return connection_->server_version(); }

  /// Does nothing for so long, between two looks at something.
  Result<> pause(std::chrono::milliseconds time);

 private:
  SqlSession() = default;

  Result<> try_change(const std::function<Result<>()>& work);
  Result<> wait_for(Connection::State state);
  Result<> turn(std::optional<MonoTime> deadline);

  SystemClock clock_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<Connection> connection_;
  bool behind_autovacuum_ = false;
};

}  // namespace outrider
