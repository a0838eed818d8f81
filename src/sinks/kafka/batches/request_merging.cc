#include "sinks/kafka/batches/request_merging.h"

#include "base/loaded_function.h"
#include "sinks/kafka/client/client_conf.h"

namespace outrider {

RequestMerging::RequestMerging()
    : hold_(loaded_function<void(rd_kafka_t*)>("rd_kafka_produce_hold")),
      release_(loaded_function<void(rd_kafka_t*)>("rd_kafka_produce_release")),
      limit_(loaded_function<void(rd_kafka_t*, std::int64_t)>("rd_kafka_produce_merge_limit")) {}

std::optional<RequestMerging> RequestMerging::enable(rd_kafka_conf_t* conf) {
  const RequestMerging found;
  if (found.hold_ == nullptr || found.release_ == nullptr || found.limit_ == nullptr) {
    return std::nullopt;
  }
  // In effect there is no such limit, since that on bytes is reached first.
  if (!set_property(conf, "produce.request.max.partitions", "10000")) return std::nullopt;
  return found;
}

}  // namespace outrider
