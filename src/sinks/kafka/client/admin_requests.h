// Kafka's DescribeConfigs and CreateTopics requests, for the relay, doctor and verify.
//
// Sending never blocks: the answer arrives as an event on the request's queue. The parsed results
// own their data. Thread: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/producer.h"

namespace outrider {

struct AdminRequest {
  rd_kafka_t* client;
  rd_kafka_queue_t* queue;
  std::chrono::milliseconds timeout;
  /// The request id, returned by the response's rd_kafka_event_opaque().
  std::uintptr_t number = 0;
};

void request_topic_settings(const AdminRequest& request, const std::vector<std::string>& topics);

struct DescribedTopic {
  std::string name;
  rd_kafka_resp_err_t code;
  /// The limits from the topic's configuration. The partition fields are not filled in, because
  /// DescribeConfigs does not return them.
  TopicLimits limits;
};

/// Parses a DescribeConfigs response. Returns no topics if the whole request failed.
std::vector<DescribedTopic> described_topics(rd_kafka_event_t* answer);

/// What a topic gets that is created without them; empty where the broker did not tell.
struct BrokerDefaults {
  std::optional<std::int64_t> replicas = {};
  std::optional<std::int64_t> in_sync = {};
};

/// Sends a DescribeConfigs request for one broker. Returns false if the client knows of none.
bool request_broker_defaults(const AdminRequest& request);
BrokerDefaults broker_defaults(rd_kafka_event_t* answer);

/// Builds a CreateTopics entry. An error has only librdkafka's text; the caller adds the topic
/// name.
Result<NewTopicHandle> make_new_topic(const std::string& name, const TopicConfig& config);

enum class CreationMode : std::uint8_t { create, validate_only };

void request_topic_creation(const AdminRequest& request, std::span<const NewTopicHandle> topics,
                            CreationMode mode);

struct CreatedTopic {
  std::string name;
  rd_kafka_resp_err_t code;
  std::string reason;
};

/// Parses a CreateTopics response. Returns no topics if the whole request failed.
std::vector<CreatedTopic> created_topics(rd_kafka_event_t* answer);

}  // namespace outrider
