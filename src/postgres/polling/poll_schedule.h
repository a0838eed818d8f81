// PollSchedule decides when to poll an outbox table next, based on the results of earlier polls.
//
// A "check" (PollingSql::look) is a cheap query for whether rows are pending; a "take"
// (PollingSql::take) locks a batch of them. The class does no I/O: PollingSource reports each query
// and its result.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {

class PollSchedule {
 public:
  /// How long polling pauses after a batch is unlocked without being published, or while the
  /// pipeline switches from polling to WAL mode.
  static constexpr std::chrono::milliseconds kLongPause{1'000};

  struct Taken {
    PollingGate gate;
    bool found = false;  ///< True if the poll found a row, even one locked by another session.
    bool full = false;
    std::size_t rows = 0;
    bool held = false;  ///< True if the poll has locked rows to publish.
    std::vector<std::string> blocked = {};
  };

  PollSchedule(std::chrono::milliseconds interval, std::uint64_t seed);

  void expect_rows() { expects_rows_ = true; }
  bool expects_rows() const { return expects_rows_; }
  /// Schedules an immediate check for pending rows.
  void check_at_once() {
    expects_rows_ = false;
    wake_at_ = MonoTime{};
  }
  void pause(Now now, std::chrono::milliseconds delay);
  /// Schedules a poll for a rejected row that may be retried after `delay`.
  void retry_in(Now now, std::chrono::milliseconds delay);
  void on_check_sent(Now now);
  void on_checked(const PollingLook& check, Now now);
  /// `is_brisk`: the sink takes a backlog as fast as the server can give it.
  void on_take_sent(Now now, bool is_brisk = false);
  void on_taken(const Taken& taken, Now now);

  /// Records that the table has unprocessed rows.
  void note_rows_left() { rows_left_ = true; }
  bool has_refused() const {
    return refused_since_check_ || next_retry_ || (check_ && check_->dead > 0);
  }
  /// Returns whether the table is known to have unpublished rows.
  bool has_rows_left() const { return rows_left_ || has_refused(); }

  MonoTime due_at() const { return expects_rows_ ? MonoTime{} : wake_at_; }
  /// Returns whether the next poll may lock a batch without first querying whether any rows are
  /// pending. It may if rows are expected and that query ran recently.
  bool may_take(Now now) const;
  std::uint32_t lanes_max() const { return backlog_ ? kLanesOfOne : kLanes; }
  /// Whether the take that is being sent locks every lane, which spares the server a search for the
  /// rows of a few.
  bool sweeps() const { return sweeps_ > 0; }
  /// Returns the keys that the next batch skips, since another session has locked a row of each.
  const std::vector<std::string>& blocked() const { return blocked_; }

  const std::optional<PollingLook>& last_check() const { return check_; }
  MonoTime checked_at() const { return checked_at_; }
  MonoTime empty_at() const { return empty_at_; }
  bool caught_up() const { return empty_at_ != MonoTime{} && empty_at_ == sent_at_; }

 private:
  void on_empty(Now now);

  std::chrono::milliseconds interval_;
  /// Delays polls while other relays have locked all lanes (groups of keys) that have rows.
  Backoff contention_;
  bool expects_rows_ = false;
  bool rows_left_ = false;
  /// A take skips rejected rows that are not due, so only a check can tell that they are gone.
  bool refused_since_check_ = false;
  bool backlog_ = false;     ///< True if the last batch was full, so more rows probably wait.
  int sweeps_ = 0;           ///< In a row.
  MonoTime shared_until_{};  ///< Another relay has held lanes lately.
  std::vector<std::string> blocked_;
  /// When a key was last added to `blocked_`, the keys skipped because of other sessions' row
  /// locks.
  MonoTime blocked_at_{};
  MonoTime wake_at_{};
  std::optional<MonoTime> next_retry_;  ///< When the next retry of a rejected row is due.
  std::optional<PollingLook> check_;
  MonoTime checked_at_{};
  MonoTime sent_at_{};
  MonoTime empty_at_{};
};

}  // namespace outrider
