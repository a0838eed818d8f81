// SqlRunner runs SQL asynchronously on one connection, and passes each result to a callback.
//
// poll() does the I/O and returns connection errors; dispatch() runs the callbacks and returns
// their errors. One statement is in flight at a time. A connection error closes the connection and
// discards the callbacks. The runner never resends the statement: it may have taken effect, and
// only the owner knows whether a retry is safe. A callback may submit, cancel, close or fail (which
// leaves the connection open), but must not destroy the runner. It runs on the event loop thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "postgres/client/connection.h"

namespace outrider {

/// A factory for unopened connections. Tests inject a factory that connects to a fake server.
using Connector = std::function<std::unique_ptr<SqlConnection>(EventLoop&, ConnectionOptions)>;

std::unique_ptr<SqlConnection> libpq_connector(EventLoop& loop, ConnectionOptions options);

class SqlRunner {
 public:
  /// A statement timeout, which closes the connection when it expires. Zero disables it.
  using Timeout = std::chrono::milliseconds;
  using OnAnswer = std::function<Result<>(Answer, Now)>;
  using OnIdle = std::function<Result<>(Now)>;

  explicit SqlRunner(std::unique_ptr<SqlConnection> connection,
                     const std::optional<Backoff>& backoff = std::nullopt);
  /// Borrows a connection that its owner will later use for COPY. The owner must outlive the
  /// runner, and may close the connection.
  explicit SqlRunner(SqlConnection& connection) : connection_(connection) {}

  /// Starts connecting now, ignoring the reconnect backoff. Requires closed().
  Result<> open(Now now, OnIdle on_connected = {});
  /// Performs the connection's I/O. If the connection is closed and a retry is due, opens it first.
  Result<> poll(Now now, OnIdle on_connected = {});
  /// Runs the callbacks of the statement or connection attempt that poll() has completed.
  Result<> dispatch(Now now);
  /// Calls poll() and dispatch(), for an owner that treats their errors alike.
  Result<> drive(Now now, OnIdle on_connected = {});

  /// Sends a statement; requires idle(). `then`, which may be empty, gets the rows or the server's
  /// error. Only connection errors are returned here.
  Result<> submit(const std::string& sql, Now now, Timeout timeout, OnAnswer then);
  /// Sends a statement with binary parameters and results. The parameters need not outlive the
  /// call.
  Result<> submit(const std::string& sql, const std::vector<SqlParameter>& parameters, Now now,
                  Timeout timeout, OnAnswer then);
  /// Like submit(), but the server rejects multiple statements. Use it for user-supplied SQL.
  Result<> submit_single(const std::string& sql, Now now, Timeout timeout, OnAnswer then);
  /// Makes dispatch() call `then` once the connection is idle, replacing any earlier such callback.
  void when_idle(OnIdle then) { on_idle_ = std::move(then); }

  /// Discards pending callbacks. A statement in flight still runs, but its result is ignored.
  void cancel();
  /// Discards pending callbacks and disconnects.
  void close();

  /// Delays the next connection attempt by the backoff given at construction.
  void back_off(Now now);
  void reset_backoff();
  void retry_at(MonoTime at) { retry_at_ = at; }
  MonoTime retry_at() const { return retry_at_; }

  bool closed() const { return connection_.state() == SqlConnection::State::closed; }
  /// Whether the runner is connected and has dispatched every result.
  bool idle() const { return connection_.state() == SqlConnection::State::idle && !in_flight_; }
  bool in_flight() const { return in_flight_ && !closed(); }
  /// Returns when to drive the runner next: the retry time while closed, nullopt if nothing is
  /// pending.
  std::optional<MonoTime> deadline() const;

  /// Exposes the connection for notifications, pausing and session state. Use submit() for SQL.
  SqlConnection& connection() { return connection_; }
  const SqlConnection& connection() const { return connection_; }

 private:
  void expect_answer(OnAnswer then);
  Result<> close_on_error(Result<> result);

  std::unique_ptr<SqlConnection> owned_;
  SqlConnection& connection_;
  std::optional<Backoff> backoff_;
  MonoTime retry_at_{};
  bool in_flight_ = false;
  OnAnswer on_answer_;
  OnIdle on_idle_;
};

}  // namespace outrider
