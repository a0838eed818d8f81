// Whether a topic takes a record of this time, and keeps it: what can be known before producing.
//
// A topic with LogAppendTime stamps records itself, so nothing is asked there. Unknown limits are
// no limits: the broker decides then. Pure.
#pragma once

#include <cstdint>

#include "base/clock.h"
#include "base/result.h"
#include "core/model/kafka_record.h"
#include "sinks/kafka/producer.h"

namespace outrider {

inline std::int64_t wall_ms(Now now) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(now.wall.time_since_epoch()).count();
}

/// The topic would delete the record at its next retention check, acknowledged or not.
bool is_expired(std::int64_t timestamp_ms, const TopicLimits& limits, std::int64_t now_ms);

/// More than half of the topic's retention has passed, which leaves its consumers too little time.
/// A topic whose settings may not be read is taken to have Kafka's default retention.
bool nears_expiry(std::int64_t timestamp_ms, const TopicLimits& limits, std::int64_t now_ms);

/// How long a record may wait for its acknowledgement before it has to get a newer timestamp.
std::chrono::milliseconds queue_time_max(const TopicLimits& limits);

/// Kind poison if the row itself has a time that the topic refuses, however soon it is sent (the
/// broker would refuse a whole batch). "Now" is not before the row's commit. With `may_restamp`, no
/// time is too far back.
Result<> check_time(const KafkaRecord& record, const TopicLimits& limits, std::int64_t now_ms,
                    bool may_restamp = false);

/// What on_expired: stop says.
Error expired_error(const KafkaRecord& record, const TopicLimits& limits, std::int64_t now_ms);

}  // namespace outrider
