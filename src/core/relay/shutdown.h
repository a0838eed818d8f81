// Shutdown tracks whether the relay is stopping, why, and how long each shutdown step may take.
//
// Thread: loop. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/result.h"

namespace outrider {

class Shutdown {
 public:
  explicit Shutdown(std::chrono::milliseconds timeout) : timeout_(timeout) {}

  /// Sets the shutdown timeout. A shutdown that has already begun keeps its deadline.
  void set_timeout(std::chrono::milliseconds timeout) { timeout_ = timeout; }

  void begin(MonoTime now) {
    if (!deadline_) {
      began_ = now;
      deadline_ = now + timeout_;
    }
  }
  /// Begins the shutdown at the owner's request, which no other wait may outlast.
  void request(MonoTime now) {
    requested_ = true;
    begin(now);
  }
  /// Begins the shutdown. Only the first error is kept.
  void fail(Error error, MonoTime now) {
    if (!error_) {
      error_ = std::move(error);
    }
    begin(now);
  }
  /// Skips the wait for acknowledgements, when none can arrive any more.
  void skip_drain() { drains_ = false; }
  void set_confirmed_all(bool confirmed) { confirmed_all_ = confirmed; }

  bool begun() const { return deadline_.has_value(); }
  bool requested() const { return requested_; }
  Error* amend_error() { return error_ ? &*error_ : nullptr; }
  const std::optional<Error>& error() const { return error_; }
  bool drains() const { return drains_; }
  bool confirmed_all() const { return confirmed_all_; }
  std::optional<MonoTime> deadline() const { return deadline_; }

  bool timed_out(MonoTime now) const { return deadline_ && now >= *deadline_; }
  /// True if the shutdown has waited too long for the broker to commit the records of fully read
  /// PostgreSQL transactions.
  bool commits_timed_out(MonoTime now) const { return now >= began_ + kCommitTimeout; }
  /// True if a row's topic has had its last chance, when the row is next tried at that time.
  bool is_late_for_topic(MonoTime attempt) const { return attempt >= topic_deadline(); }
  MonoTime topic_deadline() const { return began_ + kTopicTimeout; }
  /// Whether the wait for the final checkpoint has timed out. The first call starts the timer.
  bool checkpoint_timed_out(MonoTime now) {
    checkpoint_deadline_ = checkpoint_deadline_.value_or(now + kCheckpointTimeout);
    return now >= *checkpoint_deadline_;
  }
  /// The same for the last receipts.
  bool receipts_timed_out(MonoTime now) {
    receipts_deadline_ = receipts_deadline_.value_or(now + kCheckpointTimeout);
    return now >= *receipts_deadline_;
  }

 private:
  static constexpr std::chrono::milliseconds kCommitTimeout{1'000};
  static constexpr std::chrono::milliseconds kTopicTimeout{2'000};
  static constexpr std::chrono::milliseconds kCheckpointTimeout{2'000};

  std::chrono::milliseconds timeout_;
  MonoTime began_{};
  std::optional<MonoTime> deadline_;
  std::optional<MonoTime> checkpoint_deadline_;
  std::optional<MonoTime> receipts_deadline_;
  std::optional<Error> error_;
  bool requested_ = false;
  bool drains_ = true;
  bool confirmed_all_ = false;
};

}  // namespace outrider
