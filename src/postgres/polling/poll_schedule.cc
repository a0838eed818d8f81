#include "postgres/polling/poll_schedule.h"

#include <algorithm>

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// The backoff before a relay retries lanes (groups of keys) that other relays have locked.
constexpr milliseconds kContentionFirst{4};
constexpr milliseconds kContentionMax{500};
/// The most keys that a poll skips because another session has locked one of their rows. The list
/// of skipped keys is cleared kLongPause after its last addition.
constexpr std::size_t kBlockedMax = 20'000;
/// The statistics on rejected rows are refreshed at least this often.
constexpr std::chrono::seconds kCheckEvery{10};
/// After so many takes of all lanes one leaves some free, so that other relays can join in.
constexpr int kSweepsMax = 15;
constexpr std::chrono::seconds kSharedFor{5};

}  // namespace

PollSchedule::PollSchedule(milliseconds interval, std::uint64_t seed)
    : interval_(interval), contention_(kContentionFirst, kContentionMax, seed) {}

bool PollSchedule::may_take(Now now) const {
  return expects_rows_ && now.mono < checked_at_ + kCheckEvery;
}

// Only a check clears the time of a retry. The row falls due a little later on the server, so a
// take at that time can miss it.
void PollSchedule::pause(Now now, milliseconds delay) {
  expects_rows_ = false;
  wake_at_ = std::clamp(next_retry_.value_or(MonoTime::max()), now.mono, now.mono + delay);
}

void PollSchedule::retry_in(Now now, milliseconds delay) {
  refused_since_check_ = true;
  next_retry_ = std::min(next_retry_.value_or(MonoTime::max()), now.mono + delay);
}

void PollSchedule::on_check_sent(Now now) {
  sent_at_ = now.mono;
  check_at_once();  // The check stays due if the server refuses it.
}

// A NOTIFY that came while the query ran may be for a row that its snapshot did not see.
void PollSchedule::on_empty(Now now) {
  const bool notified = expects_rows_;
  empty_at_ = sent_at_;
  rows_left_ = false;
  pause(now, interval_);
  expects_rows_ = notified;
}

void PollSchedule::on_checked(const PollingLook& check, Now now) {
  check_ = check;
  refused_since_check_ = false;
  rows_left_ = check.work && !check.by_log;
  checked_at_ = now.mono;
  next_retry_.reset();
  if (check.next_retry) {
    next_retry_ = now.mono + std::max(*check.next_retry, milliseconds(1));
  }
  if (check.by_log) {
    pause(now, interval_);
  } else if (check.work) {
    expects_rows_ = true;
  } else {
    on_empty(now);
  }
}

void PollSchedule::on_take_sent(Now now, bool is_brisk) {
  sweeps_ = is_brisk && now.mono >= shared_until_ && sweeps_ < kSweepsMax ? sweeps_ + 1 : 0;
  sent_at_ = now.mono;
  expects_rows_ = false;
  if (now.mono >= blocked_at_ + kLongPause) {
    blocked_.clear();
  }
}

void PollSchedule::on_taken(const Taken& taken, Now now) {
  if (taken.found) rows_left_ = taken.gate.missed == 0 && taken.gate.seen > taken.rows;
  if (taken.gate.missed > 0) shared_until_ = now.mono + kSharedFor;
  backlog_ = taken.found && taken.full;
  for (const std::string& queue : taken.blocked) {
    if (blocked_.size() < kBlockedMax) {
      blocked_at_ = now.mono;
      blocked_.push_back(queue);
    }
  }
  if (taken.gate.changed) {
    expects_rows_ = true;  // The table was altered: poll again once its columns are reread.
  } else if (taken.held) {
    contention_.reset();
    expects_rows_ = true;  // More rows may follow this batch.
  } else if (taken.gate.paused || taken.gate.by_log) {
    pause(now, kLongPause);
    checked_at_ = MonoTime{};  // Force the status query, to learn why polling is suspended.
  } else if (taken.found && blocked_.size() < kBlockedMax) {
    expects_rows_ = true;  // Poll again, skipping the keys that other sessions have locked.
  } else if (taken.gate.missed > 0 || !blocked_.empty()) {
    blocked_.clear();
    pause(now, contention_.next());  // Back off, since other sessions have locked all pending rows.
  } else {
    on_empty(now);
  }
}

}  // namespace outrider
