// NarrowPath: a slow link or a throttling broker between the fake sink and its partitions.
//
// It carries one request at a time. A link takes time for each byte before the broker has the
// request; a broker with a quota takes it at once and then mutes the client. The limit never goes,
// and one record always fits within the timeout, so every row must arrive in the end. The sizes of
// batches and of the window are decided by the Kafka sink's real BatchPace.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "core/ports/sink.h"
#include "sinks/kafka/batches/batch_pace.h"

namespace outrider::sim {

struct PathLimit {
  enum class Kind : std::uint8_t { none, link, quota };

  Kind kind = Kind::none;
  std::int64_t bytes_per_second = 0;
};

class NarrowPath {
 public:
  enum class Outcome : std::uint8_t { under_way, arrived, timed_out };

  static constexpr std::int64_t kRecordBytes = 450;
  static constexpr std::chrono::milliseconds kRequestTimeout{200};
  /// As delivery.transaction_max_ms and delivery.transaction_timeout_ms.
  static constexpr std::chrono::milliseconds kTransactionMax{100};
  static constexpr std::chrono::milliseconds kTransactionTimeout{800};

  explicit NarrowPath(PathLimit limit) : limit_(limit) {
    pace_.configure({.timeout = kRequestTimeout});
  }

  bool limited() const { return limit_.kind != PathLimit::Kind::none; }
  bool idle() const { return !batch_; }
  /// Of the request under way, or the one that has just ended.
  std::size_t records() const { return records_; }

  /// Begins a request with as many of these records as a batch may have.
  void send(std::size_t queued, MonoTime now) {
    const auto fit = static_cast<std::size_t>(pace_.batch_bytes("", 1) / kRecordBytes);
    records_ = std::clamp<std::size_t>(fit, 1, queued);
    const auto bytes = static_cast<std::int64_t>(records_) * kRecordBytes;
    batch_ = BatchPace::Batch{bytes, records_ < queued, now, pace_.acknowledged_bytes()};
    arrives_at_ = limit_.kind == PathLimit::Kind::link ? now + time_for(bytes) : muted_until_;
  }

  Outcome poll(MonoTime now) {
    const BatchPace::Batch batch = batch_.value();
    const MonoTime deadline = batch.sent_at + kRequestTimeout;
    if (now < std::min(arrives_at_, deadline)) return Outcome::under_way;
    batch_.reset();
    if (arrives_at_ > deadline) {
      pace_.timed_out(batch.bytes, now);
      return Outcome::timed_out;
    }
    muted_until_ = now + time_for(batch.bytes);
    pace_.acknowledged("", batch, now);
    return Outcome::arrived;
  }

  void transaction_timed_out(MonoTime now) { pace_.timed_out(BatchPace::kFirstAllowance, now); }
  void disconnect() { batch_.reset(); }
  SinkPath path() const { return {.window_bytes_max = pace_.window_bytes_max()}; }

 private:
  std::chrono::microseconds time_for(std::int64_t bytes) const {
    return std::chrono::microseconds(bytes * 1'000'000 / limit_.bytes_per_second);
  }

  PathLimit limit_;
  BatchPace pace_;
  std::optional<BatchPace::Batch> batch_;
  std::size_t records_ = 0;
  MonoTime arrives_at_{};
  MonoTime muted_until_{};
};

}  // namespace outrider::sim
