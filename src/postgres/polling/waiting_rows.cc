#include "postgres/polling/waiting_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace outrider {

WaitingRows::WaitingRows(EventLoop& loop, PollingSource& source, const Connector& connector)
    : source_(source), runner_(loop, source.options(), connector) {}

void WaitingRows::drive(Now now) {
  if (!source_.knows_tables() || source_.knows_none_waits()) {
    if (std::exchange(due_at_, std::nullopt)) runner_.close();
    count_ = 0;
    counting_ = false;
    return;
  }
  // Delay the first count of pending rows, since most backlogs drain before it is due.
  if (!due_at_) due_at_ = now.mono + kEvery / 2;
  if (!counting_ && now.mono >= *due_at_) {
    counting_ = complete_ = true;
    sum_ = 0;
    spent_ = {};
    left_.clear();
    const bool looks = source_.is_reading() && !source_.stands_by();
    for (const auto& [name, table] : source_.tables().all()) {
      const bool is_empty = looks && table.stage == TableRotation::Table::Stage::quiet;
      if (!is_empty && !table.has_problem()) left_.push_back(name);
    }
  }
  if (!counting_ && runner_.closed()) return;
  Result<> driven = runner_.drive(now);
  if (driven && counting_ && runner_.idle()) driven = count_next(now);
  if (!driven) {
    runner_.close();
    complete_ = false;
    if (counting_) end_round(now);
  }
}

Result<> WaitingRows::count_next(Now now) {
  while (!left_.empty() && sum_ < kCap) {
    const QualifiedName name = std::move(left_.back());
    left_.pop_back();
    const TableRotation::Table* table = source_.tables().find(name);
    if (table == nullptr || !table->sql) continue;
    sent_at_ = now.mono;
    return runner_.send(
        fmt::format("SET LOCAL lock_timeout = 25; {}; {}", PollingSql::plan_settings(),
                    table->sql->count_waiting(kCap - sum_)),
        now, [this, name](const Answer& answer, Now at) -> Result<> {
          spent_ += at.mono - sent_at_;
          complete_ = complete_ && !answer.error;
          const auto rows = answer.error ? 0 : answer.rows.number(0, "waiting").value_or(0);
          sum_ += static_cast<std::uint64_t>(rows);
          if (rows > 0 && !source_.is_reading()) source_.note_rows_left(name);
          return {};
        });
  }
  end_round(now);
  return {};
}

void WaitingRows::end_round(Now now) {
  count_ = complete_ ? sum_ : std::max(count_, sum_);
  counting_ = false;
  due_at_ = now.mono + std::max<MonoTime::duration>(kEvery, kRestFactor * spent_);
}

std::optional<MonoTime> WaitingRows::deadline() const {
  if (!counting_) return due_at_;
  return runner_.idle() ? MonoTime{} : runner_.deadline();
}

}  // namespace outrider
