// The call that gives one record to librdkafka, with everything copied or moved.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "core/model/kafka_record.h"
#include "sinks/kafka/client/handles.h"

namespace outrider {

/// `opaque` comes back with the record's report. Null on success; on an error nothing was taken.
ErrorHandle hand_over(rd_kafka_t* client, rd_kafka_topic_t* topic, std::int32_t partition,
                      const KafkaRecord& record, std::uintptr_t opaque);

/// A record that owns its bytes, to be handed over later.
class RecordCopy {
 public:
  explicit RecordCopy(const KafkaRecord& record);

  /// As above; after success the copy is spent.
  ErrorHandle hand_over(rd_kafka_t* client, rd_kafka_topic_t* topic, std::int32_t partition,
                        std::uintptr_t opaque);
  std::int64_t timestamp_ms() const { return timestamp_ms_; }

 private:
  std::unique_ptr<char[]> bytes_;
  std::optional<std::string_view> key_;
  std::optional<std::string_view> value_;
  HeadersHandle headers_;
  std::int64_t timestamp_ms_;
};

}  // namespace outrider
