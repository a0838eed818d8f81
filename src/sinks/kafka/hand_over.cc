#include "sinks/kafka/hand_over.h"

#include <array>
#include <cstdlib>
#include <optional>
#include <string_view>

#include "base/large_buffers.h"

namespace outrider {
namespace {

// A string_view of nothing may point nowhere, and to librdkafka that is null.
const void* bytes_of(std::string_view text) { return text.data() == nullptr ? "" : text.data(); }

HeadersHandle make_headers(const KafkaRecord& record) {
  HeadersHandle headers(rd_kafka_headers_new(record.headers.size()));
  for (const RecordHeader& header : record.headers) {
    // Cannot fail on a list that is not read-only; names and values are copied.
    static_cast<void>(rd_kafka_header_add(
        headers.get(), static_cast<const char*>(bytes_of(header.name)),
        static_cast<ssize_t>(header.name.size()), header.value ? bytes_of(*header.value) : nullptr,
        header.value ? static_cast<ssize_t>(header.value->size()) : 0));
  }
  return headers;
}

void set_bytes(rd_kafka_vu_t& value, const std::optional<std::string_view>& content) {
  // The library copies from here (RD_KAFKA_MSG_F_COPY) and does not write.
  value.u.mem.ptr = content ? const_cast<void*>(bytes_of(*content)) : nullptr;
  value.u.mem.size = content ? content->size() : 0;
}

ErrorHandle produce_with(rd_kafka_t* client, rd_kafka_topic_t* topic, std::int32_t partition,
                         const KafkaRecord& record, HeadersHandle& headers, std::uintptr_t opaque,
                         int flags = RD_KAFKA_MSG_F_COPY) {
  std::array<rd_kafka_vu_t, 8> fields;  // Not zeroed: 576 bytes a record, of which few are read.
  fields[0].vtype = RD_KAFKA_VTYPE_RKT;
  fields[0].u.rkt = topic;
  fields[1].vtype = RD_KAFKA_VTYPE_PARTITION;
  fields[1].u.i32 = partition;
  fields[2].vtype = RD_KAFKA_VTYPE_KEY;
  set_bytes(fields[2], record.key);
  fields[3].vtype = RD_KAFKA_VTYPE_VALUE;
  set_bytes(fields[3], record.value);
  fields[4].vtype = RD_KAFKA_VTYPE_TIMESTAMP;
  fields[4].u.i64 = record.timestamp_ms;
  fields[5].vtype = RD_KAFKA_VTYPE_MSGFLAGS;
  fields[5].u.i = flags;
  fields[6].vtype = RD_KAFKA_VTYPE_OPAQUE;
  fields[6].u.ptr = reinterpret_cast<void*>(opaque);
  fields[7].vtype = RD_KAFKA_VTYPE_HEADERS;
  fields[7].u.headers = headers.get();
  ErrorHandle error(rd_kafka_produceva(client, fields.data(), fields.size()));
  if (error == nullptr) static_cast<void>(headers.release());  // The library's, only on success.
  return error;
}

// After an error the record is used again, so the value is moved back.
ErrorHandle produce_moving(rd_kafka_t* client, rd_kafka_topic_t* topic, std::int32_t partition,
                           KafkaRecord record, HeadersHandle& headers, std::uintptr_t opaque) {
  const std::string_view value = *record.value;
  auto* const moved = static_cast<char*>(std::malloc(value.size()));
  if (moved == nullptr) return produce_with(client, topic, partition, record, headers, opaque);
  move_bytes(value, moved);
  record.value.emplace(moved, value.size());
  ErrorHandle error =
      produce_with(client, topic, partition, record, headers, opaque, RD_KAFKA_MSG_F_FREE);
  if (error != nullptr) {
    move_bytes(*record.value, const_cast<char*>(value.data()));
    std::free(moved);
  }
  return error;
}

}  // namespace

ErrorHandle hand_over(rd_kafka_t* client, rd_kafka_topic_t* topic, std::int32_t partition,
                      const KafkaRecord& record, std::uintptr_t opaque) {
  HeadersHandle headers = make_headers(record);
  if (record.value_movable && is_large(record.value.value_or(""))) [[unlikely]] {
    return produce_moving(client, topic, partition, record, headers, opaque);
  }
  return produce_with(client, topic, partition, record, headers, opaque);
}

RecordCopy::RecordCopy(const KafkaRecord& record)
    : headers_(make_headers(record)), timestamp_ms_(record.timestamp_ms) {
  const std::string_view key = record.key.value_or("");
  const std::string_view value = record.value.value_or("");
  bytes_ = std::make_unique_for_overwrite<char[]>(key.size() + value.size());
  char* const value_at = bytes_.get() + key.size();
  if (record.key) key_.emplace(bytes_.get(), key.copy(bytes_.get(), key.size()));
  if (record.value) value_.emplace(value_at, value.copy(value_at, value.size()));
}

ErrorHandle RecordCopy::hand_over(rd_kafka_t* client, rd_kafka_topic_t* topic,
                                  std::int32_t partition, std::uintptr_t opaque) {
  KafkaRecord record;
  record.key = key_;
  record.value = value_;
  record.timestamp_ms = timestamp_ms_;
  return produce_with(client, topic, partition, record, headers_, opaque);
}

}  // namespace outrider
