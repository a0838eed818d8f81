// StallDiagnosis: says why the oldest batch in flight is not acknowledged.
//
// librdkafka retries silently and names the broker's error only in its debug log. So that log is
// turned on by configure(), filtered out by level, and let through only while a batch is overdue.
// Metadata, throttling and connection errors add to it. One instance serves one pool of
// producers.
// Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/clock.h"
#include "sinks/kafka/client/client_statistics.h"
#include "sinks/kafka/client/handles.h"

namespace outrider {

struct BatchInFlight {
  std::string topic;
  std::int32_t partition = 0;
  MonoTime since{};
  std::size_t producer = 0;  ///< The producer's number in the pool.

  bool operator==(const BatchInFlight&) const = default;
};

class StallDiagnosis {
 public:
  static constexpr std::chrono::seconds kOverdue{2};

  /// Call before creating the client. Returns the normal log level, or nullopt if the operator has
  /// enabled a debug log, which is then left alone.
  static std::optional<int> configure(rd_kafka_conf_t* conf);
  explicit StallDiagnosis(std::optional<int> log_level) : log_level_(log_level) {}
  /// Call for every producer, on creation and after watch().
  void set_log_level(rd_kafka_t* client) const;

  /// True once a second; the caller then passes the oldest batch to watch().
  bool check_due(MonoTime now);
  void watch(std::optional<BatchInFlight> oldest, MonoTime now);
  bool stalled() const { return batch_.has_value(); }

  /// Returns true if only this class requested the line, so that it must not be logged.
  bool take_log_line(rd_kafka_event_t* event, MonoTime now);
  void take_statistics(const ClientStatistics& statistics, MonoTime now);

  /// Explains the stall, with the error name in parentheses. `metadata` may be null.
  std::string reason(const BatchInFlight& batch, const rd_kafka_metadata_t* metadata,
                     std::optional<std::int64_t> in_sync_min, MonoTime now) const;
  /// Whether an additional producer's own connection has failed: its batch is long overdue, but
  /// producer 0 sees a healthy partition. Called after watch(); `metadata` is recent or null.
  bool stranded(const rd_kafka_metadata_t* metadata, std::optional<std::int64_t> in_sync_min,
                MonoTime now);
  /// Whether the batch's request keeps timing out on connections that the broker accepted. A frozen
  /// broker accepts none, so the network is too slow for the batch.
  bool keeps_timing_out() const;
  /// Some batch was acknowledged.
  void note_progress() { progressed_ = timeouts_ > 0; }
  /// "; last connection error: …" if there was one lately.
  std::string connection_note(MonoTime now) const;

 private:
  struct Note {
    std::string text;
    MonoTime until{};

    bool holds(MonoTime now) const { return !text.empty() && now < until; }
  };

  void take_produce_line(std::string_view text, MonoTime now);

  std::optional<int> log_level_;
  MonoTime check_at_{};
  std::optional<BatchInFlight> batch_;
  MonoTime explained_at_{};  ///< When `batch_` last had a reason to wait.
  Note refusal_;             ///< The broker's last error for `batch_`.
  int timeouts_ = 0;         ///< Request timeouts of `batch_`.
  bool progressed_ = false;  ///< Some batch was acknowledged after the first timeout.
  Note throttling_;
  Note connection_;
};

}  // namespace outrider
