// Asks a librdkafka client what it knows about its cluster.
#pragma once

#include <optional>
#include <string>

#include "sinks/kafka/client/handles.h"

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
  const rd_kafka_metadata_t* answer = nullptr;
  const rd_kafka_resp_err_t code = rd_kafka_metadata(client, 0, nullptr, &answer, 0);
  const MetadataHandle metadata(answer);
  return code != RD_KAFKA_RESP_ERR__TRANSPORT;
}

}  // namespace outrider
