// From a pipeline's options to its Kafka login: a token file, or IAM for Amazon MSK.
//
// Nothing is read or fetched here; a client does that when it needs a token. Thread: any.
#pragma once

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

/// Of kafka.aws_iam: configured, in the first broker's name, or in the environment.
Result<std::string> find_msk_region(const KafkaConfig& config, const std::string& servers);

/// Completes settings that have their brokers and properties. Fails if the build lacks the login,
/// or IAM a region.
Result<> add_kafka_login(const KafkaConfig& config, ProducerSettings& settings);

}  // namespace outrider
