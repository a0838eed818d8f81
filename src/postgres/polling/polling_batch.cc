// PollingSource: batches, from the look for rows to the marks on them.
#include <algorithm>
#include <utility>

#include "postgres/polling/polling_source.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// After rows were given back, or while somebody changes over to the log.
constexpr milliseconds kPause{1'000};
/// So many keys with a row that others have locked are looked past, each for about kPause.
constexpr std::size_t kHeldUpMax = 20'000;
/// The figures about refused rows are not older than this.
constexpr std::chrono::seconds kLookEvery{10};

/// Drawn from the upper half, so that rows that failed together do not come back together.
milliseconds retry_pause(const DeadLetterConfig& letters, std::int64_t refusals,
                         std::mt19937_64& random) {
  const std::int64_t pause = retry_delay(letters, refusals).count();
  return milliseconds(std::uniform_int_distribution<std::int64_t>(pause / 2, pause)(random));
}

}  // namespace

Result<> PollingSource::on_idle(Now now) {
  if (finishing_ || !reading_ || !started_ || (!work_ && now.mono < wake_at_)) {
    return {};
  }
  if (work_ && now.mono < looked_at_ + kLookEvery && !look_.by_log) {
    return take("", now);
  }
  asked_at_ = now.mono;
  return send(sql_->look(), &PollingSource::on_looked, now);
}

Result<> PollingSource::on_looked(QueryResult& rows, Now now) {
  const bool stood_by = look_.by_log;
  look_ = take_look(rows);
  seen_ = look_;
  looked_at_ = now.mono;
  if (look_.by_log != stood_by) {
    note(LogLevel::info,
         look_.by_log ? "slot \"" + source_.slot +
                            "\" exists, so the log is relayed: this relay waits until it is gone"
                      : "slot \"" + source_.slot + "\" is gone: polling goes on");
  }
  next_retry_.reset();
  if (look_.next_retry) {
    next_retry_ = now.mono + std::max(*look_.next_retry, milliseconds(1));
  }
  work_ = look_.work && !look_.by_log;
  if (!work_) {
    empty_at_ = look_.by_log ? empty_at_ : asked_at_;
    rest(now, milliseconds(source_.polling.interval_ms));
  }
  return {};
}

void PollingSource::rest(Now now, milliseconds pause) {
  work_ = false;
  wake_at_ = now.mono + pause;
  if (next_retry_ && *next_retry_ > now.mono) {
    wake_at_ = std::min(wake_at_, *next_retry_);
  } else if (next_retry_) {
    next_retry_.reset();  // Its pause ended meanwhile: look again.
    wake_at_ = now.mono;
  }
}

/// `before`: what ends the last batch, in the same message to the server.
Result<> PollingSource::take(const std::string& before, Now now) {
  asked_at_ = now.mono;
  work_ = false;
  if (now.mono >= held_up_at_ + kPause) {
    held_up_.clear();
  }
  return send(before + begin_ +
                  sql_->take(static_cast<std::uint32_t>(random_() % kLanes),
                             backlog_ ? kLanesOfOne : kLanes, held_up_),
              &PollingSource::on_taken, now);
}

Result<> PollingSource::on_taken(QueryResult& rows, Now now) {
  const PollingGate gate = take_gate(rows.text(0, kPolledState));
  const bool found = rows.value(0, kPolledFound).has_value();
  backlog_ = found && rows.rows.size() >= static_cast<std::size_t>(source_.polling.batch_rows_max);
  const bool in_order = source_.polling.ordering == PollingOrder::per_key;
  for (const std::string& queue : batch_.load(std::move(rows), in_order, now)) {
    if (held_up_.size() < kHeldUpMax) {
      held_up_at_ = now.mono;
      held_up_.push_back(queue);
    }
  }
  if (batch_.held()) {
    crowd_.reset();
    work_ = true;  // There may be more behind them.
    return {};
  }
  const bool notified = work_;
  if (gate.paused || gate.by_log) {
    rest(now, kPause);
    looked_at_ = MonoTime{};  // So that it is looked for why.
  } else if (found && held_up_.size() < kHeldUpMax) {
    work_ = true;  // Without the keys that are held up.
  } else if (gate.missed > 0 || !held_up_.empty()) {
    held_up_.clear();
    rest(now, crowd_.next());  // Others hold what there is.
  } else {
    empty_at_ = asked_at_;
    rest(now, milliseconds(source_.polling.interval_ms));
    work_ = notified;
  }
  return send("ROLLBACK", nullptr, now);
}

Result<> PollingSource::on_holding(Now now) {
  if (give_back_) {
    return {};
  }
  if (batch_.all_flushed() || finishing_) {
    return release(now);
  }
  if (now.mono < batch_.loaded_at() + hold_max_) {
    return {};
  }
  give_back_ = true;
  return fail(ErrorKind::transient,
              "Kafka has not acknowledged " + std::to_string(batch_.size()) + " rows within " +
                  std::to_string(hold_max_.count()) + " ms: they are given back to the table",
              "they are tried again; see what Kafka says, or raise source.polling.hold_max_ms",
              "HELD_TOO_LONG");
}

Result<> PollingSource::release(Now now) {
  const auto delay_after = [&](std::int64_t refusals) {
    const milliseconds pause = retry_pause(letters_, refusals, random_);
    const bool known = next_retry_ && *next_retry_ > now.mono;
    next_retry_ = std::min(known ? *next_retry_ : MonoTime::max(), now.mono + pause);
    return pause;
  };
  const std::string end = batch_.marks(*sql_, delay_after) + "COMMIT";
  forget_batch();
  if (std::exchange(gave_back_, false)) {
    rest(now, kPause);
  }
  const bool goes_on =
      work_ && reading_ && !finishing_ && started_ && now.mono < looked_at_ + kLookEvery;
  return goes_on ? take(end + "; ", now) : send(end, nullptr, now);
}

}  // namespace outrider
