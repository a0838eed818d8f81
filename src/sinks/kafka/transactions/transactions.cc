#include "sinks/kafka/transactions/transactions.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "sinks/kafka/transactions/transaction_step.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Between two steps of a commit; each may block for kCommitMs, and every one is a small risk.
constexpr milliseconds kStepPause{50};
/// Between two looks at an open transaction whose reports do not come.
constexpr milliseconds kProbePause{100};
/// A position without records is written at most so often.
constexpr milliseconds kReserveInterval{1'000};
/// So long a commit may take before it is called trouble.
constexpr milliseconds kCommitPatience{2'000};

}  // namespace

void Transactions::reset() {
  plan_.clear();
  plan_.pace().lost();
  phase_ = Phase::idle;
  sequences_.clear();
  finished_.clear();
  trouble_.clear();
  wanted_ = Lsn{};
}

void Transactions::open(const ResumePoint& committed) {
  committed_ = committed;
  step_at_ = MonoTime::min();
}

bool Transactions::takes_records(MonoTime now) const {
  if (phase_ == Phase::idle) return true;
  return phase_ == Phase::filling && plan_.judge(now) == TransactionPlan::Verdict::go_on;
}

Result<> Transactions::begin(rd_kafka_t* client, MonoTime now) {
  if (phase_ != Phase::idle) return {};
  OUTRIDER_TRY(begin_transaction(client));
  phase_ = Phase::filling;
  begun_at_ = now;
  probe_at_ = now + kProbePause;
  return {};
}

// A topic that the broker does not let in makes no report, only a transaction to be aborted.
Result<> Transactions::probe(rd_kafka_t* client, bool waiting, MonoTime now) {
  if (!waiting || phase_ == Phase::idle || phase_ == Phase::committing || now < probe_at_) {
    return {};
  }
  probe_at_ = now + kProbePause;
  if (auto reason = abort_reason(client)) return fail(std::move(*reason));
  return {};
}

void Transactions::produced(std::uint64_t sequence, std::uint64_t bytes, StreamRate rate,
                            MonoTime now) {
  sequences_.push_back(sequence);
  plan_.produced(bytes, now);
  plan_.pace().produced(rate, now);
}

void Transactions::acknowledged(MonoTime now) {
  step_at_ = MonoTime::min();
  plan_.pace().acknowledged(now);
}

Result<std::optional<ResumePoint>> Transactions::due(MonoTime now) {
  plan_.pace().turn(now);
  switch (phase_) {
    case Phase::flushing:
    case Phase::committing:
      return std::nullopt;
    case Phase::ending:
      return point_;
    case Phase::idle:
    case Phase::filling:
      // One whose first record the client refused was begun, and has none.
      if (plan_.empty()) {
        if (!reserve_due(now)) return std::nullopt;
        point_ = position_moved() ? reserve_point() : committed_;
        reserved_at_ = now;
        break;
      }
      switch (plan_.judge(now)) {
        case TransactionPlan::Verdict::go_on:
          return std::nullopt;
        case TransactionPlan::Verdict::too_large:
          return fail(too_large(now));
        case TransactionPlan::Verdict::commit:
        case TransactionPlan::Verdict::split:
          point_ = plan_.point();
          break;
      }
      break;
  }
  ending_at_ = now;
  // An idle one is begun by the caller first, and is then ending as well.
  if (phase_ == Phase::filling) phase_ = Phase::ending;
  return point_;
}

Result<> Transactions::commit(rd_kafka_t* client, bool waiting, MonoTime now) {
  if (phase_ == Phase::flushing && !waiting) phase_ = Phase::committing;
  if (phase_ != Phase::committing || now < step_at_) return {};
  OUTRIDER_TRY(const bool done, commit_step(client, trouble_));
  step_at_ = now + kStepPause;
  if (done) finish(now);
  return {};
}

void Transactions::finish(MonoTime now) {
  if (!plan_.empty()) plan_.pace().committed(ending_at_, now);
  finished_.insert(finished_.end(), sequences_.begin(), sequences_.end());
  sequences_.clear();
  committed_ = point_;
  catalog_.committed = catalog_.written;
  plan_.clear();
  trouble_.clear();
  phase_ = Phase::idle;
  step_at_ = MonoTime::min();
}

std::optional<std::uint64_t> Transactions::take_finished() {
  if (finished_.empty()) return std::nullopt;
  const std::uint64_t sequence = finished_.front();
  finished_.pop_front();
  return sequence;
}

bool Transactions::reserve_due(MonoTime now) const {
  return wants_position() && (!reserved_at_ || now - *reserved_at_ >= kReserveInterval);
}

bool Transactions::wants_position() const {
  return position_moved() || (wanted_.is_valid() && catalog_waits());
}

// A snapshot ends at the LSN that all its checkpoints have, so its end is a change of its own.
bool Transactions::position_moved() const {
  return wanted_ > committed_.lsn || (wanted_ == committed_.lsn && snapshot_end_waits());
}

// Rows of a split transaction that are in stay known until its end is passed.
ResumePoint Transactions::reserve_point() const {
  ResumePoint point = ResumePoint{wanted_, Lsn{}, 0, 0, snapshot_}.with_retried_of(committed_);
  point.history = history_;
  if (committed_.partial_rows > 0 && wanted_ <= committed_.partial_commit_lsn) {
    point.partial_commit_lsn = committed_.partial_commit_lsn;
    point.partial_rows = committed_.partial_rows;
    point.partial_digest = committed_.partial_digest;
    point.history = committed_.history;
  }
  return point;
}

Error Transactions::too_large(MonoTime now) const {
  const std::string option = std::string("delivery.") + plan_.passed_limit(now);
  return never_retried(
      {ErrorKind::configuration,
       "a PostgreSQL transaction passes " + option + " and may not be split",
       "raise " + option + ", or set delivery.on_large_transaction: split" +
           (option.ends_with("_ms")
                ? "; waiting time counts too, so first fix any outage that the log shows"
                : ""),
       "TRANSACTION_TOO_LARGE"});
}

std::string Transactions::trouble(MonoTime now) const {
  const bool ending = phase_ == Phase::flushing || phase_ == Phase::committing;
  if (!ending || now - ending_at_ < kCommitPatience) return {};
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now - ending_at_).count();
  return "a Kafka transaction is not committed after " + std::to_string(seconds) + " s" +
         (trouble_.empty() ? "" : ": " + trouble_);
}

std::optional<MonoTime> Transactions::deadline(bool waiting) const {
  switch (phase_) {
    case Phase::committing:
      return step_at_;
    case Phase::flushing:
      return waiting ? probe_at_ : MonoTime::min();
    case Phase::ending:
      return MonoTime::min();
    case Phase::filling: {
      if (plan_.empty()) break;
      const std::optional<MonoTime> due = plan_.deadline();
      if (!waiting) return due;
      return due ? std::min(*due, probe_at_) : probe_at_;
    }
    case Phase::idle:
      break;
  }
  if (!wants_position()) return std::nullopt;
  return reserved_at_ ? *reserved_at_ + kReserveInterval : MonoTime::min();
}

}  // namespace outrider
