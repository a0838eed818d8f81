// Asks a broker for topic metadata without blocking the loop.
//
// librdkafka 2.0 has only a blocking call for this. A request must go before its client does, which
// takes at most its timeout. Thread: loop.
#pragma once

#include <chrono>

#include "outrider/loop/blocking_call.h"
#include "sinks/kafka/client/handles.h"

namespace outrider {

struct MetadataAnswer {
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
  MetadataHandle metadata;  ///< Null unless a broker answered.
};

using MetadataRequest = BlockingCall<MetadataAnswer>;

/// Without a topic, about all that the client has handles of.
inline MetadataRequest request_metadata(rd_kafka_t* client, rd_kafka_topic_t* topic,
                                        std::chrono::milliseconds timeout, MonoTime now) {
  const auto call = [=] {
    const rd_kafka_metadata_t* metadata = nullptr;
    const rd_kafka_resp_err_t code =
        rd_kafka_metadata(client, 0, topic, &metadata, static_cast<int>(timeout.count()));
    return MetadataAnswer{code, MetadataHandle(metadata)};
  };
  return {call, now};
}

}  // namespace outrider
