#include "sinks/kafka/client/admin_requests.h"

#include <array>
#include <string_view>

#include "base/check.h"
#include "base/parse_number.h"

namespace outrider {
namespace {

using AdminErrorText = std::array<char, 256>;

AdminOptionsHandle admin_options(const AdminRequest& request, rd_kafka_admin_op_t operation) {
  AdminOptionsHandle options(rd_kafka_AdminOptions_new(request.client, operation));
  AdminErrorText reason{};
  // Setting the timeout cannot fail: a few seconds are within the range that librdkafka accepts.
  static_cast<void>(rd_kafka_AdminOptions_set_request_timeout(
      options.get(), static_cast<int>(request.timeout.count()), reason.data(), reason.size()));
  rd_kafka_AdminOptions_set_opaque(options.get(), reinterpret_cast<void*>(request.number));
  return options;
}

TopicLimits read_limits(const rd_kafka_ConfigResource_t* resource) {
  TopicLimits limits;
  std::optional<std::int64_t> difference_max_ms;
  std::size_t count = 0;
  const rd_kafka_ConfigEntry_t** entries = rd_kafka_ConfigResource_configs(resource, &count);
  for (std::size_t i = 0; i < count; ++i) {
    const std::string_view name = rd_kafka_ConfigEntry_name(entries[i]);
    const char* value = rd_kafka_ConfigEntry_value(entries[i]);
    if (name == "max.message.bytes") limits.message_bytes_max = parse_number(value);
    if (name == "message.timestamp.after.max.ms") {
      limits.timestamp_after_max_ms = parse_number(value);
    }
    if (name == "message.timestamp.before.max.ms") {
      limits.timestamp_before_max_ms = parse_number(value);
    }
    if (name == "message.timestamp.difference.max.ms") difference_max_ms = parse_number(value);
    if (name == "min.insync.replicas") limits.in_sync_min = parse_number(value);
    if (name == "retention.ms") limits.retention_ms = parse_number(value);
    if (name == "retention.bytes") limits.retention_bytes = parse_number(value);
    if (name == "cleanup.policy" && value != nullptr) {
      const std::string_view policy(value);
      limits.compacts = policy.find("compact") != std::string_view::npos;
      limits.deletes = policy.find("delete") != std::string_view::npos;
    }
    if (name == "message.timestamp.type") {
      limits.log_append_time = value != nullptr && std::string_view(value) == "LogAppendTime";
    }
  }
  // Kafka 3 has one limit for both directions, which counts where the newer ones are not set.
  for (auto* limit : {&limits.timestamp_before_max_ms, &limits.timestamp_after_max_ms}) {
    if (limit->value_or(INT64_MAX) == INT64_MAX) *limit = difference_max_ms;
  }
  return limits;
}

std::vector<const rd_kafka_ConfigResource_t*> described_resources(rd_kafka_event_t* answer,
                                                                  rd_kafka_ResourceType_t type) {
  if (rd_kafka_event_error(answer) != RD_KAFKA_RESP_ERR_NO_ERROR) return {};
  std::size_t count = 0;
  const rd_kafka_ConfigResource_t** first = rd_kafka_DescribeConfigs_result_resources(
      rd_kafka_event_DescribeConfigs_result(answer), &count);
  std::vector<const rd_kafka_ConfigResource_t*> resources(first, first + count);
  std::erase_if(resources, [type](const rd_kafka_ConfigResource_t* each) {
    return each == nullptr || rd_kafka_ConfigResource_type(each) != type;
  });
  return resources;
}

}  // namespace

void request_topic_settings(const AdminRequest& request, const std::vector<std::string>& topics) {
  std::vector<ConfigResourceHandle> owned;
  std::vector<rd_kafka_ConfigResource_t*> resources;
  for (const std::string& topic : topics) {
    owned.emplace_back(rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic.c_str()));
    resources.push_back(owned.back().get());
  }
  const AdminOptionsHandle options = admin_options(request, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS);
  rd_kafka_DescribeConfigs(request.client, resources.data(), resources.size(), options.get(),
                           request.queue);
}

std::vector<DescribedTopic> described_topics(rd_kafka_event_t* answer) {
  std::vector<DescribedTopic> topics;
  for (const auto* resource : described_resources(answer, RD_KAFKA_RESOURCE_TOPIC)) {
    topics.push_back({rd_kafka_ConfigResource_name(resource),
                      rd_kafka_ConfigResource_error(resource), read_limits(resource)});
  }
  return topics;
}

bool request_broker_defaults(const AdminRequest& request) {
  const std::int32_t broker = rd_kafka_controllerid(request.client, 0);
  if (broker < 0) return false;
  const ConfigResourceHandle owned(
      rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_BROKER, std::to_string(broker).c_str()));
  rd_kafka_ConfigResource_t* resource = owned.get();
  const AdminOptionsHandle options = admin_options(request, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS);
  rd_kafka_DescribeConfigs(request.client, &resource, 1, options.get(), request.queue);
  return true;
}

BrokerDefaults broker_defaults(rd_kafka_event_t* answer) {
  BrokerDefaults defaults;
  for (const auto* resource : described_resources(answer, RD_KAFKA_RESOURCE_BROKER)) {
    std::size_t count = 0;
    const rd_kafka_ConfigEntry_t** first = rd_kafka_ConfigResource_configs(resource, &count);
    for (const rd_kafka_ConfigEntry_t* entry : std::span(first, count)) {
      const std::string_view name = rd_kafka_ConfigEntry_name(entry);
      const char* value = rd_kafka_ConfigEntry_value(entry);
      if (name == "default.replication.factor") defaults.replicas = parse_number(value);
      if (name == "min.insync.replicas") defaults.in_sync = parse_number(value);
    }
  }
  return defaults;
}

Result<NewTopicHandle> make_new_topic(const std::string& name, const TopicConfig& config) {
  AdminErrorText reason{};
  NewTopicHandle topic(rd_kafka_NewTopic_new(name.c_str(), static_cast<int>(config.partitions),
                                             static_cast<int>(config.replication_factor),
                                             reason.data(), reason.size()));
  if (topic == nullptr) {
    return fail(ErrorKind::configuration, reason.data(),
                "correct kafka.topics, or create the topic by hand");
  }
  for (const auto& [key, value] : config.config) {
    static_cast<void>(rd_kafka_NewTopic_set_config(topic.get(), key.c_str(), value.c_str()));
  }
  return topic;
}

void request_topic_creation(const AdminRequest& request, std::span<const NewTopicHandle> topics,
                            CreationMode mode) {
  const AdminOptionsHandle options = admin_options(request, RD_KAFKA_ADMIN_OP_CREATETOPICS);
  if (mode == CreationMode::validate_only) {
    AdminErrorText reason{};
    const rd_kafka_resp_err_t code =
        rd_kafka_AdminOptions_set_validate_only(options.get(), 1, reason.data(), reason.size());
    OUTRIDER_CHECK(code == RD_KAFKA_RESP_ERR_NO_ERROR, "CreateTopics supports validate_only");
  }
  std::vector<rd_kafka_NewTopic_t*> pointers;
  for (const NewTopicHandle& topic : topics) pointers.push_back(topic.get());
  rd_kafka_CreateTopics(request.client, pointers.data(), pointers.size(), options.get(),
                        request.queue);
}

std::vector<CreatedTopic> created_topics(rd_kafka_event_t* answer) {
  if (rd_kafka_event_error(answer) != RD_KAFKA_RESP_ERR_NO_ERROR) return {};
  std::size_t count = 0;
  const rd_kafka_topic_result_t** first =
      rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(answer), &count);
  std::vector<CreatedTopic> topics;
  for (const rd_kafka_topic_result_t* result : std::span(first, count)) {
    const char* reason = rd_kafka_topic_result_error_string(result);
    topics.push_back({rd_kafka_topic_result_name(result), rd_kafka_topic_result_error(result),
                      reason == nullptr ? "" : reason});
  }
  return topics;
}

}  // namespace outrider
