// Asks a broker for the metadata of its cluster and topics without blocking the loop.
//
// librdkafka 2.0 has only a blocking call for this. A request must be destroyed before its client.
// Destroying the request blocks for at most its timeout. Thread: loop.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/loop/polled_call.h"
#include "sinks/kafka/client/handles.h"

namespace outrider {

/// A producer's metadata.max.age.ms. A larger value would overflow the int in which librdkafka
/// converts it to microseconds.
constexpr std::chrono::milliseconds kMetadataKept = std::chrono::minutes(35);

struct MetadataAnswer {
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
  MetadataHandle metadata;  ///< The response, or null if no broker answered.
};

using MetadataRequest = BlockingCall<MetadataAnswer>;

/// The topics of a metadata request. The default is all topics for which the client has handles.
struct MetadataScope {
  rd_kafka_topic_t* topic = nullptr;
  bool whole_cluster = false;
};
constexpr MetadataScope kTopicsInUse{};
constexpr MetadataScope kEveryTopic{.whole_cluster = true};

/// Blocks for at most the timeout.
inline MetadataAnswer fetch_metadata(rd_kafka_t* client, MetadataScope scope, int timeout_ms) {
  const rd_kafka_metadata_t* metadata = nullptr;
  const rd_kafka_resp_err_t code =
      rd_kafka_metadata(client, scope.whole_cluster ? 1 : 0, scope.topic, &metadata, timeout_ms);
  return {code, MetadataHandle(metadata)};
}

inline MetadataRequest request_metadata(rd_kafka_t* client, MetadataScope scope,
                                        std::chrono::milliseconds timeout, MonoTime now) {
  return {[=] { return fetch_metadata(client, scope, static_cast<int>(timeout.count())); }, now};
}

/// Returns the cluster id, or nothing if no broker has reported one within the timeout. With a zero
/// timeout, librdkafka returns its cached id without blocking.
inline std::optional<std::string> cluster_id_of(rd_kafka_t* client, int timeout_ms = 0) {
  char* const id = rd_kafka_clusterid(client, timeout_ms);
  if (id == nullptr) return std::nullopt;
  std::string text = id;
  rd_kafka_mem_free(client, id);
  return text;
}

/// Tests for a connected broker by sending it a metadata request, without waiting for the response.
inline bool has_connected_broker(rd_kafka_t* client) {
  return fetch_metadata(client, kTopicsInUse, 0).code != RD_KAFKA_RESP_ERR__TRANSPORT;
}

}  // namespace outrider
