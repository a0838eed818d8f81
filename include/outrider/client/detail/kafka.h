// Owning handles for librdkafka's objects, and a record as an InboxEvent.
//
// A property that librdkafka refuses is a std::invalid_argument.
#pragma once

#include <librdkafka/rdkafka.h>

#include <chrono>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/inbox_event.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

template <auto kRelease>
struct Release {
  template <typename T>
  void operator()(T* object) const {
    kRelease(object);
  }
};

using KafkaMessage = std::unique_ptr<rd_kafka_message_t, Release<&rd_kafka_message_destroy>>;
using KafkaHandle = std::unique_ptr<rd_kafka_t, Release<&rd_kafka_destroy>>;
using KafkaConf = std::unique_ptr<rd_kafka_conf_t, Release<&rd_kafka_conf_destroy>>;
using KafkaQueue = std::unique_ptr<rd_kafka_queue_t, Release<&rd_kafka_queue_destroy>>;
using KafkaEvent = std::unique_ptr<rd_kafka_event_t, Release<&rd_kafka_event_destroy>>;
using PartitionList = std::unique_ptr<rd_kafka_topic_partition_list_t,
                                      Release<&rd_kafka_topic_partition_list_destroy>>;
using TopicPartition = std::pair<std::string, std::int32_t>;

inline void set_properties(rd_kafka_conf_t* conf, const std::map<std::string, std::string>& all) {
  char error[512];
  for (const auto& [name, value] : all) {
    if (rd_kafka_conf_set(conf, name.c_str(), value.c_str(), error, sizeof error) !=
        RD_KAFKA_CONF_OK) {
      throw std::invalid_argument(error);
    }
  }
}

inline KafkaHandle make_client(rd_kafka_type_t type, KafkaConf conf) {
  set_properties(conf.get(), {{"enable.random.seed", "false"}});  // rand() is the service's.
  char error[512];
  rd_kafka_conf_t* given = conf.release();
  KafkaHandle client(rd_kafka_new(type, given, error, sizeof error));
  if (client) return client;
  conf.reset(given);  // Only a client that was made owns it.
  throw std::invalid_argument(error);
}

/// Answers the client's request for a token. librdkafka reports a failure as an error, and asks
/// again after ten seconds.
inline void supply_token(rd_kafka_t* client, const std::function<KafkaToken()>& source) noexcept {
  char error[512] = "the inbox is closed";
  try {
    if (source) {
      const KafkaToken token = source();
      const auto end = std::chrono::duration_cast<std::chrono::milliseconds>(
          token.expires_at.time_since_epoch());
      if (rd_kafka_oauthbearer_set_token(client, token.value.c_str(), end.count(),
                                         token.principal.c_str(), nullptr, 0, error,
                                         sizeof error) == RD_KAFKA_RESP_ERR_NO_ERROR) {
        return;
      }
    }
  } catch (const std::exception& thrown) {
    std::snprintf(error, sizeof error, "kafka_token has thrown: %s", thrown.what());
  } catch (...) {
    std::snprintf(error, sizeof error, "kafka_token has thrown");
  }
  rd_kafka_oauthbearer_set_token_failure(client, error);
}

inline PartitionList list_of(const std::vector<TopicPartition>& places,
                             std::int64_t offset = RD_KAFKA_OFFSET_INVALID) {
  PartitionList list(rd_kafka_topic_partition_list_new(1));
  for (const auto& [topic, partition] : places) {
    rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), partition)->offset = offset;
  }
  return list;
}

inline TopicPartition partition_of(const rd_kafka_message_t& message) {
  return {rd_kafka_topic_name(message.rkt), message.partition};
}

inline std::string name_of(const TopicPartition& place) {
  return place.first + "/" + std::to_string(place.second);
}

inline InboxEvent event_of(const rd_kafka_message_t& message) {
  const auto view = [](const void* bytes, std::size_t size) -> std::optional<std::string_view> {
    if (bytes == nullptr) return std::nullopt;
    return std::string_view(static_cast<const char*>(bytes), size);
  };
  InboxEvent event;
  rd_kafka_headers_t* headers = nullptr;
  if (rd_kafka_message_headers(&message, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR) {
    for (std::size_t i = 0; i < rd_kafka_header_cnt(headers); ++i) {
      const char* name = nullptr;
      const void* value = nullptr;
      std::size_t size = 0;
      rd_kafka_header_get_all(headers, i, &name, &value, &size);
      event.headers.emplace_back(name, view(value, size));
    }
  }
  event.message = &message;
  event.id = event.header("id").value_or("");
  event.topic = rd_kafka_topic_name(message.rkt);
  event.key = view(message.key, message.key_len);
  event.payload = view(message.payload, message.len);
  event.partition = message.partition;
  event.offset = message.offset;
  if (const std::int64_t time = rd_kafka_message_timestamp(&message, nullptr); time >= 0) {
    event.timestamp_ms = time;
  }
  return event;
}

}  // namespace outrider::client_detail
