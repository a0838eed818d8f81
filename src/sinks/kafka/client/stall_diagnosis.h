// StallDiagnosis: says why the oldest batch in flight is not acknowledged.
//
// librdkafka retries silently and names the broker's error only in its debug log. So that log is
// turned on by configure(), filtered out by level, and let through only while a batch is overdue.
// The diagnosis also uses metadata, throttling and connection errors. One instance serves one pool
// of producers. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/result.h"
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

  /// Enables librdkafka's debug log in `conf`; call before creating the client. Returns the normal
  /// log level, or nullopt if the operator has enabled a debug log, which then stays on.
  static std::optional<int> configure(rd_kafka_conf_t* conf);
  explicit StallDiagnosis(std::optional<int> log_level) : log_level_(log_level) {}
  /// Sets a producer's log level to debug during a stall, and back to normal otherwise. Call it for
  /// every producer, on creation and after watch().
  void set_log_level(rd_kafka_t* client) const;

  /// Returns true once a second, when the caller should pass the oldest in-flight batch to watch().
  bool check_due(MonoTime now);
  void watch(std::optional<BatchInFlight> oldest, MonoTime now);
  bool stalled() const { return batch_.has_value(); }

  /// Scans a librdkafka log line for errors. Returns true if the line is debug output that was
  /// enabled only for this diagnosis, and so must not be logged.
  bool take_log_line(rd_kafka_event_t* event, MonoTime now);
  void take_statistics(const ClientStatistics& statistics, MonoTime now);

  /// Explains the stall. `metadata` may be null.
  Error reason(const BatchInFlight& batch, const rd_kafka_metadata_t* metadata,
               std::optional<std::int64_t> in_sync_min, MonoTime now) const;
  /// Returns true if the stalled batch's producer seems unable to reach the leader: the batch is
  /// long overdue, yet the pool's first producer sees a healthy partition. Always false for the
  /// first producer's own batches. Call it after watch(); `metadata` must be recent or null.
  bool stranded(const rd_kafka_metadata_t* metadata, std::optional<std::int64_t> in_sync_min,
                MonoTime now);
  /// Returns true if the stalled batch keeps timing out on connections that the broker accepted. A
  /// frozen broker would accept none, so the network must be too slow for a batch of this size.
  bool keeps_timing_out() const;
  /// Returns true once for each further connection that is lost with the stalled batch on it. An
  /// outage loses only one, but a broker closes each on which a request exceeds its limit.
  bool take_repeated_hang_up() { return std::exchange(has_hung_up_again_, false); }
  /// Records that some batch was acknowledged, which allows the stalled batch more retries.
  void note_progress() { progressed_ = timeouts_ > 0; }
  /// The error for a broker that does not answer, with the last connection error if it is recent.
  Error silence(rd_kafka_resp_err_t code, const std::string& what, MonoTime now) const;
  /// Returns the message suffix "; last connection error: …", or nothing if no error is recent.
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
  MonoTime explained_at_{};  ///< The last time at which the stall had a known cause.
  Note refusal_;             ///< The broker's last error for the stalled batch.
  rd_kafka_resp_err_t refusal_code_ = RD_KAFKA_RESP_ERR_NO_ERROR;
  int timeouts_ = 0;  ///< How often the stalled batch's request has timed out.
  /// True if another batch was acknowledged after the stalled batch first timed out.
  bool progressed_ = false;
  int hang_ups_ = 0;  ///< How often the stalled batch has lost its connection.
  bool has_hung_up_again_ = false;
  Note throttling_;
  Note connection_;
};

}  // namespace outrider
