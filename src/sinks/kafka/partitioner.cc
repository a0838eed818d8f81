#include "sinks/kafka/partitioner.h"

namespace outrider {

Partitioner::Partitioner(std::string_view name, std::chrono::milliseconds sticky_for)
    : hash_(name.starts_with("murmur2") ? rd_kafka_msg_partitioner_murmur2
            : name.starts_with("fnv1a") ? rd_kafka_msg_partitioner_fnv1a
                                        : rd_kafka_msg_partitioner_consistent),
      spreads_null_keys_(name.ends_with("_random")),
      spreads_empty_keys_(name == "consistent_random"),
      sticky_for_(sticky_for) {}

std::int32_t Partitioner::choose(const Record& record, const TopicPartitions& partitions,
                                 MonoTime now) {
  if (record.partition) return *record.partition;
  const std::string_view key = record.key.value_or("");
  const bool spread = record.key ? key.empty() && spreads_empty_keys_ : spreads_null_keys_;
  if (!spread) return hash_(nullptr, key.data(), key.size(), partitions.count, nullptr, nullptr);
  if (now >= sticky_until_) {
    sticky_draw_ = static_cast<std::int32_t>(random_());
    sticky_until_ = now + sticky_for_;
  }
  const auto& available = partitions.with_leader;
  if (available.empty()) return sticky_draw_ % partitions.count;
  return available[static_cast<std::size_t>(sticky_draw_) % available.size()];
}

}  // namespace outrider
