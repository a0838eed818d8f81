#include "sinks/kafka/record_time.h"

#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <string>

namespace outrider {
namespace {

constexpr std::int64_t kKafkaRetentionMs = std::int64_t{7} * 24 * 3'600'000;

/// Returns nothing if the topic does not delete records by their own timestamps.
std::optional<std::int64_t> assumed_retention_ms(const TopicLimits& limits) {
  if (limits.log_append_time || !limits.deletes) return std::nullopt;
  const std::int64_t retention_ms =
      limits.retention_ms.value_or(limits.settings_denied ? kKafkaRetentionMs : -1);
  return retention_ms > 0 ? std::optional(retention_ms) : std::nullopt;
}

std::string seconds(std::int64_t time_ms) { return std::to_string(time_ms / 1'000); }

tl::unexpected<Error> refuse(const KafkaRecord& record, std::int64_t distance_ms, const char* way,
                             std::int64_t most_ms, const char* setting) {
  const std::string topic = "topic \"" + std::string(record.topic) + "\"";
  return fail(ErrorKind::poison,
              "the record is stamped " + seconds(distance_ms) + " s " + way + ", " + topic +
                  " takes at most " + seconds(most_ms) + " s",
              "correct the event's time, or raise " + std::string(setting) + " of the topic",
              rd_kafka_err2name(RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP));
}

}  // namespace

bool is_expired(std::int64_t timestamp_ms, const TopicLimits& limits, std::int64_t now_ms) {
  if (limits.log_append_time || !limits.deletes || !limits.retention_ms) return false;
  return *limits.retention_ms > 0 && now_ms - timestamp_ms > *limits.retention_ms;
}

bool nears_expiry(std::int64_t timestamp_ms, const TopicLimits& limits, std::int64_t now_ms) {
  const std::optional<std::int64_t> retention_ms = assumed_retention_ms(limits);
  return retention_ms && now_ms - timestamp_ms > *retention_ms / 2;
}

std::chrono::milliseconds queue_time_max(const TopicLimits& limits) {
  constexpr std::int64_t kLeastMs = 5'000;  // A slow broker must still get to answer.
  const std::optional<std::int64_t> retention_ms = assumed_retention_ms(limits);
  if (!retention_ms) return std::chrono::milliseconds::max();
  return std::chrono::milliseconds(std::max(*retention_ms / 4, kLeastMs));
}

Result<> check_time(const KafkaRecord& record, const TopicLimits& limits, std::int64_t now_ms,
                    bool may_restamp) {
  if (limits.log_append_time) return {};
  // Of two clocks that differ the later one: a relay whose clock is slow must not blame the rows.
  const std::int64_t ahead_ms = record.timestamp_ms - std::max(now_ms, record.committed_ms);
  if (limits.timestamp_after_max_ms && ahead_ms > *limits.timestamp_after_max_ms) {
    return refuse(record, ahead_ms, "ahead", *limits.timestamp_after_max_ms,
                  "message.timestamp.after.max.ms");
  }
  // The time since the commit is the relay's delay, and no fault of the row.
  const std::int64_t back_ms = record.committed_ms - record.timestamp_ms;
  if (!may_restamp && limits.timestamp_before_max_ms && back_ms > *limits.timestamp_before_max_ms) {
    return refuse(record, back_ms, "before its commit", *limits.timestamp_before_max_ms,
                  "message.timestamp.before.max.ms");
  }
  return {};
}

Error expired_error(const KafkaRecord& record, const TopicLimits& limits, std::int64_t now_ms) {
  const std::string topic = "topic \"" + std::string(record.topic) + "\"";
  return Error{ErrorKind::fatal,
               "a record of " + seconds(now_ms - record.timestamp_ms) + " s ago is older than " +
                   topic + " keeps records (" + seconds(limits.retention_ms.value_or(0)) +
                   " s): it would be acknowledged and then deleted",
               "raise retention.ms of the topic, or set delivery.on_expired to stamp_now",
               "EXPIRED"};
}

}  // namespace outrider
