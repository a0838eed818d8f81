// Sets up Kafka authentication from a pipeline's options: a token file, or IAM for Amazon MSK.
//
// Nothing is read or fetched here; a client does that when it needs a token. Thread: any.
#pragma once

#include "outrider/base/result.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

/// Returns the MSK region from kafka.aws_region, the first broker's host name or the environment.
Result<std::string> find_msk_region(const KafkaConfig& config, const std::string& servers);

/// Adds authentication to `settings`, whose brokers and properties must already be set. IAM fails
/// if the build lacks AWS support, the region is unknown or the SASL properties conflict.
Result<> add_kafka_login(const KafkaConfig& config, ProducerSettings& settings);

}  // namespace outrider
