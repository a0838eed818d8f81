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

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/producer.h"

namespace outrider {

struct AdminRequest {
  rd_kafka_t* client;
  rd_kafka_queue_t* queue;
  std::chrono::milliseconds timeout;
  std::uintptr_t number = 0;  ///< The answer carries this number as its rd_kafka_event_opaque().
};

void request_topic_settings(const AdminRequest& request, const std::vector<std::string>& topics);

struct DescribedTopic {
  std::string name;
  rd_kafka_resp_err_t code;
  TopicLimits limits;  ///< The answer does not list partitions.
};

/// Returns no topics if the whole request failed.
std::vector<DescribedTopic> described_topics(rd_kafka_event_t* answer);

/// The message of an error is only librdkafka's reason; the caller adds the topic's name.
Result<NewTopicHandle> make_new_topic(const std::string& name, const TopicConfig& config);

enum class TopicCreation : std::uint8_t { create, validate_only };

void request_topic_creation(const AdminRequest& request, std::span<const NewTopicHandle> topics,
                            TopicCreation mode);

struct CreatedTopic {
  std::string name;
  rd_kafka_resp_err_t code;
  std::string reason;
};

/// Returns no topics if the whole request failed.
std::vector<CreatedTopic> created_topics(rd_kafka_event_t* answer);

}  // namespace outrider
