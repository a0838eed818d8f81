// SqlSession: one database connection used statement by statement, waiting for each.
//
// For commands (init, doctor, verify, demo), not part of the relay's loop. Blocks, by default at
// most kStatementTimeout a statement. A session from open() has a loop of its own: SIGINT and
// SIGTERM end its waits, a terminal shows them, and one for a lock names its holder.
// Errors: those of the connection and of the server, with the SQLSTATE.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/loop/event_loop.h"
#include "base/result.h"
#include "postgres/client/connection.h"

namespace outrider {

inline constexpr std::chrono::seconds kStatementTimeout{60};

class SqlSession {
 public:
  struct Options {
    std::string application_name;
    bool replication = false;  ///< As a walsender, which takes replication commands too.
    std::string dsn_name = "source.dsn";
    std::chrono::milliseconds connect_timeout = ConnectionOptions().connect_timeout;
  };

  static Result<std::unique_ptr<SqlSession>> open(const std::string& conninfo,
                                                  const Options& options);

  /// Blocks in the session's loop, at most until the deadline. An error ends the statement's wait.
  using Wait = std::function<Result<>(std::optional<MonoTime>)>;

  /// For a command that has a loop already, which must outlive the session. Call connect() next.
  SqlSession(EventLoop& loop, const ConnectionOptions& options, Wait wait);
  Result<> connect();
  bool closed() const { return connection_->state() == Connection::State::closed; }

  Result<QueryResult> query(const std::string& sql);
  /// send() and receive() are the two halves of query(). A refusal is part of the answer.
  Result<> send(const std::string& sql, std::chrono::milliseconds timeout);
  Result<Answer> receive();

  /// Runs `work` as one transaction, for DDL on tables that are in use. Writers queue behind a
  /// statement that waits for a lock, so it waits only briefly; then the transaction is rolled
  /// back, and `work` runs again after a pause, for up to kStatementTimeout in all.
  Result<> change_schema(const std::function<Result<>()>& work);

  /// Whether a pooler may give each transaction another server session, and this one to others.
  bool pooled() const { return connection_->pooled(); }

  int server_version() const { return connection_->server_version(); }

  std::vector<std::string> hosts() const { return connection_->hosts(); }

  const SnapshotNotices& snapshot_notices() const { return connection_->snapshot_notices(); }

  /// Does nothing for so long, between two looks at something.
  Result<> pause(std::chrono::milliseconds time);

 private:
  SqlSession() = default;

  Result<> try_change(const std::function<Result<>()>& work);
  Result<> wait_until_idle();
  Result<> turn(std::optional<MonoTime> deadline);

  SystemClock clock_;
  std::unique_ptr<EventLoop> own_loop_;
  Wait wait_;
  std::unique_ptr<Connection> connection_;
  bool behind_autovacuum_ = false;
};

}  // namespace outrider
