// Kafka's DescribeConfigs and CreateTopics requests, for the relay, doctor and verify.
//
// Sending never blocks: the answer arrives as an event on the request's queue. The parsed results
// own their data. Thread: any.
#pragma once

#include <chrono>
#include <cstdint>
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

/// Builds a CreateTopics entry. An error has only librdkafka's text; the caller adds the topic
/// name.
Result<NewTopicHandle> make_new_topic(const std::string& name, const TopicConfig& config);

enum class TopicCreation : std::uint8_t { create, validate_only };

void request_topic_creation(const AdminRequest& request, std::span<const NewTopicHandle> topics,
                            TopicCreation mode);

struct CreatedTopic {
  std::string name;
  rd_kafka_resp_err_t code;
  std::string reason;
};

/// Parses a CreateTopics response. Returns no topics if the whole request failed.
std::vector<CreatedTopic> created_topics(rd_kafka_event_t* answer);

}  // namespace outrider
