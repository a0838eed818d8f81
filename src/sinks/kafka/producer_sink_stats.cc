// ProducerSink: what it counts of itself (sinks/kafka/sink_stats.h).
#include <utility>

#include "outrider/base/murmur2.h"
#include "sinks/kafka/producer_sink.h"

namespace outrider {

void ProducerSink::take_statistics(rd_kafka_event_t* event) {
  const char* json = rd_kafka_event_stats(event);
  if (json == nullptr) return;
  if (auto statistics = read_client_statistics(json)) {
    stats_.take(std::move(*statistics), now_.mono);
  }
}

void ProducerSink::count_delivery(const rd_kafka_message_t& message) {
  const std::int64_t micros = rd_kafka_message_latency(&message);
  const char* name = message.rkt == nullptr ? "" : rd_kafka_topic_name(message.rkt);
  stats_.delivered(message.rkt, name, message.len + message.key_len,
                   static_cast<double>(micros) / 1e6);
}

std::optional<std::int32_t> ProducerSink::partition_of(std::string_view topic,
                                                       std::uint32_t key_hash) const {
  const TopicLimits* limits = catalog_.limits(topic);
  if (!murmur2_ || limits == nullptr) return std::nullopt;
  return murmur2_partition(key_hash, limits->partitions.count);
}

}  // namespace outrider
