#include "sinks/kafka/transactions/transaction_pace.h"

#include <algorithm>

namespace outrider {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using stream_rate::kDenseCommitInterval;

constexpr microseconds kShortestPause{100};
/// A transaction stays open for at least the previous commit's duration divided by this number, so
/// that it includes the events that queued up during that commit.
constexpr int kCatchUpsInEnding = 16;
/// A dense stream is committed this often if a commit takes no longer. After a slower commit, the
/// broker gets a rest as long as the excess.
constexpr milliseconds kCheapEnding{20};
constexpr int kBacklogEndings = 6;
/// After this long without a record being sent or acknowledged, the relay is assumed to have caught
/// up with its backlog, and stops extending the open transaction.
constexpr milliseconds kBacklogOver{150};

}  // namespace

void TransactionPace::committed(MonoTime ending_at, MonoTime now) {
  ending_at_ = ending_at;
  ending_took_ = now - ending_at;
}

MonoTime TransactionPace::latest(MonoTime begun) const {
  if (fixed_.count() != kAutomatic) return begun + fixed_;
  const MonoTime usual = begun + std::min(kDenseCommitInterval, longest_);
  if (rate_ == StreamRate::thin) return usual;
  if (rate_ == StreamRate::dense) {
    return std::max(usual, begun + std::min<MonoTime::duration>(ending_took_, longest_) / 2);
  }
  const auto stretched = std::min<MonoTime::duration>(kBacklogEndings * ending_took_, longest_ / 2);
  return std::max(usual, std::min(begun + stretched, active_at_ + kBacklogOver));
}

MonoTime TransactionPace::due(MonoTime begun) const {
  if (fixed_.count() != kAutomatic || rate_ == StreamRate::backlog) return latest(begun);
  MonoTime quiet = std::max(
      produced_at_ + kShortestPause,
      begun + std::min<MonoTime::duration>(ending_took_ / kCatchUpsInEnding, kDenseCommitInterval));
  if (rate_ == StreamRate::dense) {
    const MonoTime::duration excess = ending_took_ - kCheapEnding;
    const MonoTime::duration interval =
        std::clamp<MonoTime::duration>(ending_took_ + excess, kCheapEnding, kDenseCommitInterval);
    quiet = std::max(quiet, ending_at_ + interval);
  }
  return std::min(quiet, latest(begun));
}

bool TransactionPace::over(MonoTime begun, MonoTime now) const {
  return now >= (produced_in_turn_ ? latest(begun) : due(begun));
}

}  // namespace outrider
