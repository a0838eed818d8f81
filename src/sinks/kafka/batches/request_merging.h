// RequestMerging is the relay's side of the addition that lets librdkafka send several partitions
// in one request (packaging/librdkafka).
//
// Only the librdkafka of our packages has it, so its functions are looked up at run time. With it,
// the sink needs one producer and no limit on a connection's batches; without it, the sink uses
// ProducerPool, RequestMeter and PausedPartitions (docs/internals/design/kafka.md). Thread: loop.
#pragma once

#include <cstdint>
#include <optional>

#include "sinks/kafka/client/handles.h"

namespace outrider {

class RequestMerging {
 public:
  /// Turns merging on in a producer's configuration. Returns nothing if the library lacks it.
  static std::optional<RequestMerging> enable(rd_kafka_conf_t* conf);

  /// Records that are produced between these two calls leave together, in one batch for each
  /// partition. Neither call waits.
  void hold(rd_kafka_t* client) const { hold_(client); }
  void release(rd_kafka_t* client) const { release_(client); }
  /// Limits a merged request to `bytes` before compression. A larger batch goes alone.
  void limit(rd_kafka_t* client, std::int64_t bytes) const { limit_(client, bytes); }

 private:
  RequestMerging();

  void (*hold_)(rd_kafka_t*);
  void (*release_)(rd_kafka_t*);
  void (*limit_)(rd_kafka_t*, std::int64_t);
};

}  // namespace outrider
