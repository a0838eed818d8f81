#include "postgres/client/sql_runner.h"

#include <utility>

#include "base/check.h"

namespace outrider {

std::unique_ptr<SqlConnection> libpq_connector(EventLoop& loop, ConnectionOptions options) {
  return std::make_unique<Connection>(loop, std::move(options));
}

SqlRunner::SqlRunner(std::unique_ptr<SqlConnection> connection,
                     const std::optional<Backoff>& backoff)
    : owned_(std::move(connection)), connection_(*owned_), backoff_(backoff) {}

Result<> SqlRunner::open(Now now, OnIdle on_connected) {
  OUTRIDER_CHECK(closed(), "a runner is opened when closed");
  // Clear stale callbacks: the owner of a borrowed connection may have closed it mid-statement.
  close();
  on_idle_ = std::move(on_connected);
  return close_on_error(connection_.open(now));
}

Result<> SqlRunner::poll(Now now, OnIdle on_connected) {
  if (closed() && now.mono >= retry_at_) {
    OUTRIDER_TRY(open(now, std::move(on_connected)));
  }
  return close_on_error(connection_.drive(now));
}

// Each callback is moved to a local before it runs, because it may replace or cancel itself.
Result<> SqlRunner::dispatch(Now now) {
  if (std::optional<Answer> answer = connection_.take_answer()) {
    in_flight_ = false;
    if (const OnAnswer then = std::exchange(on_answer_, nullptr)) {
      OUTRIDER_TRY(then(std::move(*answer), now));
    }
  }
  while (on_idle_ && idle()) {
    const OnIdle then = std::exchange(on_idle_, nullptr);
    OUTRIDER_TRY(then(now));
  }
  return {};
}

Result<> SqlRunner::drive(Now now, OnIdle on_connected) {
  OUTRIDER_TRY(poll(now, std::move(on_connected)));
  return dispatch(now);
}

Result<> SqlRunner::submit(const std::string& sql, Now now, Timeout timeout, OnAnswer then) {
  expect_answer(std::move(then));
  return close_on_error(connection_.send(sql, now, timeout));
}

Result<> SqlRunner::submit(const std::string& sql, const std::vector<SqlParameter>& parameters,
                           Now now, Timeout timeout, OnAnswer then) {
  expect_answer(std::move(then));
  return close_on_error(connection_.send(sql, parameters, now, timeout));
}

Result<> SqlRunner::submit_single(const std::string& sql, Now now, Timeout timeout, OnAnswer then) {
  expect_answer(std::move(then));
  return close_on_error(connection_.send_single(sql, now, timeout));
}

void SqlRunner::expect_answer(OnAnswer then) {
  OUTRIDER_CHECK(idle(), "one statement at a time");
  in_flight_ = true;
  on_answer_ = std::move(then);
}

Result<> SqlRunner::close_on_error(Result<> result) {
  if (!result) {
    close();
  }
  return result;
}

void SqlRunner::cancel() {
  on_answer_ = nullptr;
  on_idle_ = nullptr;
}

void SqlRunner::close() {
  cancel();
  in_flight_ = false;
  connection_.close();
}

void SqlRunner::back_off(Now now) {
  OUTRIDER_CHECK(backoff_.has_value(), "the runner was given a backoff");
  retry_at_ = now.mono + backoff_->next();
}

void SqlRunner::reset_backoff() {
  if (backoff_) {
    backoff_->reset();
  }
}

std::optional<MonoTime> SqlRunner::deadline() const {
  if (closed()) {
    return retry_at_;
  }
  const bool undispatched =
      connection_.state() == SqlConnection::State::idle && (in_flight_ || on_idle_);
  return undispatched ? MonoTime{} : connection_.deadline();
}

}  // namespace outrider
