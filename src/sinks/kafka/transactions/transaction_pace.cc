#include "sinks/kafka/transactions/transaction_pace.h"

#include <algorithm>

namespace outrider {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr milliseconds kDenseTransaction{100};
/// A stream with less time than this between its records is dense.
constexpr microseconds kThinGap{400};
constexpr std::int64_t kDenseRecordsLeast = 100;
constexpr microseconds kShortestPause{100};
constexpr int kBacklogEndings = 6;
/// A backlog that has neither sent a record nor had one acknowledged for so long is over.
constexpr milliseconds kBacklogOver{150};

}  // namespace

void TransactionPace::committed(std::int64_t records, MonoTime ending_at, MonoTime now) {
  was_dense_ = records >= kDenseRecordsLeast && committed_at_ + records * kThinGap > ending_at;
  ending_took_ = now - ending_at;
  committed_at_ = now;
}

MonoTime TransactionPace::latest(MonoTime begun) const {
  if (fixed_.count() != kAutomatic) return begun + fixed_;
  const MonoTime usual = begun + std::min(kDenseTransaction, longest_);
  if (!backlog_) return usual;
  const auto stretched = std::min<MonoTime::duration>(kBacklogEndings * ending_took_, longest_ / 2);
  return std::max(usual, std::min(begun + stretched, active_at_ + kBacklogOver));
}

MonoTime TransactionPace::due(MonoTime begun, std::int64_t records) const {
  // A backlog's first few rows after a commit would look like a thin stream.
  if (fixed_.count() != kAutomatic || (backlog_ && was_dense_)) return latest(begun);
  const MonoTime quiet =
      std::max(produced_at_ + kShortestPause, committed_at_ + records * kThinGap);
  return std::min(quiet, latest(begun));
}

bool TransactionPace::over(MonoTime begun, std::int64_t records, MonoTime now) const {
  return now >= (produced_in_turn_ ? latest(begun) : due(begun, records));
}

}  // namespace outrider
