#include "sinks/kafka/batches/batch_pace.h"

#include <algorithm>

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// The number of records in one sample of the stream's rate.
constexpr std::int64_t kDenseRecords = 500;
constexpr milliseconds kDenseWithin{1'000 * kDenseRecords / stream_rate::kDenseEventsPerSecond};
constexpr milliseconds kLiveSilence{3};
/// How long batches may fill while the relay catches up on a backlog. With more than kFewPartitions
/// busy partitions, the time grows in proportion.
constexpr milliseconds kBacklogGather{50};
constexpr milliseconds kBacklogGatherMax{1'500};
constexpr std::int64_t kFewPartitions = 16;
/// The pause between sends when many partitions are busy. Without it, each acknowledgement would
/// trigger its own hand-over to librdkafka, which blocks the event loop.
constexpr milliseconds kManyPartitionsPause{40};
/// While catching up on a backlog, unfilled batches are sent if no record arrives for this long.
/// Shorter gaps are normal and do not mean that the backlog has ended.
constexpr milliseconds kBacklogSilence{40};

/// The in-flight byte limit is sized so that, at the measured throughput, that many bytes can be
/// delivered this many times within one request timeout.
constexpr int kAllowancesInTimeout = 3;
constexpr std::int64_t kSmallestAllowance = 1'024;
constexpr std::int64_t kLargestAllowance = std::int64_t{1} << 30;
/// After a request timeout, the relay caps the bytes that it reads ahead of acknowledgements. The
/// cap stays at least until the limit on bytes in flight has grown back to this size.
constexpr std::int64_t kAmpleAllowance = std::int64_t{4} * 1024 * 1024;
constexpr std::chrono::minutes kTimeoutRemembered{5};

/// The wait before a topic's reduced batch size is raised again. It backs off, because an oversized
/// batch forces a producer restart.
constexpr std::chrono::seconds kTopicHoldFirst{30};
constexpr std::chrono::seconds kTopicHoldMax{3'600};
/// The limit of merged requests falls and rises as a topic's does, under a name that none can have.
constexpr std::string_view kMergedRequests;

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
  if (!reading_ || queued.batch_full) return MonoTime::min();
  const bool many = partitions > 2 * kFewPartitions;
  const std::int64_t large = partitions * kBatchBytes;
  // A transactional producer has only one connection per broker, so small requests would delay
  // later ones. Wait for large batches; the returned deadline only matters if records stop
  // arriving.
  if (transaction_filling_ && (many || !backlog()) && queued.bytes < 2 * large) {
    return added_at_ + stream_rate::kDenseCommitInterval;
  }
  if (!dense_) return MonoTime::min();
  if (queued.bytes >= large) return many ? sent_at_ + kManyPartitionsPause : MonoTime::min();
  if (old_) {
    const milliseconds longest =
        std::min(kBacklogGather * partitions / kFewPartitions, kBacklogGatherMax);
    return std::min(sent_at_ + longest, added_at_ + kBacklogSilence);
  }
  // Skip the linger time if the broker round trip is longer: records accumulate during it anyway.
  const std::chrono::microseconds gather = settings_.linger.value_or(stream_rate::kTick);
  if (queued.round_trip >= gather) return MonoTime::min();
  if (next_tick_) return with_nearest_read(sent_at_ + gather);
  return std::min(sent_at_ + gather, added_at_ + kLiveSilence);
}

// Batches do not grow between two reads, so they go right after one. The later time only applies if
// the next read is held up, or if its rows do not end.
MonoTime BatchPace::with_nearest_read(MonoTime wanted) const {
  const MonoTime next_read = next_tick_.value();
  const bool is_read = next_read > tick_set_at_;
  if (is_read && wanted - tick_set_at_ < next_read - wanted) return MonoTime::min();
  return std::max(wanted, next_read) + kLiveSilence;
}

std::int64_t BatchPace::share(std::int64_t under_way) const {
  return std::max<std::int64_t>(allowance_ / std::max<std::int64_t>(under_way, 1), 1);
}

std::int64_t BatchPace::batch_bytes(std::string_view topic, std::int64_t under_way) const {
  const auto limit = topic_limits_.find(topic);
  return std::min(share(under_way), limit == topic_limits_.end() ? INT64_MAX : limit->second.bytes);
}

std::int64_t BatchPace::merged_bytes(std::int64_t under_way) const {
  return batch_bytes(kMergedRequests, under_way);
}

std::int64_t BatchPace::open_bytes_max() const { return kAllowancesInTimeout * allowance_; }

void BatchPace::acknowledged(std::string_view topic, const Batch& batch, MonoTime now) {
  using Seconds = std::chrono::duration<double>;
  acknowledged_bytes_ += batch.bytes;
  const Seconds timeout = Seconds(settings_.timeout) / (1 << std::max(timeouts_ - 1, 0));
  const Seconds took = std::max<MonoTime::duration>(now - batch.sent_at, milliseconds(1));
  const auto meanwhile = static_cast<double>(acknowledged_bytes_ - batch.acknowledged_before);
  const auto carried = static_cast<std::int64_t>(
      std::min<double>(meanwhile * (timeout / kAllowancesInTimeout / took), kLargestAllowance));
  if (took > timeout / 2) {
    // Lower the in-flight byte limit after a slow batch, but not below its initial value, because
    // the cause may be an outage and not low bandwidth. Only a timeout lowers it further.
    allowance_ = std::min(allowance_, std::max(carried, kFirstAllowance));
  } else {
    // Raise the in-flight byte limit, but at most double it per round trip. A broker quota lets a
    // short burst through at full speed, so the measured throughput may be too high.
    allowance_ = std::clamp(carried, allowance_, allowance_ + batch.bytes);
  }
  if (timeouts_ > 0 && now - timeouts_changed_at_ >= kTimeoutRemembered &&
      (timeouts_ > 1 || allowance_ >= kAmpleAllowance)) {
    --timeouts_;
    timeouts_changed_at_ = now;
  }
  if (batch.full) raise_topic_limit(topic, batch, now);
  const Batch merged{.bytes = static_cast<std::int64_t>(meanwhile), .sent_at = batch.sent_at};
  raise_topic_limit(kMergedRequests, merged, now);
}

void BatchPace::timed_out(std::int64_t bytes, MonoTime now) {
  allowance_ = std::max(std::min({allowance_, bytes, kFirstAllowance}) / 2, kSmallestAllowance);
  timeouts_ = std::min(timeouts_ + 1, kTimeoutsCounted);
  timeouts_changed_at_ = now;
}

void BatchPace::too_large(std::string_view topic, std::int64_t bytes, MonoTime now) {
  TopicLimit& limit = topic_limits_[std::string(topic)];
  limit.bytes = bytes / 2;
  limit.hold = std::clamp(limit.hold * (limit.raised ? 2 : 1), kTopicHoldFirst, kTopicHoldMax);
  limit.changed_at = now;
  limit.raised = false;
}

// The floor keeps a connection that fails for another reason from ending merging for long.
void BatchPace::hung_up(std::int64_t bytes, MonoTime now) {
  too_large(kMergedRequests, std::max(bytes, kBatchBytes), now);
}

void BatchPace::raise_topic_limit(std::string_view topic, const Batch& batch, MonoTime now) {
  const auto found = topic_limits_.find(topic);
  if (found == topic_limits_.end()) return;
  TopicLimit& limit = found->second;
  if (2 * batch.bytes <= limit.bytes || batch.sent_at < limit.changed_at) return;
  // If the broker accepted the last increase of the batch size, max.message.bytes was probably
  // raised, so wait only the minimum time before the next increase.
  if (now - limit.changed_at < (limit.raised ? kTopicHoldFirst : limit.hold)) return;
  limit.bytes = std::min(2 * limit.bytes, kLargestAllowance);
  limit.changed_at = now;
  limit.raised = true;
}

}  // namespace outrider
