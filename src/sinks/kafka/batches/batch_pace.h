// BatchPace: when the batches of queued records go, and how large they may be.
//
// A request costs the broker nearly the same however small it is, and librdkafka needs one for each
// partition. So a thin stream is sent at once, a dense one every few milliseconds, and a backlog,
// whose latency does not matter, when its batches are large. But a request must be answered within
// its timeout, so the batches in flight share an allowance of bytes that follows the path's
// measured rate (docs/adr/0031). What was learned is handed on to the next producer. Thread: loop.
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

#include "outrider/base/clock.h"
#include "outrider/base/stream_rate.h"

namespace outrider {

class BatchPace {
 public:
  /// What is worth a request.
  static constexpr std::int64_t kBatchBytes = std::int64_t{32} * 1024;
  /// The allowance of a path about which nothing is known.
  static constexpr std::int64_t kFirstAllowance = std::int64_t{192} * 1024;
  /// Each timeout after the first, up to so many, halves the time that the allowance aims at.
  static constexpr int kTimeoutsCounted = 4;

  struct Settings {
    /// How long a dense live stream may gather; without a value, a default that suits the path.
    std::optional<std::chrono::microseconds> linger = {};
    /// A request must be answered within this time.
    std::chrono::milliseconds timeout{15'000};
  };

  struct Queued {
    std::int64_t bytes = 0;
    std::int64_t busy_partitions = 0;
    std::chrono::microseconds round_trip{};
    bool batch_full = false;  ///< Of some partition that has none in flight.
  };

  /// One batch in flight. Bytes are counted before compression.
  struct Batch {
    std::int64_t bytes = 0;
    bool full = false;  ///< Its limit left records behind.
    MonoTime sent_at{};
    std::int64_t acknowledged_before = 0;  ///< acknowledged_bytes() when it was sent.
  };

  void configure(const Settings& settings) { settings_ = settings; }

  /// `old`: the event was written long ago.
  void added(bool old, MonoTime now);
  /// Before due() is asked in a turn. The time that the last turn took is no silence.
  void turn(MonoTime now) {
    if (std::exchange(added_in_turn_, false)) added_at_ = now;
  }
  /// Off: no record comes until some are acknowledged.
  void set_reading(bool on) { reading_ = on; }
  void sent(MonoTime now) { sent_at_ = now; }
  /// While a Kafka transaction takes records, no reader waits for them.
  void set_transaction_filling(bool on) { transaction_filling_ = on; }

  StreamRate rate() const {
    if (!dense_) return StreamRate::thin;
    return old_ ? StreamRate::backlog : StreamRate::dense;
  }
  bool backlog() const { return rate() == StreamRate::backlog; }
  MonoTime due(const Queued& queued) const;

  /// The limit of a batch when so many are under way at once. One record may always go.
  std::int64_t batch_bytes(std::string_view topic, std::int64_t under_way) const;
  /// The unacknowledged bytes that the path carries away within about one timeout.
  std::int64_t open_bytes_max() const;
  /// The same as a limit for the relay's window, or zero unless there has been a timeout.
  std::uint64_t window_bytes_max() const {
    return timeouts_ > 0 ? static_cast<std::uint64_t>(open_bytes_max()) : 0;
  }
  std::int64_t acknowledged_bytes() const { return acknowledged_bytes_; }
  /// The timeouts that have not been made up for by success.
  int timeouts() const { return timeouts_; }

  void acknowledged(std::string_view topic, const Batch& batch, MonoTime now);
  /// A request or a transaction has timed out while so many bytes were unacknowledged.
  void timed_out(std::int64_t bytes, MonoTime now);
  /// The broker has refused a batch of several records for its size.
  void too_large(std::string_view topic, std::int64_t bytes, MonoTime now);

 private:
  /// Of a topic that has refused a batch.
  struct TopicLimit {
    std::int64_t bytes = 0;
    std::chrono::seconds hold{};  ///< Between two steps up.
    MonoTime changed_at{};
    bool raised = false;  ///< Since the last refusal.
  };

  void raise_topic_limit(std::string_view topic, const Batch& batch, MonoTime now);

  Settings settings_;
  bool reading_ = false;
  bool transaction_filling_ = false;
  bool old_ = false;
  bool dense_ = false;
  bool was_slow_ = false;  ///< The last count; one alone may have been held up by the broker.
  bool added_in_turn_ = false;
  std::int64_t records_ = 0;  ///< Since `counted_from_`.
  MonoTime counted_from_{};
  MonoTime added_at_{};
  MonoTime sent_at_{};

  std::int64_t allowance_ = kFirstAllowance;
  std::int64_t acknowledged_bytes_ = 0;
  int timeouts_ = 0;
  MonoTime timeouts_changed_at_{};
  std::map<std::string, TopicLimit, std::less<>> topic_limits_;
};

}  // namespace outrider
