// What the inbox tells librdkafka's consumer: its properties and its subscription.
//
// Pure. A property that the inbox cannot allow is a std::invalid_argument.
#pragma once

#include <cctype>
#include <cstddef>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "outrider/client/detail/kafka.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

/// librdkafka stops fetching while so much waits to be polled.
inline constexpr std::size_t kPrefetchBytes = std::size_t{4} << 20;
inline constexpr std::size_t kPrefetchRecords = 10'000;

/// Before version 2.2, librdkafka then sleeps for up to a second, and has no property for that.
inline bool has_prefetch_backoff_property() { return rd_kafka_version() >= 0x02020000; }

inline std::string property_or(const InboxOptions& options, const char* name,
                               const std::string& usual) {
  const auto found = options.kafka.find(name);
  return found == options.kafka.end() ? usual : found->second;
}

inline std::string group_of(const InboxOptions& options) {
  return property_or(options, "group.id", options.consumer);
}

/// Whether a partition that has neither an offset nor a position is read from its end.
inline bool begins_at_the_end(const InboxOptions& options) {
  std::string reset = property_or(options, "topic.auto.offset.reset", "");
  reset = property_or(options, "auto.offset.reset", reset);
  for (char& byte : reset) byte = static_cast<char>(std::tolower(static_cast<unsigned char>(byte)));
  return reset == "latest" || reset == "largest" || reset == "end";
}

/// Whether the group uses the protocol of KIP-848, in which the broker assigns the partitions.
inline bool has_broker_side_assignment(const rd_kafka_conf_t* conf) {
  char protocol[16] = "";
  std::size_t size = sizeof protocol;
  rd_kafka_conf_get(conf, "group.protocol", protocol, &size);
  return std::string(protocol) == "consumer";
}

inline KafkaConf consumer_conf(const InboxOptions& options) {
  for (const std::string name : {"enable.auto.commit", "enable.auto.offset.store"}) {
    if (options.kafka.count(name) == 0) continue;
    throw std::invalid_argument("\"" + name + "\" is the inbox's own: leave it out");
  }
  KafkaConf conf(rd_kafka_conf_new());
  // librdkafka's default would find a new topic after minutes.
  set_properties(conf.get(), {{"topic.metadata.refresh.interval.ms", "10000"},
                              {"metadata.max.age.ms", "900000"},
                              {"enable.auto.commit", "false"},
                              {"enable.auto.offset.store", "false"},
                              {"group.id", options.consumer}});
  set_properties(conf.get(), {{"queued.max.messages.kbytes", std::to_string(kPrefetchBytes >> 10)},
                              {"queued.min.messages", std::to_string(kPrefetchRecords)}});
  if (has_prefetch_backoff_property())
    set_properties(conf.get(), {{"fetch.queue.backoff.ms", "5"}});
  // A fetch is limited in compressed bytes, so it has to be much smaller than the queue. A larger
  // batch still arrives. librdkafka refuses a limit below message.max.bytes.
  if (options.kafka.count("message.max.bytes") + options.kafka.count("fetch.min.bytes") == 0) {
    set_properties(conf.get(), {{"fetch.max.bytes", "262144"}, {"message.max.bytes", "262144"}});
  }
  set_properties(conf.get(), options.kafka);
  // Only the end of a partition tells that no more than transaction markers are left of it.
  set_properties(conf.get(), {{"enable.partition.eof", "true"}, {"log.queue", "true"}});
  // librdkafka must never pass over records by itself.
  set_properties(conf.get(), {{"auto.offset.reset", "error"}});
  return conf;
}

inline PartitionList subscription_of(const std::vector<std::string>& topics, bool is_for_broker) {
  PartitionList list(rd_kafka_topic_partition_list_new(1));
  for (const std::string& topic : topics) {
    // A broker wants a pattern to match the whole name, while librdkafka only searches for it.
    const bool must_widen = topic[0] == '^' && is_for_broker;
    const std::string entry = must_widen ? "^.*(" + topic + ").*" : topic;
    rd_kafka_topic_partition_list_add(list.get(), entry.c_str(), RD_KAFKA_PARTITION_UA);
  }
  return list;
}

}  // namespace outrider::client_detail
