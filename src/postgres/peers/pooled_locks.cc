#include "postgres/peers/pooled_locks.h"

#include <functional>

#include "postgres/client/sqlstate.h"

namespace outrider {
namespace {

ConnectionOptions pooled_lock_options(const SourceConfig& source, const DsnProvider& dsn) {
  ConnectionOptions options =
      SideConnection::options_for(SideConnection::Purpose::control, source, dsn);
  options.application_name = "outrider_locks";
  options.hold_max = {};
  return options;
}

}  // namespace

PooledLocks::PooledLocks(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn,
                         const NoteSink& note)
    : connection_(loop, pooled_lock_options(source, dsn)), note_(note) {}

void PooledLocks::hold(const std::string& sql, Now now) {
  if (sql != wanted_) {
    release();
    wanted_ = sql;
  }
  if (wanted_.empty()) return;
  const Result<> driven = connection_.drive(now, std::bind_front(&PooledLocks::take, this));
  if (driven || !connection_.note_failure(driven.error(), now)) return;
  note_({LogLevel::warn,
         "cannot hold the locks that inform other relays of this one; no event is lost",
         {{"error", describe(driven.error())},
          {"hint",
           "the relay keeps trying; behind a pooler it needs one transaction that stays "
           "open, so set no idle_transaction_timeout there"}}});
}

// A pooler ends the session of a client that leaves within a transaction.
void PooledLocks::release() {
  connection_.close();
  wanted_.clear();
}

Result<> PooledLocks::take(Now now) {
  const auto on_answer = [this](const Answer& answer, Now) -> Result<> {
    if (answer.error) return fail(classify_server_error("cannot take the locks", *answer.error));
    connection_.reset_backoff();
    return {};
  };
  return connection_.send("BEGIN ISOLATION LEVEL READ COMMITTED; " + wanted_, now, on_answer);
}

}  // namespace outrider
