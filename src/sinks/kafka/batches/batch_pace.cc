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

/// The in-flight byte limit is the volume deliverable in one request timeout, divided by this.
constexpr int kAllowancesInTimeout = 3;
constexpr std::int64_t kSmallestAllowance = 1'024;
constexpr std::int64_t kLargestAllowance = std::int64_t{1} << 30;
/// The cap that a timeout puts on the flow-control window stays at least until the in-flight byte
/// limit has grown back to this size.
constexpr std::int64_t kAmpleAllowance = std::int64_t{4} * 1024 * 1024;
constexpr std::chrono::minutes kTimeoutRemembered{5};

/// The wait before a topic's reduced batch size is raised again. It backs off, because an oversized
/// batch forces a producer restart.
constexpr std::chrono::seconds kTopicHoldFirst{30};
constexpr std::chrono::seconds kTopicHoldMax{3'600};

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
  // A Kafka transaction has one connection per broker, where each round of requests delays the
  // next, so wait for large batches. The returned deadline only matters if records stop arriving.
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
  // Add no batching delay if the round trip is longer: records accumulate during it anyway.
  const std::chrono::microseconds gather =
      settings_.linger.value_or(stream_rate::kDenseBatchInterval);
  if (queued.round_trip >= gather) return MonoTime::min();
  return std::min(sent_at_ + gather, added_at_ + kLiveSilence);
}

std::int64_t BatchPace::batch_bytes(std::string_view topic, std::int64_t under_way) const {
  const std::int64_t share = allowance_ / std::max<std::int64_t>(under_way, 1);
  const auto limit = topic_limits_.find(topic);
  return limit == topic_limits_.end() ? share : std::min(share, limit->second.bytes);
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
    // A slow batch may be due to an outage, so only a timeout lowers the in-flight byte limit below
    // its initial value.
    allowance_ = std::min(allowance_, std::max(carried, kFirstAllowance));
  } else {
    // The in-flight byte limit at most doubles per round trip, because a broker quota lets a short
    // burst through at full speed.
    allowance_ = std::clamp(carried, allowance_, allowance_ + batch.bytes);
  }
  if (timeouts_ > 0 && now - timeouts_changed_at_ >= kTimeoutRemembered &&
      (timeouts_ > 1 || allowance_ >= kAmpleAllowance)) {
    --timeouts_;
    timeouts_changed_at_ = now;
  }
  if (batch.full) raise_topic_limit(topic, batch, now);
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

void BatchPace::raise_topic_limit(std::string_view topic, const Batch& batch, MonoTime now) {
  const auto found = topic_limits_.find(topic);
  if (found == topic_limits_.end()) return;
  TopicLimit& limit = found->second;
  if (2 * batch.bytes <= limit.bytes || batch.sent_at < limit.changed_at) return;
  // If a larger batch size was accepted, max.message.bytes was probably raised, so grow sooner.
  if (now - limit.changed_at < (limit.raised ? kTopicHoldFirst : limit.hold)) return;
  limit.bytes = std::min(2 * limit.bytes, kLargestAllowance);
  limit.changed_at = now;
  limit.raised = true;
}

}  // namespace outrider
