// DeliveryReports iterates over the reports of one librdkafka delivery event, and detects records
// that are reported as delivered although no broker acknowledged them.
//
// librdkafka also reports success for records that it only infers to be stored; these lack a broker
// offset. It numbers a batch's records upwards from the base offset even when that is -1, so one
// missing offset makes the rest of the event unreliable too. Thread: the caller's.
#pragma once

#include <string_view>
#include <utility>

#include "sinks/kafka/client/handles.h"

namespace outrider {

inline std::string_view topic_of(const rd_kafka_message_t& message) {
  return message.rkt == nullptr ? "" : rd_kafka_topic_name(message.rkt);
}

/// The answer of a broker that librdkafka reports as a success without an offset.
constexpr rd_kafka_resp_err_t kReportedWithoutOffset = RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER;

class DeliveryReports {
 public:
  explicit DeliveryReports(EventHandle event) : event_(std::move(event)) {}

  /// Returns the next delivery report, or null after the last.
  const rd_kafka_message_t* next() {
    const rd_kafka_message_t* message = rd_kafka_event_message_next(event_.get());
    if (message != nullptr && message->err == RD_KAFKA_RESP_ERR_NO_ERROR && message->offset < 0) {
      outcome_unknown_ = true;
    }
    return message;
  }

  /// Returns true once a report has claimed success without an offset. That record and the later
  /// ones of this event may not have been stored.
  bool outcome_unknown() const { return outcome_unknown_; }

 private:
  EventHandle event_;
  bool outcome_unknown_ = false;
};

}  // namespace outrider
