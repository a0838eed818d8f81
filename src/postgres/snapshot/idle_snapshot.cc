#include "postgres/snapshot/idle_snapshot.h"

#include <fmt/core.h>

#include <chrono>
#include <string>

#include "postgres/client/lock_watch.h"

namespace outrider {
namespace {

/// A snapshot that is read at full speed sends no further statement.
constexpr std::chrono::milliseconds kIdleAfter{100};
constexpr std::chrono::seconds kIdleQuestionInterval{1};
constexpr std::chrono::minutes kIdleStatementTimeout{5};

}  // namespace

Result<> IdleSnapshot::drive(Now now) {
  if (!due_) due_ = now.mono + kIdleAfter;
  if (now.mono < deadline().value_or(MonoTime::max())) return {};
  has_sent_ = true;
  if (kind_ == SnapshotKind::first) {
    return sql_.submit("SET LOCAL idle_in_transaction_session_timeout = 0", now,
                       kIdleStatementTimeout, {});
  }
  due_ = now.mono + kIdleQuestionInterval;
  const std::string question =
      fmt::format("{}; SELECT 1 WHERE {}", kUnlock, blocks_others_sql(Held::snapshot));
  return sql_.submit(question, now, kIdleStatementTimeout, [this](const Answer& answer, Now) {
    is_in_the_way_ = !answer.error && !answer.rows.rows.empty();
    return Result<>();
  });
}

Result<> IdleSnapshot::resume(Now now, const SqlRunner::OnIdle& read) {
  if (!has_sent_) {
    reset();
    return read(now);
  }
  sql_.when_idle([this, read](Now at) {
    reset();
    return sql_.submit(kUnlock, at, kIdleStatementTimeout,
                       [read](const Answer&, Now later) { return read(later); });
  });
  return sql_.dispatch(now);
}

void IdleSnapshot::reset() {
  due_.reset();
  has_sent_ = is_in_the_way_ = false;
}

std::optional<MonoTime> IdleSnapshot::deadline() const {
  return sql_.idle() && !has_lifted_timeout() ? due_ : std::nullopt;
}

}  // namespace outrider
