// Asks a librdkafka client what it knows about its cluster.
#pragma once

#include <optional>
#include <string>

#include "sinks/kafka/client/metadata_request.h"

namespace outrider {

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
