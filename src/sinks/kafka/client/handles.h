// One unique_ptr alias for each librdkafka type this room owns, and views of a message's parts.
//
// Order of destruction matters: topics, options and events before their client; a client destroyed
// while a topic handle lives would wait for it. Not for other rooms: includes librdkafka's header.
#pragma once

#include <librdkafka/rdkafka.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

template <auto kRelease>
struct KafkaRelease {
  template <typename T>
  void operator()(T* object) const {
    kRelease(object);
  }
};

/// Joins the client's threads, which takes as long as they need to notice (instance.h).
inline void destroy_kafka_client(rd_kafka_t* client) {
  rd_kafka_destroy_flags(client, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
}

using KafkaHandle = std::unique_ptr<rd_kafka_t, KafkaRelease<destroy_kafka_client>>;
using ConfHandle = std::unique_ptr<rd_kafka_conf_t, KafkaRelease<rd_kafka_conf_destroy>>;
using QueueHandle = std::unique_ptr<rd_kafka_queue_t, KafkaRelease<rd_kafka_queue_destroy>>;
using EventHandle = std::unique_ptr<rd_kafka_event_t, KafkaRelease<rd_kafka_event_destroy>>;
using TopicHandle = std::unique_ptr<rd_kafka_topic_t, KafkaRelease<rd_kafka_topic_destroy>>;
using HeadersHandle = std::unique_ptr<rd_kafka_headers_t, KafkaRelease<rd_kafka_headers_destroy>>;
using ErrorHandle = std::unique_ptr<rd_kafka_error_t, KafkaRelease<rd_kafka_error_destroy>>;
using MetadataHandle =
    std::unique_ptr<const rd_kafka_metadata_t, KafkaRelease<rd_kafka_metadata_destroy>>;
using AdminOptionsHandle =
    std::unique_ptr<rd_kafka_AdminOptions_t, KafkaRelease<rd_kafka_AdminOptions_destroy>>;
using NewTopicHandle =
    std::unique_ptr<rd_kafka_NewTopic_t, KafkaRelease<rd_kafka_NewTopic_destroy>>;
using PartitionHandle =
    std::unique_ptr<rd_kafka_topic_partition_t, KafkaRelease<rd_kafka_topic_partition_destroy>>;
using PartitionListHandle = std::unique_ptr<rd_kafka_topic_partition_list_t,
                                            KafkaRelease<rd_kafka_topic_partition_list_destroy>>;
using ConfigResourceHandle =
    std::unique_ptr<rd_kafka_ConfigResource_t, KafkaRelease<rd_kafka_ConfigResource_destroy>>;

/// Views bytes that a message or a header owns; nothing for a null.
inline std::optional<std::string_view> nullable_bytes(const void* bytes, std::size_t size) {
  if (bytes == nullptr) return std::nullopt;
  return std::string_view(static_cast<const char*>(bytes), size);
}

/// The value of the message's last header "id"; empty if it has none.
inline std::string event_id_of(const rd_kafka_message_t& message) {
  rd_kafka_headers_t* headers = nullptr;
  const void* value = nullptr;
  std::size_t size = 0;
  if (rd_kafka_message_headers(&message, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
      rd_kafka_header_get_last(headers, "id", &value, &size) != RD_KAFKA_RESP_ERR_NO_ERROR) {
    return {};
  }
  return std::string(nullable_bytes(value, size).value_or(""));
}

}  // namespace outrider
