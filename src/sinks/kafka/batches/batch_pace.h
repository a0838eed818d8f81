// BatchPace decides when batches are sent and how large they may be.
//
// A request costs the broker nearly the same at any size, and so does a partition's batch in it.
// So a low-rate (thin) stream is sent as it is read, a high-rate (dense) one once in a tick, and
// a backlog when its batches are large. To stay within the request timeout, the batches in flight
// share an allowance of bytes that follows the measured throughput
// (docs/internals/design/kafka.md). The measurements survive a producer restart. Thread: loop.
// Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/stream_rate.h"

namespace outrider {

class BatchPace {
 public:
  /// The target batch size, large enough to amortise the fixed cost of a Produce request.
  static constexpr std::int64_t kBatchBytes = std::int64_t{32} * 1024;
  /// The limit on bytes in flight before any throughput has been measured.
  static constexpr std::int64_t kFirstAllowance = std::int64_t{192} * 1024;
  /// At most this many recent request timeouts are counted. Each after the first halves the target
  /// for the in-flight byte limit.
  static constexpr int kTimeoutsCounted = 4;

  struct Settings {
    /// The batching delay for live traffic at a high rate; if unset, a default is used.
    std::optional<std::chrono::microseconds> linger = {};
    /// The timeout of a Produce request.
    std::chrono::milliseconds timeout{15'000};
  };

  struct Queued {
    std::int64_t bytes = 0;
    std::int64_t busy_partitions = 0;
    std::chrono::microseconds round_trip{};
    bool batch_full = false;  ///< True if some partition has a full batch and none in flight.
  };

  /// One batch in flight. Bytes are counted before compression.
  struct Batch {
    std::int64_t bytes = 0;
    bool full = false;  ///< True if the batch hit its size limit and left records queued.
    MonoTime sent_at{};
    /// The total of acknowledged bytes at the time this batch was sent.
    std::int64_t acknowledged_before = 0;
  };

  void configure(const Settings& settings) { settings_ = settings; }

  /// Counts a queued record. `old` means that its event is part of a backlog.
  void added(bool old, MonoTime now);
  /// Restarts the idle timer if records were added in this event loop iteration, so that processing
  /// time does not count as a gap in the stream. Call it in each iteration, before due().
  void turn(MonoTime now) {
    if (std::exchange(added_in_turn_, false)) added_at_ = now;
  }
  /// Sets whether more records may come before an acknowledgement. If not, batches cannot grow, so
  /// they are sent without delay.
  void set_reading(bool on) { reading_ = on; }
  /// Sets when a busy stream is read next, as of `now` (see ChangeSource::next_tick()).
  void set_next_tick(std::optional<MonoTime> at, MonoTime now) {
    next_tick_ = at;
    tick_set_at_ = now;
  }
  void sent(MonoTime now) { sent_at_ = now; }
  /// Sets whether a Kafka transaction is accepting records. Consumers cannot see an open
  /// transaction, so its batches can wait at no cost in latency.
  void set_transaction_filling(bool on) { transaction_filling_ = on; }

  StreamRate rate() const {
    if (!dense_) return StreamRate::thin;
    return old_ ? StreamRate::backlog : StreamRate::dense;
  }
  bool backlog() const { return rate() == StreamRate::backlog; }
  std::optional<MonoTime> next_tick() const { return next_tick_; }
  /// True if batches follow the source's tick. Those of a backlog wait until they are large.
  bool ticks() const { return next_tick_ && !backlog(); }
  /// True if batches become due in the turn that reads their records, and not by a timer.
  bool is_prompt() const { return !dense_ || ticks(); }
  /// True if the records of many events are handed over together.
  bool gathers() const { return dense_ || next_tick_; }
  MonoTime due(const Queued& queued) const;
  /// True if records that queue behind a batch would go sooner than the next read, once that batch
  /// is acknowledged.
  bool sends_before_next_read(const Queued& queued) const {
    return !next_tick_ || due(queued) < *next_tick_;
  }

  /// The size limit of a merged request when `under_way` requests are in flight. It is never 0.
  std::int64_t merged_bytes(std::int64_t under_way) const;
  /// The size limit of a batch when `under_way` batches are in flight. One record is always
  /// allowed.
  std::int64_t batch_bytes(std::string_view topic, std::int64_t under_way) const;
  /// Returns an estimate of the bytes that can be delivered within one request timeout.
  std::int64_t open_bytes_max() const;
  /// Returns the flow-control cap on unacknowledged bytes after a recent timeout, or 0 for no cap.
  std::uint64_t window_bytes_max() const {
    return timeouts_ > 0 ? static_cast<std::uint64_t>(open_bytes_max()) : 0;
  }
  std::int64_t acknowledged_bytes() const { return acknowledged_bytes_; }
  /// The number of recent timeouts, which decays while batches succeed.
  int timeouts() const { return timeouts_; }

  void acknowledged(std::string_view topic, const Batch& batch, MonoTime now);
  /// Shrinks the in-flight byte limit after a request or transaction timed out with `bytes`
  /// unacknowledged.
  void timed_out(std::int64_t bytes, MonoTime now);
  /// Halves the topic's batch size after the broker rejected a multi-record batch as too large.
  void too_large(std::string_view topic, std::int64_t bytes, MonoTime now);
  /// Halves the size of merged requests after a broker closed the connection on one of `bytes`.
  void hung_up(std::int64_t bytes, MonoTime now);

 private:
  /// The batch size limit of a topic that has rejected a batch as too large.
  struct TopicLimit {
    std::int64_t bytes = 0;
    std::chrono::seconds hold{};  ///< The wait before the batch size limit is raised.
    MonoTime changed_at{};
    bool raised = false;  ///< True if the batch size was raised since the last rejection.
  };

  std::int64_t share(std::int64_t under_way) const;
  MonoTime with_nearest_read(MonoTime wanted) const;
  void raise_topic_limit(std::string_view topic, const Batch& batch, MonoTime now);

  Settings settings_;
  bool reading_ = false;
  bool transaction_filling_ = false;
  bool old_ = false;
  bool dense_ = false;
  /// True if the last sample of the record rate was low. High-rate batching ends only after two low
  /// samples in a row, since a single one may be caused by the broker.
  bool was_slow_ = false;
  bool added_in_turn_ = false;
  std::int64_t records_ = 0;  ///< The number of records in the current rate sample.
  MonoTime counted_from_{};
  MonoTime added_at_{};
  MonoTime sent_at_{};
  std::optional<MonoTime> next_tick_;
  MonoTime tick_set_at_{};

  std::int64_t allowance_ = kFirstAllowance;
  std::int64_t acknowledged_bytes_ = 0;
  int timeouts_ = 0;
  MonoTime timeouts_changed_at_{};
  std::map<std::string, TopicLimit, std::less<>> topic_limits_;
};

}  // namespace outrider
