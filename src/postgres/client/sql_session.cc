#include "postgres/client/sql_session.h"

#include <fmt/core.h>

#include <optional>
#include <utility>

#include "base/loop/shown_wait.h"
#include "postgres/client/lock_watch.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kBriefLockWait{250};
constexpr std::chrono::milliseconds kBriefLockWatchDelay{100};
constexpr std::chrono::milliseconds kLockRetryPause{2'000};
constexpr char kWaitingForServer[] = "waiting for PostgreSQL";

bool is_lock_conflict(const Error& error) {
  return error.code == kLockNotAvailable || error.code == "40P01";
}

}  // namespace

Result<std::unique_ptr<SqlSession>> SqlSession::open(const std::string& conninfo,
                                                     const Options& options) {
  std::unique_ptr<SqlSession> session(new SqlSession);
  OUTRIDER_TRY(session->own_loop_, EventLoop::create());
  session->wait_ = [&loop = *session->own_loop_](std::optional<MonoTime> deadline) -> Result<> {
    loop.wait(deadline);
    if (loop.take_signals().stop == 0) return {};
    return fail(
        caused_by(ErrorCause::interrupted, transient("interrupted", "run the command again")));
  };
  ConnectionOptions how;
  how.dsn = [conninfo]() -> Result<std::string> { return conninfo; };
  how.application_name = options.application_name;
  how.replication = options.replication;
  how.dsn_name = options.dsn_name;
  how.connect_timeout = options.connect_timeout;
  how.on_lock_wait = [self = session.get()](const LockWait& wait) {
    self->behind_autovacuum_ = wait.autovacuum;
    print_lock_wait(wait);
  };
  session->connection_ = std::make_unique<Connection>(*session->own_loop_, how);
  OUTRIDER_TRY(session->connect());
  return session;
}

SqlSession::SqlSession(EventLoop& loop, const ConnectionOptions& options, Wait wait)
    : wait_(std::move(wait)), connection_(std::make_unique<Connection>(loop, options)) {}

Result<> SqlSession::connect() {
  OUTRIDER_TRY(connection_->open(clock_.now()));
  return wait_until_idle();
}

Result<> SqlSession::send(const std::string& sql, std::chrono::milliseconds timeout) {
  if (connection_->state() != Connection::State::idle) {
    return fail(ErrorKind::transient, "the connection to PostgreSQL was lost",
                "run the command again");
  }
  return connection_->send(sql, clock_.now(), timeout);
}

Result<Answer> SqlSession::receive() {
  OUTRIDER_TRY(wait_until_idle());
  std::optional<Answer> answer = connection_->take_answer();
  if (!answer) {
    return fail(ErrorKind::transient, "the server gave no answer", "run the command again");
  }
  return std::move(*answer);
}

Result<QueryResult> SqlSession::query(const std::string& sql) {
  OUTRIDER_TRY(send(sql, kStatementTimeout));
  OUTRIDER_TRY(Answer answer, receive());
  if (answer.error) {
    Error error = classify_server_error("the statement was refused", *answer.error);
    if (error.code == kLockNotAvailable) {
      error.hint = "let that transaction finish, or end it, then run the command again";
    }
    return fail(std::move(error));
  }
  return std::move(answer.rows);
}

Result<> SqlSession::change_schema(const std::function<Result<>()>& work) {
  const MonoTime give_up = clock_.now().mono + kStatementTimeout;
  while (true) {
    connection_->set_lock_watch_delay(kBriefLockWatchDelay);
    Result<> done = try_change(work);
    connection_->set_lock_watch_delay(kLockWatchDelay);
    if (done) return done;
    // If this fails, the end of the session rolls back.
    const bool rolled_back = query("ROLLBACK").has_value();
    if (!rolled_back || !is_lock_conflict(done.error()) || clock_.now().mono >= give_up) {
      return done;
    }
    OUTRIDER_TRY(pause(kLockRetryPause));
  }
}

// The server cancels an autovacuum only for a statement that has waited for deadlock_timeout.
Result<> SqlSession::try_change(const std::function<Result<>()>& work) {
  OUTRIDER_TRY(query(fmt::format(
      "BEGIN ISOLATION LEVEL READ COMMITTED; "
      "SET LOCAL idle_in_transaction_session_timeout = '60s'; "
      "SELECT set_config('lock_timeout', ({} + {})::text, true) FROM pg_settings "
      "WHERE name = 'deadlock_timeout'",
      kBriefLockWait.count(), behind_autovacuum_ ? "setting::integer" : "0")));
  OUTRIDER_TRY(work());
  OUTRIDER_TRY(query("COMMIT"));
  return {};
}

Result<> SqlSession::wait_until_idle() {
  std::optional<ShownWait> shown;
  if (own_loop_) shown.emplace(kWaitingForServer);
  while (connection_->state() != Connection::State::idle) {
    OUTRIDER_TRY(turn(connection_->deadline()));
  }
  return {};
}

Result<> SqlSession::pause(std::chrono::milliseconds time) {
  std::optional<ShownWait> shown;
  if (own_loop_) shown.emplace(kWaitingForServer);
  const MonoTime end = clock_.now().mono + time;
  while (clock_.now().mono < end) {
    OUTRIDER_TRY(turn(end));
  }
  return {};
}

Result<> SqlSession::turn(std::optional<MonoTime> deadline) {
  OUTRIDER_TRY(wait_(deadline));
  return connection_->drive(clock_.now());
}

}  // namespace outrider
