#include "sinks/kafka/batches/batch_pace.h"

#include <algorithm>

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// A stream is dense from 2,500 records a second on, counted over so many.
constexpr std::int64_t kDenseRecords = 500;
constexpr milliseconds kDenseWithin{200};
constexpr milliseconds kLiveGather{15};
constexpr milliseconds kLiveSilence{3};
/// For up to kFewPartitions; more need longer to fill their batches.
constexpr milliseconds kBacklogGather{50};
constexpr milliseconds kBacklogGatherMax{1'500};
constexpr std::int64_t kFewPartitions = 16;
/// Or each acknowledgement would be followed by a hand-over of its own, which blocks the loop.
constexpr milliseconds kManyPartitionsPause{40};
/// The source rests now and then while it reads a backlog.
constexpr milliseconds kBacklogSilence{40};

}  // namespace

void BatchPace::added(bool old, MonoTime now) {
  old_ = old;
  added_at_ = now;
  added_in_turn_ = true;
  const bool timed_out = now - counted_from_ >= kDenseWithin;
  if (++records_ < kDenseRecords && !timed_out) return;
  dense_ = !timed_out || (dense_ && !was_slow_);
  was_slow_ = timed_out;
  records_ = 0;
  counted_from_ = now;
}

MonoTime BatchPace::due(const Queued& queued) const {
  const std::int64_t partitions = std::max(queued.busy_partitions, kFewPartitions);
  if (!reading_ || !dense_) return MonoTime::min();
  if (queued.bytes >= partitions * kBatchBytes) {
    return partitions > 2 * kFewPartitions ? sent_at_ + kManyPartitionsPause : MonoTime::min();
  }
  if (old_) {
    const milliseconds longest =
        std::min(kBacklogGather * partitions / kFewPartitions, kBacklogGatherMax);
    return std::min(sent_at_ + longest, added_at_ + kBacklogSilence);
  }
  // A partition's records gather anyway while its batch is in flight.
  if (!gathers_live_ || queued.round_trip >= kLiveGather) return MonoTime::min();
  return std::min(sent_at_ + kLiveGather, added_at_ + kLiveSilence);
}

}  // namespace outrider
